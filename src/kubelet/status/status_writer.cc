#include "status/status_writer.h"

#include <algorithm>

#include "mk/api/resource.h"
#include "mk/base/log.h"
#include "mk/base/retried_work.h"
#include "mk/base/strings.h"
#include "mk/rt/backoff.h"
#include "mk/rt/contain.h"
#include "status/pod_status.h"

namespace mk::kubelet {

namespace {
constexpr Log kLog("kubelet");

// Each write has the status of all containers. Without a pause that grows with their number, the cost of a
// series of short init containers would grow with its square.
rt::Duration pause_after_write(corev1::Pod pod) {
  constexpr std::size_t kUsualContainersMax = 20;
  const std::size_t count = all_containers(pod).size();
  return std::chrono::milliseconds(count > kUsualContainersMax ? 2 * count : 0);
}

}  // namespace

StatusWriter::StatusWriter(Context& context, api::Object pod, Make make)
    : context_(context),
      pod_(std::move(pod)),
      make_(std::move(make)),
      watched_(parse_int(pod_.resource_version()).value_or(0)) {}

// Only a restore makes the watch go back. The snapshot's pod then counts, unless this one is terminating.
bool StatusWriter::observe(api::Object pod) {
  const auto version = parse_int(pod.resource_version());
  const bool restored = version && *version < std::exchange(watched_, *version);
  if (!restored || pod_.deleting()) return take_if_newer(std::move(pod));
  pod_ = std::move(pod);
  return true;
}

bool StatusWriter::take_if_newer(api::Object pod) {
  const auto have = parse_int(pod_.resource_version()), got = parse_int(pod.resource_version());
  if (have && got && *got < *have) return false;
  pod_ = std::move(pod);
  return true;
}

void StatusWriter::set_mirror(api::Object mirror) {
  static_ = true;
  mirror_ = std::move(mirror);
  request();
}

void StatusWriter::request() {
  pending_ = true;
  changed_.notify_all();
}

void StatusWriter::pod_gone() {
  gone_ = true;
  changed_.notify_all();
}

rt::Task<Result<void>> StatusWriter::write_once() {
  auto wanted = make_(pod_);
  if (!static_) co_return co_await write_to(pod_, std::move(wanted));
  api::Draft<corev1::Pod> changed(pod_);
  changed.status().set(wanted.view());
  pod_ = changed.finish();
  if (mirror_) co_return co_await write_to(mirror_, std::move(wanted));
  co_return ok();
}

rt::Task<Result<void>> StatusWriter::write_to(api::Object object, Owned<corev1::PodStatus> wanted) {
  auto patch = status_patch(std::string(object.uid()), corev1::Pod(object).status(), wanted.view());
  if (!patch) co_return ok();
  client::WriteOptions options;
  auto written =
      co_await context_.client.patch(api::resources::kPods, object.key(), "status",
                                     client::PatchType::kStrategicMerge, std::move(*patch), options);
  if (!written.ok()) co_return std::move(written).error();
  if (written->uid() != object.uid()) co_return ok();
  if (!static_)
    take_if_newer(std::move(*written));
  else if (mirror_ && mirror_.uid() == written->uid())
    mirror_ = std::move(*written);
  co_return ok();
}

rt::Task<> StatusWriter::write_reason(std::string reason, std::string message) {
  const api::Object object = static_ ? mirror_ : pod_;
  if (!object || gone_) co_return;
  api::Draft status(corev1::Pod(object).status());
  status.reason().set(reason);
  status.message().set(message);
  if (const auto written = co_await write_to(object, status); !written.ok())
    kLog.warn("cannot write pod status", "pod", pod_key(object), "error", written.error().message());
}

rt::Task<> StatusWriter::run() {
  RetriedWork work("kubelet", "PodStatusFailed", "cannot write pod status");
  rt::Backoff backoff(std::chrono::milliseconds(500), std::chrono::seconds(30));
  while (true) {
    while (!pending_ || gone_) co_await changed_.wait();
    if (context_.clock.mono() < not_before_) {
      co_await context_.clock.sleep_until(not_before_);
      continue;
    }
    pending_ = false;
    busy_ = true;
    auto result = co_await rt::contain("kubelet", "status of Pod " + pod_key(pod_), write_once());
    busy_ = false;
    if (result.ok()) {
      backoff.reset();
      not_before_ = std::max(not_before_, context_.clock.mono() + pause_after_write(pod_));
      if (work.is_failing()) work.end("pod " + pod_key(pod_));
    } else if (result.error().is(Reason::kNotFound) || result.error().is(Reason::kConflict)) {
      // Deleted, or replaced by another pod of the same name: the watch will say so.
      kLog.debug("pod status not written", "pod", pod_key(pod_), "error", result.error().message());
    } else {
      work.record(result, "pod " + pod_key(pod_));
      pending_ = true;
      co_await context_.clock.sleep_for(backoff.next());
    }
    changed_.notify_all();
  }
}

rt::Task<> StatusWriter::flush() {
  while ((pending_ || busy_) && !gone_) co_await changed_.wait();
}

}  // namespace mk::kubelet

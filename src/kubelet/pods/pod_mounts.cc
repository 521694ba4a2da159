#include <algorithm>

#include "context/events.h"
#include "mk/base/log.h"
#include "mk/base/retried_work.h"
#include "mk/rt/backoff.h"
#include "mk/rt/contain.h"
#include "pods/pod_subtask.h"
#include "pods/pod_worker.h"

// The part of PodWorker that sets up a pod's volumes and keeps their contents current.
namespace mk::kubelet {

namespace {
constexpr auto kMountRetry = std::chrono::seconds(10);
constexpr auto kMountPatience = std::chrono::minutes(2);  // as in Kubernetes
constexpr rt::Backoff kMountBackoff(std::chrono::milliseconds(500), kMountRetry);
}  // namespace

rt::Task<PodStage> PodWorker::mount_volumes() {
  if (co_await pull_volume_images() != Outcome::kDone) co_return PodStage::kMounting;
  SetUp result = ok();
  const auto set_up = [&]() -> rt::Task<> { result = co_await volumes_.sync(pod(), pod_ips()); };
  const auto report_delay = [this]() -> rt::Task<> {
    for (;;) {
      co_await context_.clock.sleep_for(kMountPatience);
      context_.events.pod(
          spec(), "Warning", "FailedMount",
          "Unable to mount volumes yet: a file system or a driver does not answer, or is slow");
    }
  };
  co_await rt::race(pod_subtask(pod_key(spec()), set_up()), report_delay());
  if (result.done()) co_return PodStage::kRunning;
  // The watch wakes the worker when it delivers.
  if (result.state == SetUp::kAwaitsWatch) co_return PodStage::kMounting;
  if (result.state == SetUp::kOverAttachLimit) {
    reject("VolumeAttachmentLimitExceeded", result.message);
    co_return PodStage::kMounting;
  }
  const rt::Duration pause = kMountBackoff.after(++mount_failures_);
  // What others are still busy with (attaching, starting a driver) is worth a word only when it lasts.
  const bool early = result.state == SetUp::kPending && pause < kMountRetry;
  if (!early && mount_problem_ != result.message) {
    mount_problem_ = result.message;
    context_.events.pod(spec(), "Warning", "FailedMount", mount_problem_);
  }
  wake_at(context_.clock.now() + pause);
  co_return PodStage::kMounting;
}

rt::Task<PodWorker::Outcome> PodWorker::pull_volume_images() {
  const api::Object pod = this->pod();
  for (const auto volume : corev1::Pod(pod).spec().volumes()) {
    const auto source = volume.image();
    const std::string name(volume.name());
    if (!source || volumes_.has_image(name)) continue;
    if (must_wait_until(image_volume_retries_[name])) co_return Outcome::kRetryLater;
    std::optional<ImageAnswer> answer;
    auto get_image = [](ImagePuller& puller, api::Object of, corev1::ImageVolumeSource wanted,
                        std::optional<ImageAnswer>& out) -> rt::Task<> {
      out.emplace(co_await puller.ensure_image(std::move(of), std::string(wanted.reference()),
                                               pull_policy(wanted.pull_policy()), ""));
    };
    if (co_await interruptible(get_image(puller_, pod, source, answer)) == Outcome::kInterrupted)
      co_return Outcome::kInterrupted;
    if (const auto* wait = std::get_if<ImageWait>(&*answer)) {
      image_volume_retries_[name] = wait->retry;
      wake_at(wait->retry);
      co_return Outcome::kRetryLater;
    }
    volumes_.set_image(name, std::get<ImageInfo>(*answer).id);
  }
  co_return Outcome::kDone;
}

// After the first set-up the volumes have a task of their own, so that new contents reach the containers
// while the worker waits for a pull or a hook.
rt::Task<> PodWorker::run_volume_updates() {
  RetriedWork work("kubelet", "VolumeUpdateFailed", "cannot update the volumes of a pod");
  while (stage_ < PodStage::kRunning) co_await volumes_changed_.wait();
  if (stage_ != PodStage::kRunning) co_return;  // the pod stops before it has run
  while (true) {
    const auto now = context_.clock.now();
    const auto refresh = volumes_.next_refresh();
    const bool due = volumes_dirty_ || (refresh && *refresh <= now);
    if (removed_ || (!due && !refresh)) {  // what is gone follows nothing any more
      co_await volumes_changed_.wait();
      continue;
    }
    if (!due) {
      // Clocks are corrected, by years where the machine has none of its own: all tokens have ended then.
      const auto sleep = std::min<rt::Duration>(*refresh - now, std::chrono::minutes(1));
      co_await rt::race(volumes_changed_.wait(), context_.clock.sleep_for(sleep));
      continue;
    }
    volumes_dirty_ = false;
    const auto result =
        co_await rt::contain("kubelet", "volumes of Pod " + pod_key(spec()), volumes_.sync(pod(), pod_ips()));
    if (result.ok() && (result->done() || result->state == SetUp::kAwaitsWatch)) {
      work.end("pod " + pod_key(spec()));
      continue;
    }
    if (result.ok()) work.fail(result->message, "pod " + pod_key(spec()));
    co_await rt::race(volumes_changed_.wait(), context_.clock.sleep_for(kMountRetry));
    volumes_dirty_ = true;
  }
}

}  // namespace mk::kubelet

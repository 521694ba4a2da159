#include "podgc/pod_gc_controller.h"

#include <algorithm>
#include <set>

#include "kit/objects.h"

namespace mk::controller {

using api::resources::kNodes;
using api::resources::kPods;
namespace {
constexpr std::size_t kPodsPerTurn = 256;  // looked at without letting others run
constexpr auto kPeriod = std::chrono::seconds(20);
constexpr auto kQuarantine = std::chrono::seconds(40);
const api::Key kTick("", "all");

// Its administrator says that nothing runs there any more.
bool out_of_service(const api::Object& node) {
  const auto* ready = find_condition(node.json(), "Ready");
  if (ready != nullptr && api::str(*ready, "status") == "True") return false;
  const auto taints = api::list(node.json(), "spec.taints");
  return std::any_of(taints.begin(), taints.end(), [](const api::Json& taint) {
    return api::str(taint, "key") == "node.kubernetes.io/out-of-service";
  });
}
}  // namespace

PodGcController::PodGcController(Context& context_)
    : Controller(context_, "pod-garbage-collector", 1), pods_(cache(kPods)), nodes_(cache(kNodes)) {}

void PodGcController::start() {
  Controller::start();
  enqueue(kTick);
}

std::vector<api::Object> excess_finished(std::vector<api::Object> pods, std::size_t keep) {
  std::erase_if(pods, [](const api::Object& pod) { return !pod_finished(pod.json()) || pod.deleting(); });
  if (pods.size() <= keep) return {};
  std::sort(pods.begin(), pods.end(), [](const api::Object& a, const api::Object& b) {
    const auto order = [](const api::Object& pod) {
      return std::tuple(api::str(pod.json(), "status.reason") != "Evicted", created_at(pod), pod.name());
    };
    return order(a) < order(b);
  });
  pods.resize(pods.size() - keep);
  return pods;
}

rt::Task<Result<void>> PodGcController::reconcile(api::Key) {
  enqueue_after(kTick, kPeriod);
  // A pod that cannot be deleted must not keep the others. The next pass tries it again.
  const auto report = [this](const api::Object& pod, const Result<void>& done) {
    if (!done.ok())
      log().warn("cannot delete a pod", "pod", pod.key().str(), "error", done.error().message());
  };
  std::set<std::string> named;
  const api::Objects pods = pods_.all();
  std::vector<api::Object> finished;
  std::size_t seen = 0;
  for (const api::Object& pod : pods) {
    if (++seen % kPodsPerTurn == 0) co_await rt::yield();
    if (const auto phase = pod.text_at("status.phase"); phase == "Succeeded" || phase == "Failed")
      finished.push_back(pod);
    const std::string node(pod.text_at("spec.nodeName"));
    if (node.empty()) {
      if (pod.deleting()) report(pod, co_await fail_and_remove(pod, std::nullopt));
      continue;
    }
    if (const api::Object known = nodes_.get(api::Key("", node))) {
      if (pod.deleting() && out_of_service(known)) report(pod, co_await fail_and_remove(pod, std::nullopt));
      continue;
    }
    named.insert(node);
    const auto since = missing_.emplace(node, clock().mono()).first->second;
    if (clock().mono() - since < kQuarantine) continue;
    const auto live = co_await client().get(kNodes, api::Key("", node));
    if (live.ok() || !live.error().is(Reason::kNotFound)) continue;
    Condition gone("DisruptionTarget", "True", "DeletionByPodGC", "PodGC: node no longer exists");
    report(pod, co_await fail_and_remove(pod, std::move(gone)));
  }
  std::erase_if(missing_, [&named](const auto& entry) { return named.count(entry.first) == 0; });
  for (const auto& pod :
       excess_finished(std::move(finished), static_cast<std::size_t>(context().options.finished_pods_max)))
    report(pod, co_await remove(pod));
  co_return ok();
}

// Nobody can tell any more how the pod ended; its owner must see that it did.
rt::Task<Result<void>> PodGcController::fail_and_remove(api::Object pod, std::optional<Condition> why) {
  if (!pod_finished(pod.json())) {
    api::Json marked = pod.json();
    if (why) set_condition(marked, *why, clock().now());
    api::Json patch = api::JsonObject();
    api::set(patch, "metadata.uid", api::text(pod.uid()));
    api::set(patch, "status.phase", "Failed");
    api::set(patch, "status.conditions", api::list(marked, "status.conditions"));
    auto done = co_await client().patch(kPods, pod.key(), "status", client::PatchType::kStrategicMerge,
                                        std::move(patch), client::WriteOptions());
    if (!done.ok() && !done.error().is(Reason::kNotFound)) co_return std::move(done).error();
  }
  co_return co_await remove(std::move(pod));
}

rt::Task<Result<void>> PodGcController::remove(api::Object pod) {
  client::DeleteOptions options;
  options.uid = pod.uid();
  options.grace_period_seconds = 0;
  auto gone = co_await client().remove(kPods, pod.key(), std::move(options));
  if (gone.ok() || gone.error().is(Reason::kNotFound)) co_return ok();
  co_return std::move(gone).error();
}

}  // namespace mk::controller

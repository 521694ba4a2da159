#include "podgc/pod_gc_controller.h"

#include <algorithm>
#include <set>

#include "kit/objects.h"
#include "mk/api/node_ready.h"

namespace mk::controller {

using api::resources::kNodes;
using api::resources::kPods;
namespace {
constexpr char kByEnd[] = "end", kDeletingPods[] = "deleting", kFinishedPods[] = "finished";
constexpr auto kPeriod = std::chrono::seconds(20);
constexpr auto kQuarantine = std::chrono::seconds(40);
const api::Key kTick("", "all");

std::vector<std::string> end_index(const api::Object& pod) {
  if (pod.deleting()) return {kDeletingPods};
  if (pod_finished(pod)) return {kFinishedPods};
  return {};
}

// Its administrator says that nothing runs there any more.
bool out_of_service(const api::Object& node) {
  return !api::is_ready_node(node) && has_out_of_service_taint(node);
}
}  // namespace

PodGcController::PodGcController(Context& context_)
    : Controller(context_, "pod-garbage-collector", 1), pods_(cache(kPods)), nodes_(cache(kNodes)) {
  context_.informers.indexed(kPods, kByNode, node_index);
  context_.informers.indexed(kPods, kByEnd, end_index);
}

void PodGcController::start() {
  Controller::start();
  enqueue(kTick);
}

std::vector<api::Object> excess_finished(std::vector<api::Object> pods, std::size_t keep) {
  std::erase_if(pods, [](const api::Object& pod) { return !pod_finished(pod) || pod.deleting(); });
  if (pods.size() <= keep) return {};
  std::sort(pods.begin(), pods.end(), [](const api::Object& a, const api::Object& b) {
    const auto order = [](const api::Object& pod) {
      return std::tuple(corev1::Pod(pod).status().reason() != "Evicted", created_at(pod), pod.name());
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
  for (const api::Object& pod : pods_.by_index(kByEnd, kDeletingPods)) {
    const std::string node(node_name_of(pod));
    if (node.empty() || out_of_service(nodes_.get(api::Key("", node))))
      report(pod, co_await fail_and_remove(pod, std::nullopt));
  }
  std::set<std::string> named;
  for (const std::string& node : pods_.index_values(kByNode)) {
    if (nodes_.get(api::Key("", node))) continue;
    named.insert(node);
    const auto since = missing_.emplace(node, clock().mono()).first->second;
    if (clock().mono() - since < kQuarantine) continue;
    for (const api::Object& pod : pods_.by_index(kByNode, node)) {
      const auto live = co_await client().get(kNodes, api::Key("", node));
      if (live.ok() || !live.error().is(Reason::kNotFound)) break;
      Condition gone("DisruptionTarget", "True", "DeletionByPodGC", "PodGC: node no longer exists");
      report(pod, co_await fail_and_remove(pod, std::move(gone)));
    }
  }
  std::erase_if(missing_, [&named](const auto& entry) { return named.count(entry.first) == 0; });
  const auto keep = static_cast<std::size_t>(context().options.finished_pods_max);
  if (pods_.count(kByEnd, kFinishedPods) <= keep) co_return ok();
  for (const auto& pod : excess_finished(pods_.by_index(kByEnd, kFinishedPods), keep))
    report(pod, co_await remove(pod));
  co_return ok();
}

// Nobody can tell any more how the pod ended; its owner must see that it did.
rt::Task<Result<void>> PodGcController::fail_and_remove(api::Object pod, std::optional<Condition> why) {
  if (!pod_finished(pod)) {
    api::Draft<corev1::Pod> patch;
    patch.metadata().uid().set(pod.uid());
    patch.status().phase().set(corev1::PodPhase::kFailed);
    patch.status().conditions().set(corev1::Pod(pod).status().conditions());
    if (const auto condition =
            why ? set_condition(patch.status().conditions(), *why, clock().now()) : std::nullopt)
      condition->observed_generation().set(corev1::Pod(pod).metadata().generation());
    auto done = co_await client().patch(kPods, pod.key(), "status", client::PatchType::kStrategicMerge,
                                        patch.patch(), client::WriteOptions());
    if (!done.ok() && !done.error().is(Reason::kNotFound)) co_return std::move(done).error();
  }
  co_return co_await remove(std::move(pod));
}

rt::Task<Result<void>> PodGcController::remove(api::Object pod) {
  client::DeleteOptions options;
  options.uid = pod.uid();
  options.grace_period_seconds = 0;
  co_return client::ignore_not_found(co_await client().remove(kPods, pod.key(), std::move(options)));
}

}  // namespace mk::controller

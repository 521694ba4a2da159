#include "nodelifecycle/taint_eviction_controller.h"

#include <boost/json/array.hpp>

#include "kit/disruption.h"
#include "kit/objects.h"
#include "mk/api/silent_node.h"
#include "nodelifecycle/node_health.h"

namespace mk::controller {

using api::resources::kPods;

TaintEvictionController::TaintEvictionController(Context& context_)
    : Controller(context_, "node-controller"),
      pods_(context_.informers.indexed(kPods, kByNode, node_index)),
      nodes_(watch(api::resources::kNodes, [this](const api::Object& before, const api::Object& after) {
        return pods_of_node(before, after);
      })) {
  watch(kPods, [this](const api::Object& before, const api::Object& after) {
    // A taint that comes later brings all pods of its node.
    const auto node = nodes_.get(api::Key("", std::string(node_name_of(after))));
    if (corev1::Node(node).spec().taints().empty() || unchanged<corev1::Pod>(before, after, [](auto pod) {
          return std::pair(pod.spec().node_name(), pod.spec().tolerations().json());
        }))
      return Keys();
    return self(before, after);
  });
}

Controller::Keys TaintEvictionController::pods_of_node(const api::Object& before, const api::Object& after) {
  Keys keys;
  if (!after || (corev1::Node(before).spec().taints().json() == corev1::Node(after).spec().taints().json() &&
                 before.label(api::kReplacePodsAfter) == after.label(api::kReplacePodsAfter)))
    return keys;
  for (const auto& pod : pods_.by_index(kByNode, std::string(after.name()))) keys.push_back(pod.key());
  return keys;
}

rt::Task<Result<void>> TaintEvictionController::reconcile(api::Key key) {
  const auto pod = pods_.get(key);
  if (!pod || pod.deleting() || pod_finished(pod)) {
    seen_.erase(key);
    co_return ok();
  }
  const auto node = nodes_.get(api::Key("", std::string(node_name_of(pod))));
  if (!node) co_return ok();
  auto& seen = seen_[key];
  if (seen.uid != pod.uid()) seen = Seen{std::string(pod.uid()), clock().now()};
  const auto label = node.find_label(api::kReplacePodsAfter);
  auto limit = label ? node_health::parse_replace_after(*label) : std::nullopt;
  if (label && !limit) {  // a typing error must not delete pods that were meant to stay
    limit = rt::Duration::max();
    event(node, "Warning", "InvalidLabel",
          std::string(api::kReplacePodsAfter) +
              " must be a duration such as 10m, or never; the node keeps its pods");
  }
  const auto left =
      node_health::time_left(pod, corev1::Node(node).spec().taints(), seen.since, clock().now(), limit);
  if (!left) {
    seen_.erase(key);
    co_return ok();
  }
  if (*left > rt::Duration(0)) {
    enqueue_after(key, *left);
    co_return ok();
  }
  event(pod, "Normal", "TaintManagerEviction", "Marking for deletion Pod " + key.str());
  co_return co_await delete_disrupted(client(), pod, "DeletionByTaintManager",
                                      "Taint manager: deleting due to NoExecute taint", clock().now());
}

}  // namespace mk::controller

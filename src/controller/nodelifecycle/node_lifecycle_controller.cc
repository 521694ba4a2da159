#include "nodelifecycle/node_lifecycle_controller.h"

#include <algorithm>

#include "kit/objects.h"
#include "mk/api/editors/coordinationv1.h"
#include "nodelifecycle/node_health.h"

namespace mk::controller {

namespace coordinationv1 = api::coordinationv1;

using api::resources::kNodes;
using api::resources::kPods;
namespace {
constexpr char kLeaseNamespace[] = "kube-node-lease";

// A node with a slow heartbeat has a longer Lease than the usual 40 seconds. The node writes that number
// itself, so it is bounded.
rt::Duration extra_grace(const api::Object& lease) {
  constexpr std::int64_t kUsual = 40, kLongest = 480;
  const std::int64_t seconds = coordinationv1::Lease(lease).spec().lease_duration_seconds().value_or(0);
  return std::chrono::seconds(std::clamp(seconds, kUsual, kLongest) - kUsual);
}
}  // namespace

NodeLifecycleController::NodeLifecycleController(Context& context_)
    : Controller(context_, "node-controller", 2),
      nodes_(watch(kNodes, self)),
      leases_(watch(api::resources::kLeases,
                    [this](const api::Object& before, const api::Object& after) {
                      // Every renewal is noted, but only a node that is thought silent needs a
                      // reconciliation.
                      Keys keys;
                      if (!after || after.ns() != kLeaseNamespace) return keys;
                      const api::Key key("", std::string(after.name()));
                      const auto node = nodes_.get(key);
                      if (node) (void)last_heard(node);
                      if (api::condition_of(corev1::Node(node).status().conditions(),
                                            corev1::NodeConditionType::kReady)
                              .status() == corev1::ConditionStatus::kUnknown)
                        keys.push_back(key);
                      return keys;
                    })),
      pods_(context_.informers.indexed(kPods, kByNode, node_index)) {}

// A heartbeat counts from when it was first seen: what a node writes must change, not be recent.
rt::MonoTime NodeLifecycleController::last_heard(const api::Object& node) {
  const auto lease = leases_.get(api::Key(kLeaseNamespace, std::string(node.name())));
  const std::string renewed(coordinationv1::Lease(lease).spec().renew_time());
  const auto ready =
      api::condition_of(corev1::Node(node).status().conditions(), corev1::NodeConditionType::kReady);
  const std::string condition(ready.last_heartbeat_time());
  auto& heard = heard_[std::string(node.name())];
  if (heard.at == rt::MonoTime() || heard.renewed != renewed || heard.condition != condition) {
    heard.renewed = renewed;
    heard.condition = condition;
    heard.at = clock().mono();
  }
  return heard.at;
}

rt::Task<Result<void>> NodeLifecycleController::reconcile(api::Key key) {
  const auto node = nodes_.get(key);
  if (!node) {
    heard_.erase(key.name);
    co_return ok();
  }
  const auto silence = clock().mono() - last_heard(node);
  const auto grace =
      context().options.node_monitor_grace + extra_grace(leases_.get(api::Key(kLeaseNamespace, key.name)));
  auto marked = ok();
  if (silence >= grace) {
    marked = co_await write_silence(node);
    enqueue_after(key, grace);
  } else {
    // The Lease may become shorter, and its renewals cause no reconciliation.
    enqueue_after(key, std::min<rt::Duration>(grace - silence, context().options.node_monitor_grace));
  }
  MK_CO_TRY(co_await write_taints(key));
  co_return marked;
}

rt::Task<Result<void>> NodeLifecycleController::write_silence(api::Object node) {
  if (auto updated = node_health::marked_silent(node, clock().now())) {
    auto done = co_await client().update(kNodes, std::move(updated), "status", client::WriteOptions());
    if (!done.ok()) co_return std::move(done).error();
    event(node, "Normal", "NodeNotReady",
          "Node " + std::string(node.name()) + " status is now: NodeNotReady");
  }
  co_return co_await mark_pods(std::string(node.name()));
}

// Nobody knows how they are; services must not send them anything.
rt::Task<Result<void>> NodeLifecycleController::mark_pods(std::string node) {
  auto result = ok();  // one pod whose update is refused must not keep the others in their Services
  for (const auto& pod : pods_.by_index(kByNode, node)) {
    auto updated = node_health::not_ready_status(pod, clock().now());
    if (!updated) continue;
    auto done = co_await client().update(kPods, std::move(updated), "status", client::WriteOptions());
    if (!done.ok() && !done.error().is(Reason::kNotFound)) result = std::move(done).error();
  }
  co_return result;
}

rt::Task<Result<void>> NodeLifecycleController::write_taints(api::Key key) {
  const auto node = nodes_.get(key);
  if (!node || node.deleting()) co_return ok();
  auto updated = node_health::with_corrected_taints(node, node_health::eviction_of(node), clock().now());
  if (!updated) co_return ok();
  co_return client::ignore_not_found(
      co_await client().update(kNodes, std::move(updated), "", client::WriteOptions()));
}

}  // namespace mk::controller

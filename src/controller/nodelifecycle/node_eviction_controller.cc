#include "nodelifecycle/node_eviction_controller.h"

#include <algorithm>

#include "kit/objects.h"
#include "mk/base/metrics.h"
#include "nodelifecycle/eviction_rates.h"

namespace mk::controller {
namespace {

constexpr Metric kEvictions{"node_collector_evictions_total", "counter",
                            "Number of Node evictions that happened since this server became the leader."};
constexpr double kLongestIntervalSeconds = 1e8;  // keeps the inverse of a tiny rate within a duration

api::Key all_nodes_key() {
  return api::Key("", "nodes");
}

std::pair<std::string_view, std::string_view> eviction_order(const api::Object& node) {
  const auto ready =
      api::condition_of(corev1::Node(node).status().conditions(), corev1::NodeConditionType::kReady);
  return {ready.last_transition_time(), node.name()};
}

}  // namespace

NodeEvictionController::NodeEvictionController(Context& context_)
    : Controller(context_, "node-controller", 1), nodes_(cache(api::resources::kNodes)) {
  nodes_.on_change([this](const api::Object& before, const api::Object& after) {
    if (after) {
      const NodeSummary summary = summarize_node(after);
      if (std::exchange(summaries_[std::string(after.name())], summary) == summary && before) return;
    } else {
      summaries_.erase(std::string(before.name()));
    }
    enqueue_batched(all_nodes_key(), std::ssize(summaries_));
  });
}

rt::Task<Result<void>> NodeEvictionController::reconcile(api::Key) {
  std::vector<NodeSummary> summaries;
  std::map<std::string, std::vector<api::Object>> unhealthy;  // by zone
  for (const auto& [name, summary] : summaries_) {
    summaries.push_back(summary);
    if (summary.readiness == NodeReadiness::kReady) continue;
    if (const auto node = nodes_.get(api::Key("", name)); !node.deleting())
      unhealthy[summary.zone].push_back(node);
  }
  const auto rates =
      eviction_rates(summaries, context().options.node_eviction, context().options.has_other_voters());
  std::erase_if(zones_, [&](const auto& zone) { return !rates.contains(zone.first); });
  Result<void> result;
  for (const auto& [zone, rate] : rates) {
    auto done = co_await reconcile_zone(zone, rate, std::move(unhealthy[zone]));
    if (!done.ok()) result = std::move(done);
  }
  co_return result;
}

rt::Task<Result<void>> NodeEvictionController::reconcile_zone(std::string name, double rate,
                                                              std::vector<api::Object> unhealthy) {
  using node_health::Eviction;
  Zone& zone = zones_[name];
  if (rate == 0) {
    // The only node of a new cluster is not Ready for a moment, which needs no warning.
    if (!std::exchange(zone.suspended, true) && unhealthy.size() > 1)
      log().warn("evictions are suspended because too many nodes are not Ready; check the servers' network",
                 "zone", name, "nodes", unhealthy.size());
    // Nodes fall silent some seconds apart, so the first ones were tainted before the outage showed its size.
    for (const auto& node : unhealthy) MK_CO_TRY(co_await write_taints(node, Eviction::kWithheld));
    co_return ok();
  }
  // Nodes also return some seconds apart.
  if (std::exchange(zone.suspended, false))
    zone.resumes = clock().mono() + context().options.node_monitor_grace;
  std::erase_if(unhealthy,
                [](const api::Object& node) { return node_health::eviction_of(node) == Eviction::kAllowed; });
  if (unhealthy.empty()) co_return ok();
  const auto interval = std::chrono::duration_cast<rt::Duration>(
      std::chrono::duration<double>(std::min(1 / rate, kLongestIntervalSeconds)));
  const auto due = zone.last_tainted ? std::max(zone.resumes, *zone.last_tainted + interval) : zone.resumes;
  if (const auto now = clock().mono(); now < due) {
    enqueue_after(all_nodes_key(), due - now);
    co_return ok();
  }
  const api::Object first =
      *std::min_element(unhealthy.begin(), unhealthy.end(),
                        [](const auto& a, const auto& b) { return eviction_order(a) < eviction_order(b); });
  MK_CO_TRY(co_await write_taints(first, Eviction::kAllowed));  // the change queues the key again
  zone.last_tainted = clock().mono();
  if (auto* metrics = context().options.metrics) metrics->add(kEvictions, metric_label("zone", name));
  co_return ok();
}

rt::Task<Result<void>> NodeEvictionController::write_taints(api::Object node,
                                                            node_health::Eviction eviction) {
  if (node_health::eviction_of(node) == eviction) co_return ok();
  auto updated = node_health::with_corrected_taints(node, eviction, clock().now());
  if (!updated) co_return ok();
  co_return client::ignore_not_found(
      co_await client().update(api::resources::kNodes, std::move(updated), "", client::WriteOptions()));
}

}  // namespace mk::controller

#include "upgradeplan/progress.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/api/selector.h"
#include "mk/api/upgrade_plan.h"
#include "mk/base/strings.h"

namespace mk::controller::upgradeplan {
namespace {

bool is_server(const api::Object& node) {
  return node.find_label("node-role.kubernetes.io/control-plane").has_value();
}

// Why the node went back to its release; "": it did not.
std::string_view failure_of(const api::Object& node, const std::string& plan_id) {
  const std::string_view text = node.annotation(api::kUpgradeFailed);
  return text.starts_with(plan_id + ": ") ? text.substr(plan_id.size() + 2) : std::string_view();
}

}  // namespace

Progress next_step(const api::Object& plan, std::vector<api::Object> nodes) {
  Progress out;
  const api::Json* const chosen = api::find(plan.json(), "spec.nodeSelector");
  const auto selector = chosen == nullptr ? api::LabelSelector() : api::LabelSelector::from_json(chosen);
  if (!selector.ok()) {
    out.complete = {"Complete", "False", "InvalidSelector", selector.error().message()};
    return out;
  }
  std::sort(nodes.begin(), nodes.end(), [](const api::Object& a, const api::Object& b) {
    return std::pair(!is_server(a), a.name()) < std::pair(!is_server(b), b.name());
  });
  const std::string version(plan.text_at("spec.version")), id = api::upgrade_plan_id(plan);
  const std::string refusal = api::upgrade_plan_refusal(plan);
  const bool servers_ready = std::all_of(nodes.begin(), nodes.end(), [](const api::Object& node) {
    return !is_server(node) || node_ready(node);
  });
  std::size_t all = 0, done = 0;
  std::vector<std::string> busy, away;
  std::vector<const api::Object*> waiting;
  std::string failed;
  for (const auto& node : nodes) {
    const bool has_turn = node.annotation(api::kUpgradePlan) == plan.name();
    const bool is_there =
        corev1::Node(node).status().node_info().kubelet_version() == version && node_ready(node);
    const auto why = failure_of(node, id);
    const bool counts = selector->matches(node);
    all += counts;
    done += counts && is_there;
    if (has_turn && (!counts || is_there || !why.empty() || !refusal.empty())) out.end.push_back(node.key());
    if (!counts || is_there) continue;
    if (!why.empty())
      failed = fmt::format("{} went back to {}: {}; change the plan to try again", node.name(),
                           corev1::Node(node).status().node_info().kubelet_version(), why);
    else if (has_turn)
      busy.emplace_back(node.name());
    else if (node_ready(node) && (servers_ready || !is_server(node)))
      waiting.push_back(&node);
    else
      away.emplace_back(node.name());
  }
  if (!refusal.empty() && done < all) {
    out.complete = {"Complete", "False", "InsecureURL", refusal};
    return out;
  }
  const auto at_once = static_cast<std::size_t>(api::num(plan.json(), "spec.concurrency", 1));
  for (const auto* node : waiting) {
    if (!failed.empty() || busy.size() >= at_once) break;
    out.begin.push_back(node->key());
    busy.emplace_back(node->name());
  }
  std::string message = fmt::format("{} of {} nodes run {}", done, all, version);
  if (!busy.empty()) message += "; now: " + join(busy, ", ");
  if (!away.empty()) message += "; waiting for servers and nodes to be Ready: " + join(away, ", ");
  if (!failed.empty())
    out.complete = {"Complete", "False", "WentBack", failed};
  else
    out.complete = {"Complete", done == all ? "True" : "False", done == all ? "AllNodes" : "InProgress",
                    message};
  return out;
}

}  // namespace mk::controller::upgradeplan

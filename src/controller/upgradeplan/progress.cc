#include "upgradeplan/progress.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/api/conditions.h"
#include "mk/api/mirror.h"
#include "mk/api/node_ready.h"
#include "mk/api/selector.h"
#include "mk/base/release.h"
#include "mk/base/strings.h"
#include "mk/controller/plan_window.h"
#include "upgradeplan/drain.h"

namespace mk::controller::upgradeplan {
namespace {

constexpr const char* kResolved = "LatestResolved";

bool is_server(const api::Object& node) {
  return node.find_label("node-role.kubernetes.io/control-plane").has_value();
}

// Why the node went back to its release; "": it did not.
std::string_view failure_of(const api::Object& node, const std::string& plan_id) {
  const std::string_view text = node.annotation(api::kUpgradeFailed);
  return text.starts_with(plan_id + ": ") ? text.substr(plan_id.size() + 2) : std::string_view();
}

bool is_asked_to_download(const api::Object& plan, const api::Object& node) {
  return node.annotation(api::kUpgradeDownload) == plan.name();
}

// After a restart or a change of the plan, a node downloads again. It must not stay drained meanwhile.
bool has_lost_release(const api::Object& plan, const api::Object& node) {
  return wants_cordon(plan) && is_asked_to_download(plan, node) &&
         node.annotation(api::kUpgradeDownloaded).empty();
}

// The selected nodes, by what the plan does with them.
struct Census {
  std::size_t all = 0, done = 0;
  std::vector<std::string> busy, away, newer, too_far;
  std::vector<api::Key> waiting;
  std::vector<api::Key> turn_over;  // also nodes that are not selected
  std::string failed, undrained;
};

Census take_census(const api::Object& plan, const api::LabelSelector& selector,
                   const std::vector<api::Object>& nodes) {
  const std::string wanted = api::planned_release(plan).version, id = api::upgrade_plan_id(plan);
  const bool by_channel = api::follows_channel(plan), refused = !api::upgrade_plan_refusal(plan).empty();
  const bool servers_ready = std::all_of(nodes.begin(), nodes.end(), [](const api::Object& node) {
    return !is_server(node) || api::is_ready_node(node);
  });
  Census out;
  for (const auto& node : nodes) {
    const std::string_view version = corev1::Node(node).status().node_info().kubelet_version();
    const bool has_turn = node.annotation(api::kUpgradePlan) == plan.name();
    const bool is_newer = by_channel && is_newer_release(version, wanted);
    const bool is_there = (version == wanted || is_newer) && api::is_ready_node(node);
    // The only machine of a cluster runs beside no other, so it may skip releases on its way up.
    const bool may_skip = nodes.size() == 1 && is_server(node) && is_newer_release(wanted, version);
    const bool is_too_far = !is_newer && !may_skip && skips_release(version, wanted);
    const auto why = failure_of(node, id);
    const bool counts = selector.matches(node);
    const bool is_over = !counts || is_there || is_too_far || !why.empty() || refused;
    if (((has_turn || is_asked_to_download(plan, node)) && is_over) ||
        (has_turn && has_lost_release(plan, node)))
      out.turn_over.push_back(node.key());
    if (!counts) continue;
    ++out.all;
    if (is_there && is_newer)
      out.newer.emplace_back(node.name());
    else if (is_there)
      ++out.done;
    else if (is_too_far)
      out.too_far.push_back(fmt::format("{} runs {}", node.name(), version));
    else if (why.starts_with(kDrainFailed))
      out.undrained = fmt::format("{} {}; change the plan to try again", node.name(), why);
    else if (!why.empty())
      out.failed =
          fmt::format("{} went back to {}: {}; change the plan to try again", node.name(), version, why);
    else if (has_turn)
      out.busy.emplace_back(node.name());
    else if (api::is_ready_node(node) && (servers_ready || !is_server(node)))
      out.waiting.push_back(node.key());
    else
      out.away.emplace_back(node.name());
  }
  return out;
}

// The node has the only current copy of a volume, and a Ready node is bringing the other one up to date.
bool is_sync_source(std::string_view name, const std::vector<api::Object>& nodes,
                    const std::vector<api::Object>& volumes) {
  return std::ranges::any_of(volumes, [&](const api::Object& volume) {
    const auto record = api::mirror::record_of(volume);
    const auto index = record ? record->index_of(name) : std::nullopt;
    if (!record || !index) return false;
    const api::mirror::Copy& other = record->copies[1 - *index];
    return !other.is_current() && other.report.problem.empty() &&
           std::ranges::any_of(nodes, [&](const api::Object& node) {
             return node.name() == other.node && api::is_ready_node(node);
           });
  });
}

// The part of the plan's message that names the nodes which do not have the release yet.
std::string download_remark(const api::Object& plan, const std::vector<api::Object>& nodes,
                            const std::vector<api::Key>& beginning) {
  std::vector<std::string> names;
  for (const api::Object& node : nodes)
    if (std::ranges::count(beginning, node.key()) > 0 && awaits_download(plan, node))
      names.emplace_back(node.name());
  return names.empty() ? "" : "; waiting for the download on: " + join(names, ", ");
}

bool is_finished(const Census& census) {
  return census.done + census.newer.size() == census.all;
}

// The condition of a plan that gives no node its turn.
std::optional<Condition> obstacle(const api::Object& plan, const Census& census) {
  if (const auto refusal = api::upgrade_plan_refusal(plan); !refusal.empty() && !is_finished(census))
    return Condition("Complete", "False", "InsecureURL", refusal);
  if (!census.failed.empty()) return Condition("Complete", "False", "WentBack", census.failed);
  if (!census.undrained.empty()) return Condition("Complete", "False", "DrainFailed", census.undrained);
  if (const auto why = resolve_failure(plan))
    return Condition("Complete", "False", "NotResolved", "cannot read the channel: " + *why);
  if (census.too_far.empty()) return std::nullopt;
  return Condition(
      "Complete", "False", "ReleaseSkipped",
      fmt::format("{}, and only adjacent releases run together; name each release up to {} in "
                  "turn with version and url, or run its install script on all machines together",
                  join(census.too_far, ", "), api::planned_release(plan).version));
}

}  // namespace

api::Object with_release(const api::Object& plan, const Result<api::PlannedRelease>& release,
                         rt::WallTime now) {
  const api::PlannedRelease latest = release.ok() ? *release : api::planned_release(plan);
  // Complete is the first condition, where scripts written for earlier releases read it.
  const bool is_new = api::find_condition(plan.json(), "Complete") == nullptr;
  const api::Object ordered = is_new ? with_condition(plan, Progress().complete, now) : plan;
  const api::Object changed = ordered.with([&](api::Json& json) {
    api::set(json, "status.latestVersion", api::text(latest.version));
    api::set(json, "status.latestURL", api::text(latest.url));
    api::set(json, "status.observedGeneration", api::num(plan.json(), "metadata.generation"));
  });
  if (!release.ok())
    return with_condition(changed, {kResolved, "False", "Error", release.error().message()}, now);
  return with_condition(changed, {kResolved, "True", api::follows_channel(plan) ? "Channel" : "Version", ""},
                        now);
}

std::optional<std::string> resolve_failure(const api::Object& plan) {
  const api::Json* const resolved = api::find_condition(plan.json(), kResolved);
  if (resolved == nullptr || api::str(*resolved, "status") != "False") return std::nullopt;
  return std::string(api::str(*resolved, "message"));
}

Progress next_step(const api::Object& plan, std::vector<api::Object> nodes, rt::WallTime now,
                   const std::vector<api::Object>& volumes) {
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
  Census census = take_census(plan, *selector, nodes);
  out.end = census.turn_over;
  out.busy = census.busy;
  if (auto stopped = obstacle(plan, census)) {
    out.complete = std::move(*stopped);
    return out;
  }
  const auto is_open = is_in_window(plan, now);
  if (!is_open.ok()) {
    out.complete = {"Complete", "False", "InvalidWindow", is_open.error().message()};
    return out;
  }
  const auto at_once = static_cast<std::size_t>(api::num(plan.json(), "spec.concurrency", 1));
  std::vector<std::string> sources;
  for (const auto& node : census.waiting) {
    if (!*is_open || out.busy.size() >= at_once) break;
    if (is_sync_source(node.name, nodes, volumes)) {
      sources.push_back(node.name);
      break;  // the order stays, so that no agent gets ahead of a server
    }
    out.begin.push_back(node);
    out.busy.push_back(node.name);
  }
  std::string message =
      fmt::format("{} of {} nodes run {}", census.done, census.all, api::planned_release(plan).version);
  if (!census.newer.empty()) message += "; newer, and not downgraded: " + join(census.newer, ", ");
  if (!out.busy.empty())
    message += "; now: " + join(out.busy, ", ") + download_remark(plan, nodes, out.begin);
  if (!*is_open && !census.waiting.empty()) message += "; waiting for the window";
  if (!sources.empty()) message += "; waiting for mirrored volumes to be copied from: " + sources.front();
  if (!census.away.empty())
    message += "; waiting for servers and nodes to be Ready: " + join(census.away, ", ");
  const bool finished = is_finished(census);
  out.complete = {"Complete", finished ? "True" : "False", finished ? "AllNodes" : "InProgress", message};
  return out;
}

}  // namespace mk::controller::upgradeplan

#include "mk/api/node_annotations.h"

#include <fmt/format.h>

#include <algorithm>
#include "mk/api/upgrade_plan.h"
#include "mk/base/release.h"
#include "mk/base/strings.h"
#include "mk/base/version.h"
#include "rules.h"

namespace mk::doctor {

using api::Json;

namespace {

Finding not_ready(const Cluster& cluster, const Events& warnings, const Json& node) {
  const Json* ready = api::find_condition(node, "Ready");
  const std::string since =
      ready == nullptr ? "" : for_how_long(seconds_since(cluster, *ready, "lastTransitionTime"));
  // "Unknown": nothing has been heard from it.
  if (ready == nullptr || api::str(*ready, "status") == "Unknown")
    return {about("node", node), "NotReady",
            "no heartbeat received" + since + ": the node is down or cannot reach the servers",
            inspect(AdviceStep::show_status()).on("that machine")};
  if (api::list(node, "spec.podCIDRs").empty() &&
      warnings.newest(cluster.find("nodes", "", name_of(node)), "CIDRNotAvailable"))
    return {
        about("node", node), "NotReady",
        "it is not ready" + since + ": the other nodes have all pod ranges of cluster-cidr, so it has none",
        inspect("mk kubectl get nodes -o custom-columns=NAME:.metadata.name,RANGES:.spec.podCIDRs",
                "then remove a node that is no longer used")};
  return {about("node", node), "NotReady",
          "it is not ready" + since + ": " + quoted_text(api::str(*ready, "message")),
          inspect(AdviceStep::show_log()).on("that machine")};
}

constexpr std::string_view kOutOfService = "node.kubernetes.io/out-of-service";

bool has_no_execute_taint(const Json& node, std::string_view key) {
  return std::ranges::any_of(api::list(node, "spec.taints"), [key](const Json& taint) {
    return api::str(taint, "effect") == "NoExecute" && api::str(taint, "key") == key;
  });
}

// The control plane taints one silent node in ten seconds, unless it has suspended evictions.
bool keeps_its_pods(const Cluster& cluster, const Json& node) {
  const Json* ready = api::find_condition(node, "Ready");
  return ready != nullptr && api::str(*ready, "status") == "Unknown" &&
         seconds_since(cluster, *ready, "lastTransitionTime") > 2 * kPatience &&
         !has_no_execute_taint(node, "node.kubernetes.io/unreachable") &&
         !has_no_execute_taint(node, kOutOfService);
}

// The whole message of a condition that is True, or "".
std::string message_if_true(const Json& node, std::string_view type) {
  constexpr std::size_t kLongest = 1500;
  if (!api::condition_holds(node, type)) return "";
  const std::string_view message = api::str(*api::find_condition(node, type), "message");
  return excerpt(message.empty() ? type : message, kLongest);
}

// Only the node's own machine shows the command that the message may end with.
void report_network_problem(const Cluster& cluster, const Json& node, const std::string& message,
                            Findings& out) {
  const std::string subject = about("node", node);
  const std::string_view why = api::str(*api::find_condition(node, api::kPodNetworkProblem), "reason");
  const auto is_same = [&](const Json& finding) {
    return api::str(finding, "about") == subject && api::str(finding, "reason") == why;
  };
  if (std::ranges::any_of(items(cluster, "health"), is_same)) return;
  const std::size_t mark = message.find(api::kRemedyMark);
  out.push_back(finding_with_reported_reason(
      subject, why, "PodUnreachable", message.substr(0, mark),
      mark == std::string::npos
          ? inspect("mk doctor --network", "after you removed the cause")
          : inspect_on("that machine", "mk doctor", "for the command that admits the traffic")));
}

// The command may be of another release than the cluster, so its own counts only if no server has a Node.
std::string_view release_of_servers(const Cluster& cluster) {
  std::string_view newest;
  for (const Json& node : items(cluster, "nodes")) {
    if (!api::object(node, "metadata.labels").contains("node-role.kubernetes.io/control-plane")) continue;
    const std::string_view version = api::str(node, "status.nodeInfo.kubeletVersion");
    if (newest.empty() || is_newer_release(version, newest)) newest = version;
  }
  return newest.empty() ? kVersion : newest;
}

}  // namespace

Findings unapplied_protections(const std::string& machine, std::string_view lines) {
  constexpr std::size_t kFindingsMax = 64, kLineMax = 1500;
  Findings out;
  for (const auto line : split(lines, '\n'))
    if (!line.empty() && out.size() < kFindingsMax)
      out.push_back({machine, "ProtectionNotApplied", excerpt(line, kLineMax),
                     inspect(AdviceStep::restart_mk(), "after you changed the setting").on("that machine")});
  return out;
}

Findings examine_nodes(const Cluster& cluster) {
  Findings out;
  const std::string_view release = release_of_servers(cluster);
  const Events warnings(cluster, "warnings");
  for (const Json& node : items(cluster, "nodes")) {
    const std::string name = name_of(node), subject = about("node", node);
    const Json* unapplied = api::object(node, "metadata.annotations").if_contains(api::kUnappliedProtections);
    if (unapplied != nullptr && unapplied->is_string())
      for (Finding& each : unapplied_protections(subject, unapplied->get_string()))
        out.push_back(std::move(each));
    if (const auto version = api::str(node, "status.nodeInfo.kubeletVersion");
        skips_release(version, release))
      out.push_back({subject, "ReleaseSkipped", skipped_release_error("it", version, release).message(),
                     inspect("mk kubectl get nodes")});
    if (!api::condition_holds(node, "Ready")) {
      out.push_back(not_ready(cluster, warnings, node));
      if (keeps_its_pods(cluster, node))
        out.push_back({subject, "EvictionsSuspended",
                       "its pods are not replaced, because too many nodes are unreachable",
                       decide(AdviceStep::on_cluster("mk kubectl taint node {} {}=nodeshutdown:NoExecute",
                                                     {name, kOutOfService}),
                              "only if that machine is off")});
      continue;  // the rest is as old as its last word
    }
    // A node stays Ready for a while after it was switched off.
    if (has_no_execute_taint(node, kOutOfService))
      out.push_back({subject, "OutOfService",
                     "it is Ready, but the taint out-of-service keeps all pods off it",
                     decide(AdviceStep::on_cluster("mk kubectl taint node {} {}-", {name, kOutOfService}),
                            "if that machine is back in service")});
    if (api::condition_holds(node, "DiskPressure"))
      out.push_back({subject, "DiskPressure", "its disk is nearly full: pods are evicted and images removed",
                     inspect("mk status --disk")});
    if (api::condition_holds(node, "MemoryPressure"))
      out.push_back({subject, "MemoryPressure", "it is low on memory: pods are evicted",
                     inspect("mk kubectl top pods -A --sort-by=memory")});
    const Advice described = inspect(AdviceStep::on_cluster("mk kubectl describe node {}", {name}));
    if (api::condition_holds(node, "PIDPressure"))
      out.push_back({subject, "PIDPressure", "it is low on process IDs: pods are evicted", described});
    if (const auto message = message_if_true(node, api::kPodNetworkProblem); !message.empty())
      report_network_problem(cluster, node, message, out);
    if (const auto message = message_if_true(node, "NetworkUnavailable"); !message.empty())
      out.push_back(
          {subject, "NetworkUnavailable", "its network plugin reports " + quoted_text(message), described});
    if (const auto message = message_if_true(node, api::kLimitsIgnored); !message.empty())
      out.push_back({subject, "LimitsIgnored", message, inspect_on("that machine", "mk check")});
    if (api::flag(node, "spec.unschedulable"))
      out.push_back(
          {subject, "SchedulingDisabled", "it is cordoned, so no new pods are scheduled on it",
           decide(AdviceStep::on_cluster("mk kubectl uncordon {}", {name}), "if its maintenance has ended")});
    // A drain may take long, and a Plan reports its own failure.
    if (api::flag(node, "spec.unschedulable") &&
        !entry(node, "metadata.annotations", api::kUpgradeCordoned).empty() &&
        entry(node, "metadata.annotations", api::kUpgradeFailed).empty()) {
      out.back().severity = Severity::kNote;
      out.back().what = "a Plan has cordoned it for its turn";
      out.back().advice = inspect("mk kubectl get plans.upgrade.mk.io");
    }
  }
  return out;
}

}  // namespace mk::doctor

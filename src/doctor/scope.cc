#include <fmt/core.h>

#include <map>

#include "mk/api/node_annotations.h"
#include "mk/base/strings.h"
#include "rules.h"

namespace mk::doctor {
namespace {

// What the rules judge if a collection was read.
constexpr std::pair<const char*, const char*> kTopics[] = {
    {"servers", "servers"},       {"nodes", "nodes"},         {"heartbeats", "clocks"},
    {"deployments", "workloads"}, {"pods", "pods"},           {"claims", "volume claims"},
    {"services", "Services"},     {"ingresses", "Ingresses"}, {"warnings", "events"}};

}  // namespace

Scope scope_of(const Cluster& cluster) {
  Scope out;
  for (const auto& [collection, topic] : kTopics)
    (cluster.has(collection) ? out.checked : out.unchecked).emplace_back(topic);
  const auto kinds =
      std::ranges::count(cluster.listed(), Collection::Reading::kDiscovered, &Collection::reading);
  if (kinds > 0) out.checked.push_back(fmt::format("the conditions of {} other kinds", kinds));
  const auto starting = std::ranges::count_if(cluster.all("pods"), [](const Object& pod) {
    return !is_ready(pod) && !api::has_ended(pod) && !pod.deleting();
  });
  if (starting > 0) out.unchecked.push_back(fmt::format("pods that are still starting ({})", starting));
  std::size_t passed = 0;
  std::map<std::string, std::vector<std::string>> nodes_by_cause;
  for (const api::Json& node : items(cluster, "nodes")) {
    const api::Json* condition = api::find_condition(node, api::kPodNetworkProblem);
    if (condition != nullptr && api::str(*condition, "status") != "Unknown")
      ++passed;
    else
      nodes_by_cause[condition != nullptr ? excerpt(api::str(*condition, "message")) : "no result yet"]
          .push_back(name_of(node));
  }
  if (passed > 0)
    out.checked.push_back(fmt::format("the last network check of {} node{}", passed, passed == 1 ? "" : "s"));
  for (const auto& [cause, nodes] : nodes_by_cause)
    out.unchecked.push_back(
        fmt::format("the pod network of {} ({})",
                    nodes.size() == 1 ? nodes.front() : fmt::format("{} nodes", nodes.size()), cause));
  out.unchecked.emplace_back("connections to and from outside the cluster");
  return out;
}

}  // namespace mk::doctor

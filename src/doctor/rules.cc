#include "rules.h"

#include <algorithm>

#include "data_places.h"
#include "mk/api/table.h"
#include "mk/base/retried_work.h"
#include "mk/base/strings.h"

namespace mk::doctor {

using api::Json;

namespace {

bool is_retried_work(const Finding& finding) {
  return finding.reason == kReconcileFailed || contains(finding.what, RetriedWork::kMark);
}

}  // namespace

Suspects outages(const std::string& machine) {
  return {{"cluster", "QuorumLost"}, {"cluster", "QuorumUnhealthy"}, {machine, "QuorumLost"},
          {machine, "NotRunning"},   {machine, "DiskFull"},          {machine, "DiskReadOnly"}};
}

bool ExplanationAllowance::covers(const Object& object) const {
  constexpr std::size_t kTotalMax = 200, kOfNamespaceMax = 100;
  const auto own = by_namespace_.find(object.ns());
  return total_ < kTotalMax && (own == by_namespace_.end() || own->second < kOfNamespaceMax) &&
         !is_oversized(object);
}

void ExplanationAllowance::spend(const Object& object) {
  ++total_;
  ++by_namespace_[std::string(object.ns())];
}

std::vector<Finding> examine(const Cluster& cluster) {
  Report report(cluster);
  const auto add = [&](Findings findings) {
    for (Finding& each : findings) report.add_alone(std::move(each));
  };
  const Findings of_machines = machine_findings(cluster);
  for (const Finding& each : of_machines)
    if (!is_retried_work(each)) report.add_alone(each);
  add(examine_control_plane(cluster));
  for (const Finding& each : of_machines)
    if (is_retried_work(each) && each.reason != kReconcileFailed) report.add(each, outages(each.about));
  if (!cluster.failure.empty()) return std::move(report).finish();
  for (const auto rule : {examine_nodes, examine_clocks, examine_requests, examine_storage, examine_places,
                          examine_mirror_pods})
    add(rule(cluster));
  const Events warnings(cluster, "warnings");
  for (Rule* rule : {examine_claims, examine_pods, examine_webhooks, examine_workloads,
                     examine_route_policies, examine_services, examine_routing, examine_certificates,
                     examine_helm_charts, examine_corefile, examine_deletions, examine_unexplained,
                     examine_outdated_pods, examine_gateway_notes, examine_unmet_requests})
    rule(cluster, warnings, report);
  return std::move(report).finish();
}

std::string name_of(const Json& object) {
  const auto ns = api::str(object, "metadata.namespace");
  const std::string name(api::str(object, "metadata.name"));
  return ns.empty() ? name : std::string(ns) + "/" + name;
}

std::string about(std::string_view kind, const Json& object) {
  return std::string(kind) + " " + name_of(object);
}

std::string_view entry(const Json& object, std::string_view map, std::string_view key) {
  const Json* found = api::object(object, map).if_contains(key);
  return found != nullptr && found->is_string() ? std::string_view(found->get_string()) : std::string_view();
}

std::int64_t seconds_since(const Cluster& cluster, const Json& object, std::string_view path) {
  return age_of(cluster, api::str(object, path));
}

std::string for_how_long(std::int64_t seconds) {
  return seconds < 60 ? "" : " for " + api::human_duration(seconds);
}

}  // namespace mk::doctor

#pragma once

#include <ranges>

#include "advice.h"
#include "events.h"
#include "mk/api/conditions.h"
#include "mk/doctor/examine.h"
#include "report.h"

namespace mk::doctor {

using Findings = std::vector<Finding>;

inline constexpr std::int64_t kPatience = 60;  // seconds until what waits counts as stuck
inline constexpr std::int64_t kMoment = 10;    // seconds in which the objects of one manifest arrive

inline constexpr std::string_view kReconcileFailed = "ReconcileFailed";

// Explaining a pod or a Service compares it with many objects, so further ones get only their symptom. One
// namespace cannot use up the allowance.
class ExplanationAllowance {
 public:
  bool covers(const Object& object) const;
  void spend(const Object& object);

 private:
  std::size_t total_ = 0;
  std::map<std::string, std::size_t, std::less<>> by_namespace_;
};

// What servers and nodes say about their machines and components.
Findings machine_findings(const Cluster& cluster);
Findings examine_control_plane(const Cluster& cluster);
Findings examine_nodes(const Cluster& cluster);
Findings examine_clocks(const Cluster& cluster);
Findings examine_storage(const Cluster& cluster);
Findings examine_mirrors(const Cluster& cluster);
Findings examine_mirror_pods(const Cluster& cluster);
Findings examine_requests(const Cluster& cluster);  // what waits for a person or for another server

// The rules that relate their findings to those of earlier rules.
using Rule = void(const Cluster& cluster, const Events& warnings, Report& report);
Rule examine_claims, examine_pods, examine_webhooks, examine_workloads, examine_route_policies,
    examine_services, examine_routing, examine_certificates, examine_helm_charts, examine_corefile,
    examine_deletions, examine_unexplained, examine_outdated_pods, examine_gateway_notes,
    examine_unmet_requests;

Suspects outages(const std::string& machine);  // after which most work of mk fails
std::string state_of(const Object& workload);  // "1 of its 3 pods are ready"
std::vector<const Object*> selected_pods(const Cluster& cluster, const Object& service);
const Object& webhook_configuration(const Cluster& cluster, std::string_view webhook);  // may be absent

// "shop/front", or a name alone; "pod shop/front".
std::string name_of(const api::Json& object);
std::string about(std::string_view kind, const api::Json& object);

inline auto items(const Cluster& cluster, std::string_view collection) {
  return std::views::transform(cluster.all(collection), &Object::json);
}
// A label or an annotation ("metadata.labels", key); "" where there is none.
std::string_view entry(const api::Json& object MK_INSIDE, std::string_view map, std::string_view key);
// Seconds since the time at a path; 0 where there is none.
std::int64_t seconds_since(const Cluster& cluster, const api::Json& object, std::string_view path);
// "for 12m", "" for less than a minute.
std::string for_how_long(std::int64_t seconds);

}  // namespace mk::doctor

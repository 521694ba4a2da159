#include <fmt/format.h>

#include <algorithm>

#include "advice.h"
#include "mk/api/any_object.h"
#include "mk/base/strings.h"
#include "rules.h"

// Failing conditions, repeating warnings and failing controllers that no other rule has accounted for.
namespace mk::doctor {
namespace {

constexpr std::string_view kGoodConditions[] = {"Ready",      "Available", "Healthy",    "Synced",
                                                "Reconciled", "Accepted",  "Programmed", "Succeeded"};
constexpr std::string_view kBadConditions[] = {"Failed", "Degraded", "Stalled", "Error"};
// Other rules judge these from the object's state, which also shows when they have ended.
constexpr std::string_view kJudgedWarnings[] = {"BackOff",
                                                "Failed",
                                                "Unhealthy",
                                                "ProbeWarning",
                                                "FailedScheduling",
                                                "FailedCreate",
                                                "FailedMount",
                                                "FailedAttachVolume",
                                                "FailedCreatePodSandBox",
                                                "NetworkNotReady",
                                                "SecondNetworkMissing",
                                                "ErrImageNeverPull",
                                                "InspectFailed",
                                                "ProvisioningFailed",
                                                "FailedBinding",
                                                "VolumeMismatch",
                                                "DeviceUnavailable",
                                                "EvictionThresholdMet",
                                                "ImageArchitectureMismatch",
                                                "FailedGetScale",
                                                "FailedGetResourceMetric",
                                                "FailedComputeMetricsReplicas"};

bool is_failing(const api::Json& condition) {
  const std::string_view type = api::str(condition, "type"), status = api::str(condition, "status");
  return (status == "False" && std::ranges::count(kGoodConditions, type) > 0) ||
         (status == "True" && std::ranges::count(kBadConditions, type) > 0);
}

bool is_accounted_for(const Cluster& cluster, const Report& report, const Object& object) {
  return object.deleting() || report.mentions(cluster.subject_of(object)) ||
         report.mentions(cluster.subject_of(workload_of(cluster, object)));
}

std::optional<Finding> failing_condition(const Cluster& cluster, const Object& object) {
  if (api::flag(object.json(), "spec.suspend")) return std::nullopt;
  for (const api::Json& condition : api::list(object.json(), "status.conditions")) {
    const std::string_view since = api::str(condition, "lastTransitionTime"),
                           message = api::str(condition, "message");
    const std::int64_t age =
        std::min(age_of(cluster, object), since.empty() ? INT64_MAX : age_of(cluster, since));
    if (is_failing(condition) && age > 2 * kPatience)
      return finding_about(
          cluster, object, "FailingCondition",
          {fmt::format("its condition {} has been {}{}{}{}", api::str(condition, "type"),
                       api::str(condition, "status"), for_how_long(age), message.empty() ? "" : ": ",
                       message.empty() ? "" : quoted_text(message)),
           describe(object)},
          api::str(condition, "reason"));
  }
  return std::nullopt;
}

// An object fails because of what it controls, and that is younger than it.
void examine_conditions(const Cluster& cluster, Report& report) {
  std::map<std::string_view, Suspects> dependents;
  std::multimap<std::int64_t, std::pair<std::string_view, Finding>> by_age;
  for (const Collection* collection : cluster.listed())
    for (const Object& each : cluster.all(collection->name)) {
      if (const auto owner = api::controller_of(api::metadata_of(each)))
        dependents[owner.uid()].push_back({cluster.subject_of(each)});
      if (collection->reading != Collection::Reading::kDiscovered || is_accounted_for(cluster, report, each))
        continue;
      if (auto found = failing_condition(cluster, each))
        by_age.emplace(age_of(cluster, each), std::pair(each.uid(), std::move(*found)));
    }
  for (auto& [age, failing] : by_age) report.add(std::move(failing.second), dependents[failing.first]);
}

bool still_repeats(const Cluster& cluster, corev1::Event event) {
  const std::int64_t count = count_of(event), silence = age_of(cluster, last_seen(event));
  const std::int64_t span = age_of(cluster, first_seen(event)) - silence;
  // After a burst of 25, a recorder writes one event in five minutes.
  return count >= 3 && span >= kPatience && silence >= -10 * kPatience &&
         silence <= std::max(2 * span / (count - 1), count >= 20 ? 6 * kPatience : kPatience);
}

bool has_recovered(const Object& object, corev1::Event event) {
  const api::Json* ready = api::find_condition(object.json(), "Ready");
  return ready != nullptr && api::str(*ready, "status") == "True" &&
         api::str(*ready, "lastTransitionTime") >= last_seen(event);
}

void examine_warnings(const Cluster& cluster, Report& report) {
  std::set<std::string_view> listed_kinds, told;
  for (const Collection* each : cluster.listed()) listed_kinds.insert(each->kind);
  for (const corev1::Event event : cluster.all("warnings")) {
    const auto about = event.involved_object();
    const bool is_built_in = !contains(about.api_version(), ".");
    if (!is_recent(cluster, event) || !still_repeats(cluster, event) || !may_speak_for(event, about.ns()) ||
        (is_built_in && std::ranges::count(kJudgedWarnings, event.reason()) > 0))
      continue;
    // A kubelet gives its node's name as the uid.
    const Object& object =
        about.kind() == "Node" ? cluster.find("nodes", "", about.name()) : cluster.find_uid(about.uid());
    const std::string repeats =
        fmt::format("has repeated {} times: {}", count_of(event), quoted_text(event.message()));
    // The editors of `default` may write its events, so these do not speak for a node.
    const bool is_of_other_scope = event.metadata().ns() == "default" && about.ns().empty();
    if (object && (is_accounted_for(cluster, report, object) || has_recovered(object, event))) continue;
    if (object && object.ns() == about.ns() && !is_of_other_scope) {
      Explanation why{"a warning " + repeats, describe(object)};
      // The message of a lifecycle hook has its command and its output.
      if (event.reason().ends_with("Hook")) why = {"a hook keeps failing", why.advice, why.what};
      report.add(finding_about(cluster, object, "RepeatedWarning", std::move(why), event.reason()));
    } else if (((object && is_of_other_scope) || !listed_kinds.contains(about.kind())) &&
               told.insert(event.metadata().ns()).second) {
      // Nothing shows that the event is true of that object, so the subject is the namespace of the event.
      Finding finding(fmt::format("namespace {}", event.metadata().ns()), "RepeatedWarning",
                      fmt::format("a warning about {} {}",
                                  quoted_text(fmt::format("{} {}", about.kind(), about.name())), repeats),
                      inspect(kubectl_in(event.metadata().ns(), "events --types Warning")));
      finding.cited_reason = excerpt(event.reason());
      report.add(std::move(finding));
    }
  }
}

// A controller names only the key of the object: "replicaset-controller shop/web-5d4".
void examine_controllers(const Cluster& cluster, Report& report) {
  for (const Finding& problem : machine_findings(cluster)) {
    if (problem.reason != kReconcileFailed) continue;
    const auto explains = [&](const Collection* each) {
      const Object& object =
          cluster.find_subject(fmt::format("{} {}", each->label, between(problem.about, " ", "\n")));
      return object && is_accounted_for(cluster, report, object);
    };
    if (std::ranges::none_of(cluster.listed(), explains)) report.add(problem, outages(problem.about));
  }
}

}  // namespace

void examine_unexplained(const Cluster& cluster, const Events& /*warnings*/, Report& report) {
  examine_conditions(cluster, report);
  examine_warnings(cluster, report);
  examine_controllers(cluster, report);
}

}  // namespace mk::doctor

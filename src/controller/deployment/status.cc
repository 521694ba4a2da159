#include "deployment/status.h"

#include <boost/json/object.hpp>
#include <limits>

#include "kit/objects.h"

namespace mk::controller::deployment {
namespace {

using Conditions = api::Editor<api::List<appsv1::DeploymentCondition>>;

// A Deployment's conditions also have lastUpdateTime, and change only with their status or reason.
void set_with_update_time(appsv1::Deployment deployment, Conditions conditions, const Condition& wanted,
                          rt::WallTime now) {
  const auto present = condition_named(deployment.status().conditions(), wanted.type);
  if (present.status().text() == wanted.status && present.reason() == wanted.reason) return;
  if (const auto changed = set_condition(conditions, wanted, now))
    changed->last_update_time().set(rt::format_time(now));
}

void copy_replica_failure(appsv1::Deployment deployment, Conditions conditions, const api::Object& newest,
                          const std::vector<api::Object>& all, rt::WallTime now) {
  const auto failure_of = [](appsv1::ReplicaSet set) {
    return api::condition_of(set.status().conditions(), appsv1::ReplicaSetConditionType::kReplicaFailure);
  };
  auto failure = failure_of(newest);
  for (const auto& set : all) {
    if (!failure) failure = failure_of(set);
  }
  if (!failure) return remove_condition(conditions, "ReplicaFailure");
  const Condition copy("ReplicaFailure", std::string(failure.status().text()), std::string(failure.reason()),
                       std::string(failure.message()));
  set_with_update_time(deployment, conditions, copy, now);
}

}  // namespace

api::Object with_counts(appsv1::Deployment deployment, const api::Object& newest,
                        const std::vector<api::Object>& all, rt::WallTime now) {
  std::int64_t wanted = 0, replicas = 0, ready = 0, available = 0, terminating = 0;
  for (const appsv1::ReplicaSet set : all) {
    wanted += set.spec().replicas().value_or(0);
    replicas += set.status().replicas();
    ready += set.status().ready_replicas();
    available += set.status().available_replicas();
    terminating += set.status().terminating_replicas().value_or(0);
  }
  api::Draft<appsv1::Deployment> updated(deployment);
  const auto status = updated.status();
  api::set_unless_zero(status.replicas(), replicas);
  api::set_unless_zero(status.updated_replicas(), appsv1::ReplicaSet(newest).status().replicas());
  api::set_unless_zero(status.ready_replicas(), ready);
  api::set_unless_zero(status.available_replicas(), available);
  api::set_unless_zero(status.unavailable_replicas(), std::max<std::int64_t>(0, wanted - available));
  status.terminating_replicas().set(terminating);
  status.observed_generation().set(deployment.metadata().generation());

  const auto goal = goal_of(deployment);
  const Condition availability =
      available >= goal.replicas - goal.max_unavailable
          ? Condition("Available", "True", "MinimumReplicasAvailable", "Deployment has minimum availability.")
          : Condition("Available", "False", "MinimumReplicasUnavailable",
                      "Deployment does not have minimum availability.");
  set_with_update_time(deployment, status.conditions(), availability, now);
  copy_replica_failure(deployment, status.conditions(), newest, all, now);
  return updated.finish();
}

appsv1::DeploymentCondition progressing_of(appsv1::Deployment deployment) {
  return api::condition_of(deployment.status().conditions(), appsv1::DeploymentConditionType::kProgressing);
}

bool has_progress_deadline(appsv1::Deployment deployment) {
  return deployment.spec().progress_deadline_seconds().value_or(INT32_MAX) < INT32_MAX;
}

bool complete(appsv1::Deployment deployment) {
  const auto replicas = deployment.spec().replicas().value_or(1);
  return deployment.status().updated_replicas() == replicas && deployment.status().replicas() == replicas &&
         deployment.status().available_replicas() == replicas &&
         deployment.status().observed_generation() >= deployment.metadata().generation();
}

namespace {

bool progressing(appsv1::Deployment before, appsv1::Deployment after) {
  const auto old_pods = [](appsv1::Deployment d) {
    return d.status().replicas() - d.status().updated_replicas();
  };
  return after.status().updated_replicas() > before.status().updated_replicas() ||
         old_pods(after) < old_pods(before) ||
         after.status().ready_replicas() > before.status().ready_replicas() ||
         after.status().available_replicas() > before.status().available_replicas();
}

bool timed_out(appsv1::Deployment deployment, rt::WallTime now) {
  const auto condition = progressing_of(deployment);
  if (!condition) return false;
  const auto reason = condition.reason();
  if (reason == "NewReplicaSetAvailable") return false;
  if (reason == "ProgressDeadlineExceeded") return true;
  const auto since = time_of(condition.last_update_time()).value_or(now);
  return since + std::chrono::seconds(deployment.spec().progress_deadline_seconds().value_or(0)) < now;
}

// 'ReplicaSet "x"' once there is one, else 'Deployment "x"'.
std::string subject(appsv1::Deployment deployment, const api::Object& newest) {
  if (newest) return "ReplicaSet \"" + std::string(newest.name()) + "\"";
  return "Deployment \"" + std::string(deployment.metadata().name()) + "\"";
}

}  // namespace

api::Object with_progressing(appsv1::Deployment deployment, std::string status, std::string reason,
                             std::string message, rt::WallTime now) {
  const Condition wanted("Progressing", std::move(status), std::move(reason), std::move(message));
  return api::edited(deployment, [&](auto& draft) {
    set_with_update_time(deployment, draft.status().conditions(), wanted, now);
  });
}

api::Object with_progress(appsv1::Deployment before, appsv1::Deployment counted, const api::Object& newest,
                          rt::WallTime now) {
  api::Draft<appsv1::Deployment> updated(counted);
  const auto conditions = updated.status().conditions();
  const auto say = [&](const char* status, const char* reason, const char* predicate) {
    set_with_update_time(counted, conditions,
                         Condition("Progressing", status, reason, subject(counted, newest) + predicate), now);
  };
  const bool was_complete = progressing_of(before).reason() == "NewReplicaSetAvailable" &&
                            counted.status().replicas() == counted.status().updated_replicas();
  if (!has_progress_deadline(counted)) {
    remove_condition(conditions, "Progressing");
  } else if (was_complete) {
    return updated.finish();
  } else if (complete(counted)) {
    say("True", "NewReplicaSetAvailable", " has successfully progressed.");
  } else if (progressing(before, counted)) {
    say("True", "ReplicaSetUpdated", " is progressing.");
    // Each step counts as news: lastUpdateTime is what the deadline is measured from.
    conditions.for_each([&](appsv1::DeploymentCondition present, auto editor) {
      if (present.type() != appsv1::DeploymentConditionType::kProgressing) return;
      editor.last_update_time().set(rt::format_time(now));
      editor.message().set(subject(counted, newest) + " is progressing.");
    });
  } else if (timed_out(counted, now)) {
    say("False", "ProgressDeadlineExceeded", " has timed out progressing.");
  }
  return updated.finish();
}

std::optional<rt::Duration> progress_check_after(appsv1::Deployment deployment, rt::WallTime now) {
  const auto condition = progressing_of(deployment);
  if (!condition || !has_progress_deadline(deployment) || deployment.spec().paused()) return std::nullopt;
  const auto reason = condition.reason();
  if (reason == "ProgressDeadlineExceeded" || reason == "NewReplicaSetAvailable") return std::nullopt;
  const auto since = time_of(condition.last_update_time()).value_or(now);
  // A second more, because the deadline must have passed, not be reached.
  const rt::Duration left =
      since + std::chrono::seconds(deployment.spec().progress_deadline_seconds().value_or(0) + 1) - now;
  return std::max<rt::Duration>(left, std::chrono::seconds(1));
}

}  // namespace mk::controller::deployment

#pragma once

#include <vector>

#include "deployment/rollout.h"

// What the Deployment controller says about a Deployment: counts and conditions. Pure.
namespace mk::controller::deployment {

// status.replicas and so on, from the ReplicaSets; conditions Available and ReplicaFailure. The result is the
// whole object with its new status.
api::Object with_counts(appsv1::Deployment deployment, const api::Object& newest,
                        const std::vector<api::Object>& all, rt::WallTime now);

// Adds the condition Progressing to with_counts' result: complete, progressing, or out of time.
api::Object with_progress(appsv1::Deployment before, appsv1::Deployment counted, const api::Object& newest,
                          rt::WallTime now);

// Progressing with a reason; lastUpdateTime moves with every change of reason or status.
api::Object with_progressing(appsv1::Deployment deployment, std::string status, std::string reason,
                             std::string message, rt::WallTime now);
appsv1::DeploymentCondition progressing_of(appsv1::Deployment deployment);  // may be absent

bool complete(appsv1::Deployment deployment);  // by its spec and status
bool has_progress_deadline(appsv1::Deployment deployment);
// When to look again whether the deadline has passed; nullopt when nothing is awaited.
std::optional<rt::Duration> progress_check_after(appsv1::Deployment deployment, rt::WallTime now);

}  // namespace mk::controller::deployment

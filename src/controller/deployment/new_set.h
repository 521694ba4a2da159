#pragma once

#include "deployment/rollout.h"

// The ReplicaSet of a Deployment's current template. Pure.
namespace mk::controller::deployment {

// A new one: named and labelled by the template's hash.
api::Object make_new_set(const api::Object& deployment, std::int64_t replicas, std::int64_t revision);

using Annotations = api::Editor<api::Map<std::string_view>>;

// Gives a set, which has the annotations `present`, its revision and the Deployment's annotations but for
// those that belong to each object. A set that takes up an older role again (a rollback) keeps its former
// revisions in its history.
void annotate_set(Annotations annotations, api::Map<std::string_view> present, appsv1::Deployment deployment,
                  std::int64_t revision);

// Sizes as annotations, from which proportional scaling starts next time.
void annotate_sizes(Annotations annotations, const Goal& goal);

// The highest revision among the sets; 0 without any.
std::int64_t max_revision(const std::vector<api::Object>& sets);

// The set of that revision, where 0 means the last but one; no object if there is none.
api::Object rollback_target(std::vector<api::Object> sets, std::int64_t revision);
// Gives the Deployment the template and the annotations that it had when it made the set.
void restore_from(api::Editor<appsv1::Deployment> editor, appsv1::Deployment deployment,
                  appsv1::ReplicaSet set);

}  // namespace mk::controller::deployment

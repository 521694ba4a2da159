#pragma once

#include "deployment/rollout.h"

// The ReplicaSet of a Deployment's current template. Pure.
namespace mk::controller::deployment {

// A new one: named and labelled by the template's hash.
api::Json make_new_set(const api::Object& deployment, std::int64_t replicas, std::int64_t revision);

// The annotations that a set should have: the Deployment's own but for those that belong to each object, its
// revision, and the sizes. A set that takes up an older role again (a rollback) keeps its former revisions in
// its history.
api::JsonObject annotations_of(const api::Object& deployment, const api::JsonObject& present,
                               std::int64_t revision);

// Sizes as annotations, from which proportional scaling starts next time.
void annotate_sizes(api::JsonObject& annotations, const Goal& goal);

// The highest revision among the sets; 0 without any.
std::int64_t max_revision(const std::vector<api::Object>& sets);

// The set of that revision, where 0 means the last but one; no object if there is none.
api::Object rollback_target(std::vector<api::Object> sets, std::int64_t revision);
// Gives the Deployment the template and the annotations that it had when it made the set.
void restore_from(api::Json& deployment, const api::Object& set);

}  // namespace mk::controller::deployment

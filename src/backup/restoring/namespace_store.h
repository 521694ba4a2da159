#pragma once

#include <string>
#include <vector>

#include "destination/run.h"
#include "restoring/namespace_plan.h"

// Reads and writes the NamespaceRestores in the API. One exists from before the first step of its plan until
// after the last. The plan of a restore that has failed while no command was watching stays too.
namespace mk::backup {

struct StoredPlan {
  std::string uid;  // of the object
  NamespacePlan plan;
};

// A plan that a later release has written is left out.
rt::Task<Result<std::vector<StoredPlan>>> stored_plans(const Run& run);

// Replaces the plan that the same namespace may have, and returns the new object's uid.
rt::Task<Result<std::string>> store_plan(const Run& run, const NamespacePlan& plan);
// kGone: the owner has deleted the object, which cancels the restore.
rt::Task<Result<api::Object>> find_plan_object(const Run& run, const StoredPlan& stored);
rt::Task<Result<void>> update_plan(const Run& run, const StoredPlan& stored);
rt::Task<Result<void>> remove_plan(const Run& run, const StoredPlan& stored);

// How an administrator ends a restore that waits or has failed.
std::string way_out(const StoredPlan& stored);

}  // namespace mk::backup

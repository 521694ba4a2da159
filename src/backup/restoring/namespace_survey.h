#pragma once

#include <memory>
#include <string>
#include <vector>

#include "destination/run.h"
#include "restoring/namespace_plan.h"
#include "restoring/saved_state.h"

// Chooses the backup for a namespace's restore, and compares it with the cluster. It changes nothing.
namespace mk::backup {

// Annotation of a Namespace: the uid of the namespace from whose backup it has its settings.
inline constexpr char kRestoredFrom[] = "mk.io/restored-from";

struct Survey {
  NamespacePlan plan;
  std::shared_ptr<SavedState> state;
  ObjectStep space;  // what happens to the Namespace itself
  std::vector<Elsewhere> elsewhere = {};
  std::vector<std::string> notes = {};
};
rt::Task<Result<Survey>> survey_namespace(const Run& run, ObjectRequest request);

// kInvalid: mk never restores that.
Result<void> check_object_request(const ObjectRequest& request);

// The objects of the backup that a stored plan uses.
rt::Task<Result<std::shared_ptr<SavedState>>> open_planned_backup(const Run& run, const NamespacePlan& plan);

}  // namespace mk::backup

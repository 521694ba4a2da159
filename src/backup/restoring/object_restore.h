#pragma once

#include <memory>
#include <string>

#include "jobs.h"
#include "mk/backup/object_report.h"
#include "restoring/saved_state.h"

// Restores single objects of a namespace.
namespace mk::backup {

// What the steps of a namespace's restore share.
struct ObjectRestore {
  const Run& run;
  Status& status;
  Request& request;
  volumes::OperationSpec spec;
  std::string target = {};          // the namespace that gets the objects
  bool has_created_target = false;  // in this run, or in one that was interrupted
  Manifest manifest = {};
  std::shared_ptr<SavedState> state = {};
  bool has_inconsistent_data = false, has_compared_claims = false;
};

// An error says why the object is missing.
struct Restored {
  bool is_skipped = false;
  std::string why = {};
};
inline constexpr char kObjectExists[] = "it exists";

// Creates the object unless it exists.
rt::Task<Result<Restored>> restore_object(const ObjectRestore& restore, api::Gvr resource, api::Object saved);
// Gives an object that a restore has created those of its owners that exist. With `waits_for_all`, it changes
// nothing while one is missing.
rt::Task<Result<void>> restore_owners(const ObjectRestore& restore, api::Gvr resource, api::Object saved,
                                      bool waits_for_all);
// The namespaced resource that serves objects of this type now. kNotFound: there is none.
rt::Task<Result<api::Gvr>> serving_resource(const Run& run, api::Gvk type);

}  // namespace mk::backup

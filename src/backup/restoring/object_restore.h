#pragma once

#include <map>
#include <string>

#include "destination/run.h"
#include "restoring/namespace_plan.h"

// Restores single objects of a namespace.
namespace mk::backup {

// Remembers the namespaced resource that serves each type now.
class ServedResources {
 public:
  // kNotFound: the cluster does not serve the type.
  rt::Task<Result<api::Gvr>> resource_of(const Run& run, api::Gvk type);
  // The same for a saved object, whose resource must not have changed.
  rt::Task<Result<api::Gvr>> resource_for(const Run& run, std::string resource, api::Object saved);

 private:
  std::map<api::Gvk, Result<api::Gvr>> known_;
};

// A controller creates this account as soon as the namespace exists, but without its settings.
bool is_default_account(const ObjectStep& step);

// Carries out kCreate or kActivate, and ends the step. An error says why the object is missing.
rt::Task<Result<void>> restore_object(const Run& run, const NamespacePlan& plan, ObjectStep& step,
                                      api::Gvr resource, api::Object saved);
// Gives an object that a restore has created those of its owners that exist. With `waits_for_all`, it changes
// nothing while one is missing.
rt::Task<Result<void>> restore_owners(const Run& run, ServedResources& served, std::string resource_name,
                                      api::Key key, api::Object saved, bool waits_for_all);

}  // namespace mk::backup

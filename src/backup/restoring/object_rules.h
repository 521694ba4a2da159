#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "mk/api/object.h"

// Which saved objects a restore creates, in which order and in which form. Resources are named as in
// "deployments.apps". docs/reference/restoring-objects.md gives the reasons.
namespace mk::backup {

enum class ObjectStage {
  kNever,
  kConfiguration,
  kClaims,
  kRestrictions,  // what limits the pods of the namespace
  kServices,
  kQuotas,  // The objects of the earlier stages may exceed a quota that came after them.
  kCustom,  // An operator may answer these with pods and claims.
  kWorkloads,
};
ObjectStage stage_of_resource(std::string_view resource);
// Without those that are never restored.
std::vector<std::string> in_restoring_order(const std::set<std::string>& resources);

// What the creation of an object does to the cluster. Only the kinds that are known to be passive have none.
enum class ObjectEffect {
  kNone,
  kOpens,  // It gives rights or traffic, or a controller acts on it.
  kRuns,
};
ObjectEffect effect_of(std::string_view resource, const api::Object& saved);
// If two such objects ask for one host name or port, the older one gets it.
bool is_ranked_by_age(std::string_view resource, const api::Object& saved);
bool is_published_service(const api::Object& service);
// Why the workload does not begin to run when it is created, or "".
std::string why_not_starting(std::string_view resource, const api::Object& workload);

bool has_controller(const api::Object& object);
// The word is KIND/NAME, with the kind as kubectl or a report spells it.
bool is_named_by(std::string_view word, std::string_view resource, const api::Object& saved);

inline constexpr char kObjectExists[] = "it exists";

// Why the object is left out on purpose, or "". `ns` is the namespace that would get it.
std::string why_left_out(std::string_view resource, const api::Object& saved, std::string_view ns);

// The object to create in `ns`. It has no owners, because their uids are not yet known.
api::Json renewed_object(std::string_view resource, const api::Object& saved, const std::string& ns);

}  // namespace mk::backup

#pragma once

#include <string>
#include <string_view>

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
  kCustom,  // An operator may answer these with pods and claims.
  kWorkloads,
};
ObjectStage stage_of_resource(std::string_view resource);

// Why the object is left out on purpose, or "". `ns` is the namespace that would get it.
std::string why_left_out(std::string_view resource, const api::Object& saved, std::string_view ns);

// The object to create in `ns`. It has no owners, because their uids are not yet known.
api::Json renewed_object(std::string_view resource, const api::Object& saved, const std::string& ns);

}  // namespace mk::backup

#pragma once

#include <string>
#include <string_view>

#include "mk/api/object.h"

// A copy of a namespace takes nothing from its original, and acts on nothing outside itself, until it is
// activated. Resources are named as in "deployments.apps". All pure.
namespace mk::backup {

// Annotation of an inert copy's Namespace: its backup's number. On another object, it marks a changed form.
inline constexpr char kInertCopy[] = "mk.io/inert-copy";
inline constexpr char kIsolationPolicy[] = "mk-inert-copy";

// The NetworkPolicy of that name, which confines the pods of the namespace to each other.
api::Object isolation_policy();

// Why an inert copy cannot have the object in any form, or "".
std::string why_not_inert(std::string_view resource, const api::Object& saved);

// The object without its ports on the nodes. A Service must have lost its saved addresses already.
api::Object inert_form(std::string_view resource, const api::Object& renewed);
bool is_in_inert_form(std::string_view resource, const api::Object& present);
// Gives those back to an object in that form, and keeps what its owner has changed since.
api::Object active_form(std::string_view resource, const api::Object& present, const api::Object& saved);

}  // namespace mk::backup

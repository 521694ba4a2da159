#pragma once

#include <optional>
#include <string_view>

#include "mk/api/json.h"

// The move of an object from client-side to server-side apply.
namespace mk::kubectl {

// Does the object have the last-applied annotation, which no server-side apply owns?
bool has_unowned_last_applied(const api::Json& object);

// The object's managedFields after the fields of its client-side applies have gone to `manager`, whose apply
// then removes those that left the manifest. nullopt if there is nothing to move.
std::optional<api::JsonArray> upgraded_managed_fields(const api::Json& object, std::string_view manager);

}  // namespace mk::kubectl

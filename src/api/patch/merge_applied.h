#pragma once

#include "mk/api/schema.h"

namespace mk::api {

// Refuses an applied configuration with a list that does not name each of its elements exactly once. The
// error's message begins with the path of that list.
Result<void> check_applied_lists(const Type& type, const Json& applied);

// Lays an applied configuration over the live object: structs and maps by field, keyed lists and sets by
// element. Nothing is removed here.
Json merge_applied(const Type* type, const Json& live, const Json& applied);

}  // namespace mk::api

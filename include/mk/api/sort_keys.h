#pragma once

#include "mk/api/json.h"

namespace mk::api {

// A copy with the keys of every object in alphabetical order, as Go writes maps.
Json sort_keys(const Json& value);

}  // namespace mk::api

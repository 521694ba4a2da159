#pragma once

#include <vector>

#include "mk/api/object.h"

namespace mk::gateway {

// The CustomResourceDefinitions of the Gateway API, as far as mk has it. data/gateway_api.json has them in
// short:
//
//   "Name"                a schema of "types"
//   {"is": "Name", ...}   the same, with what follows; fields and rules are added, all else is replaced
//   fields                of an object; "name!" is required
//   items                 of an array, atomic unless it has "keys" (a map) or "set"
//   map                   the values of an object that has any keys
//   rules                 [rule, message]
//
// What has no type is a string.
std::vector<api::Object> gateway_definitions();

}  // namespace mk::gateway

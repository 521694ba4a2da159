#pragma once

#include <string>
#include <string_view>

#include "ingress/translation.h"

// The API does not check the specs of Traefik's objects, so their fields are checked here. Pure.
namespace mk::gateway {

struct FieldList {
  std::string_view name;  // of the part that has the fields, for messages
  // Those that the gateway applies, with spaces. A letter tells the type: s string, n number, b boolean, l
  // list of strings, a any list, o object, d number or string.
  std::string_view fields;
  bool protects = false;           // an unknown field may be a misspelt or misplaced protection
  std::string_view harmless = {};  // Traefik's further fields, without which nothing is open
};

// Returns the fields that the gateway applies, and reports the others to `policy`. A field refuses the route
// if it has the wrong type, if it is unknown in a protective part, or if it has the name of a protection.
api::Json known_fields(const std::string& source, const api::Json& object, const FieldList& list,
                       Policy& policy);
// For a part that the gateway ignores as a whole.
void refuse_misplaced_protections(const std::string& source, const api::Json& object, Policy& policy);

}  // namespace mk::gateway

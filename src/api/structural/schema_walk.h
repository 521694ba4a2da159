#pragma once

#include <fmt/format.h>

#include <string>

#include "mk/api/json.h"

// The passes of check_structural(), and how they walk a schema.
namespace mk::api {

// Calls visit(child, path) for the schemas of a node's properties, items and additional properties.
template <class Visit>
void for_each_child_schema(const Json& node, const std::string& path, Visit visit) {
  for (const auto& property : object(node, "properties"))
    visit(property.value(), fmt::format("{}.properties[{}]", path, std::string_view(property.key())));
  for (const std::string_view key : {"items", "additionalProperties"}) {
    if (const Json* child = member(node, key); child != nullptr && child->is_object())
      visit(*child, fmt::format("{}.{}", path, key));
  }
}

// Calls visit(clause, path) for the schemas in a node's allOf, anyOf, oneOf and not.
template <class Visit>
void for_each_clause(const Json& node, const std::string& path, Visit visit) {
  for (const std::string_view junctor : {"allOf", "anyOf", "oneOf"}) {
    const auto& clauses = list(node, junctor);
    for (std::size_t i = 0; i < clauses.size(); ++i)
      visit(clauses[i], fmt::format("{}.{}[{}]", path, junctor, i));
  }
  if (const Json* never = find(node, "not")) visit(*never, path + ".not");
}

// Every value has a type, and allOf, anyOf, oneOf and not restrict values without describing any.
void check_invariants(const Json& schema, const std::string& path, std::vector<Cause>& causes);
// Defaults have no unknown fields and pass their own schema. The invariants hold.
void check_defaults(const Json& schema, const std::string& path, std::vector<Cause>& causes);
// Unsupported keywords, and the x-kubernetes-* extensions.
void check_keywords(const Json& schema, const std::string& path, std::vector<Cause>& causes);

// An error at `field` whose type is Required if `value` is empty, and Invalid otherwise.
Cause required_or_invalid(std::string field, std::string_view value, std::string_view detail);

}  // namespace mk::api

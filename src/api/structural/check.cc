#include <algorithm>

#include "mk/api/structural.h"
#include "mk/api/validation.h"
#include "structural/rules.h"
#include "structural/schema_walk.h"

// What Kubernetes asks of a schema before it takes it: see "Specifying a structural schema" in its
// documentation of CustomResourceDefinitions.
namespace mk::api {
namespace {

// The first keyword anywhere in the schema that rules out a structural reading of it; "" if there is none.
std::string_view unreadable_keyword(const Json& node) {
  for (const std::string_view key :
       {"id", "$schema", "patternProperties", "dependencies", "additionalItems", "definitions"}) {
    if (find(node, key) != nullptr) return key;
  }
  if (!str(node, "$ref").empty()) return "$ref";
  if (!list(node, "items").empty()) return "items";
  if (!flag(node, "x-kubernetes-preserve-unknown-fields", true))
    return "x-kubernetes-preserve-unknown-fields";
  std::string_view found;
  const auto look = [&found](const Json& child, const std::string&) {
    if (found.empty()) found = unreadable_keyword(child);
  };
  for_each_child_schema(node, "", look);
  for_each_clause(node, "", look);
  return found;
}

bool has_undeclared_fields(const Json& node, const Json& value, bool preserved) {
  preserved = preserved || flag(node, "x-kubernetes-preserve-unknown-fields");
  const Json *items = find(node, "items"), *additional = find(node, "additionalProperties");
  if (const auto* elements = value.if_array()) {
    return items != nullptr && std::any_of(elements->begin(), elements->end(), [&](const Json& element) {
             return has_undeclared_fields(*items, element, preserved);
           });
  }
  const auto* fields = value.if_object();
  return fields != nullptr && std::any_of(fields->begin(), fields->end(), [&](const auto& field) {
           const std::string_view name = field.key();
           if (flag(node, "x-kubernetes-embedded-resource") &&
               (name == "apiVersion" || name == "kind" || name == "metadata"))
             return false;
           const Json* schema = object(node, "properties").if_contains(name);
           if (schema == nullptr) schema = additional;
           return schema != nullptr ? has_undeclared_fields(*schema, field.value(), false) : !preserved;
         });
}

// Reads ".name" or "['name']" from the front of `path`.
std::optional<std::string> next_field_name(std::string_view& path, bool brackets) {
  if (path.starts_with('.')) {
    const auto end = std::min(path.find_first_of(".[]", 1), path.size());
    const std::string name(path.substr(1, end - 1));
    path.remove_prefix(end);
    return name.empty() ? std::nullopt : std::optional(name);
  }
  if (!brackets || !path.starts_with("['")) return std::nullopt;
  std::string name;
  for (std::size_t at = 2; at < path.size(); ++at) {
    if (path[at] == '\'') {
      if (path.substr(at + 1, 1) != "]") break;
      path.remove_prefix(at + 2);
      return name;
    }
    if (path[at] == '\\' && at + 1 < path.size()) ++at;
    name.push_back(path[at]);
  }
  return std::nullopt;
}

}  // namespace

Cause required_or_invalid(std::string field, std::string_view value, std::string_view detail) {
  return value.empty() ? required(std::move(field), detail)
                       : invalid(std::move(field), to_json(text(value)), detail);
}

void check_defaults(const Json& schema, const std::string& path, std::vector<Cause>& causes) {
  if (const Json* value = find(schema, "default")) {
    if (!path.ends_with(".properties[metadata]") && has_undeclared_fields(schema, *value, false))
      causes.push_back(invalid(path + ".default", to_json(*value), "must not have unknown fields"));
    const std::size_t first = causes.size();
    check_value(*compile_rules(schema), *value, nullptr, "", causes);
    for (std::size_t i = first; i < causes.size(); ++i)
      causes[i].field = path + ".default" + (causes[i].field.empty() ? "" : ".") + causes[i].field;
  }
  for_each_child_schema(schema, path, [&](const Json& child, const std::string& here) {
    if (&child != member(schema, "additionalProperties")) check_defaults(child, here, causes);
  });
}

const Json* schema_of_field(const Json& schema, std::string_view path, FieldPathSyntax syntax) {
  const Json* at = &schema;
  while (at != nullptr && !path.empty()) {
    const auto name = next_field_name(path, syntax == FieldPathSyntax::kDotsAndBrackets);
    if (!name) return nullptr;
    const auto& properties = object(*at, "properties");
    at = properties.empty() ? find(*at, "additionalProperties") : properties.if_contains(*name);
  }
  return at;
}

void check_structural(const Json& schema, const std::string& path, std::vector<Cause>& causes) {
  const std::size_t before = causes.size();
  const std::string_view unreadable = unreadable_keyword(schema);
  if (unreadable.empty()) {
    check_invariants(schema, path, causes);
    if (causes.size() == before) check_defaults(schema, path, causes);
  }
  if (flag(schema, "nullable"))
    causes.push_back(forbidden(path + ".nullable", "nullable cannot be true at the root"));
  check_keywords(schema, path, causes);
  if (!unreadable.empty() && causes.size() == before)
    causes.push_back(invalid(path, "\"\"", fmt::format("OpenAPIV3Schema '{}' is not supported", unreadable)));
}

}  // namespace mk::api

#include <algorithm>
#include <set>

#include "mk/api/structural.h"
#include "mk/api/validation.h"
#include "mk/base/strings.h"
#include "structural/schema_walk.h"

namespace mk::api {
namespace {

constexpr std::string_view kListType = "x-kubernetes-list-type", kMapType = "x-kubernetes-map-type",
                           kMapKeys = "x-kubernetes-list-map-keys";

class KeywordChecker {
 public:
  // What the ancestors of a node rule out.
  struct Scope {
    bool root = false;
    bool in_identity = false;      // below apiVersion, kind or metadata of a resource
    std::string_view no_defaults;  // why defaults are forbidden; "" if they are not
  };

  explicit KeywordChecker(std::vector<Cause>& causes) : causes_(causes) {}

  void check(const Json& node, const std::string& path, const Scope& scope) {
    check_standard(node, path, scope);
    check_map_type(node, path);
    check_list_type(node, path);
    const auto& rules = list(node, "x-kubernetes-validations");
    for (std::size_t i = 0; i < rules.size(); ++i)
      check_rule(rules[i], node, fmt::format("{}.x-kubernetes-validations[{}]", path, i));

    const Scope inside{false, scope.in_identity, scope.no_defaults};
    for_each_clause(node, path,
                    [&](const Json& clause, const std::string& here) { check(clause, here, inside); });
    for_each_child_schema(node, path, [&](const Json& child, const std::string& here) {
      Scope below = inside;
      if (is_identity_field(node, child) && (scope.root || flag(node, "x-kubernetes-embedded-resource"))) {
        below.in_identity = true;
        if (scope.root) below.no_defaults = "in top-level apiVersion, kind and metadata";
      } else if (scope.in_identity && &child == member(node, "additionalProperties")) {
        below.no_defaults = "inside additionalProperties applying to object metadata";
      }
      check(child, here, below);
    });
  }

 private:
  static bool is_identity_field(const Json& node, const Json& child) {
    const auto& properties = object(node, "properties");
    return &child == properties.if_contains("apiVersion") || &child == properties.if_contains("kind") ||
           &child == properties.if_contains("metadata");
  }

  void forbid(const std::string& path, std::string_view key, std::string_view detail) {
    causes_.push_back(forbidden(fmt::format("{}.{}", path, key), detail));
  }

  void one_of(const Json& node, const std::string& path, std::string_view key,
              const std::vector<std::string>& supported) {
    const Json* value = find(node, key);
    if (value != nullptr && std::find(supported.begin(), supported.end(), str(node, key)) == supported.end())
      causes_.push_back(not_supported(fmt::format("{}.{}", path, key), to_json(*value), supported));
  }

  void check_standard(const Json& node, const std::string& path, const Scope& scope) {
    one_of(node, path, "type", {"array", "boolean", "integer", "number", "object", "string"});
    for (const std::string_view key :
         {"id", "additionalItems", "patternProperties", "definitions", "dependencies", "$ref"}) {
      if (find(node, key) != nullptr) forbid(path, key, fmt::format("{} is not supported", key));
    }
    if (find(node, "default") != nullptr && !scope.no_defaults.empty())
      forbid(path, "default", fmt::format("must not be set {}", scope.no_defaults));
    if (!list(node, "items").empty()) forbid(path, "items", "items must be a schema object and not an array");
    if (scope.in_identity && flag(node, "x-kubernetes-embedded-resource"))
      forbid(path, "x-kubernetes-embedded-resource", "must not be used inside of resource meta");
    if (flag(node, "uniqueItems"))
      forbid(path, "uniqueItems",
             "uniqueItems cannot be set to true since the runtime complexity becomes quadratic");
    const Json* additional = find(node, "additionalProperties");
    if (additional != nullptr && *additional != Json(true) && !object(node, "properties").empty())
      forbid(path, "additionalProperties", "additionalProperties and properties are mutual exclusive");
    if (!flag(node, "x-kubernetes-preserve-unknown-fields", true))
      causes_.push_back(
          invalid(path + ".x-kubernetes-preserve-unknown-fields", "false", "must be true or undefined"));
  }

  void check_map_type(const Json& node, const std::string& path) {
    one_of(node, path, kMapType, {"atomic", "granular"});
    if (find(node, kMapType) != nullptr && str(node, "type") != "object")
      causes_.push_back(required_or_invalid(path + ".type", str(node, "type"),
                                            fmt::format("must be object if {} is specified", kMapType)));
  }

  void check_list_type(const Json& node, const std::string& path) {
    const auto list_type = str(node, kListType);
    one_of(node, path, kListType, {"atomic", "set", "map"});
    if (find(node, kListType) != nullptr && str(node, "type") != "array") {
      causes_.push_back(required_or_invalid(path + ".type", str(node, "type"),
                                            fmt::format("must be array if {} is specified", kListType)));
    } else if (list_type == "set") {
      check_set_items(node, path + ".items");
    }
    if (!list(node, kMapKeys).empty() && list_type != "map")
      causes_.push_back(required_or_invalid(fmt::format("{}.{}", path, kListType), list_type,
                                            fmt::format("must be map if {} is non-empty", kMapKeys)));
    if (list_type == "map") check_map_keys(node, path);
    if ((list_type == "map" || list_type == "set") && flag(node, "items.nullable"))
      forbid(path, "items.nullable", fmt::format("cannot be nullable when {} is {}", kListType, list_type));
  }

  // Lists are atomic unless they say otherwise; objects are not.
  void check_set_items(const Json& node, const std::string& path) {
    const auto type = str(node, "items.type");
    if (type != "array" && type != "object") return;
    const auto key = type == "array" ? kListType : kMapType;
    const auto merging = str(*find(node, "items"), key, type == "array" ? "atomic" : "");
    if (merging != "atomic")
      causes_.push_back(invalid(fmt::format("{}.{}", path, key), to_json(text(merging)),
                                fmt::format("must be atomic as item of a list with {}=set", kListType)));
  }

  void check_map_keys(const Json& node, const std::string& path) {
    const auto keys = strings(node, kMapKeys);
    const auto keys_path = fmt::format("{}.{}", path, kMapKeys), shown = to_json(texts(keys));
    const auto because = fmt::format("if parent array's {} is map", kListType);
    if (keys.empty())
      causes_.push_back(required(keys_path, fmt::format("must not be empty if {} is map", kListType)));
    if (find(node, "items") == nullptr)
      return causes_.push_back(
          required(path + ".items", fmt::format("must have a schema if {} is map", kListType)));
    if (const auto type = str(node, "items.type"); type != "object")
      return causes_.push_back(
          invalid(path + ".items.type", to_json(text(type)), "must be object " + because));
    if (std::set(keys.begin(), keys.end()).size() != keys.size())
      causes_.push_back(invalid(keys_path, shown, "must not contain duplicate entries"));
    const auto needed = strings(node, "items.required");
    for (const auto& key : keys) {
      const Json* property = object(node, "items.properties").if_contains(key);
      if (property == nullptr) {
        causes_.push_back(invalid(keys_path, shown, "entries must all be names of item properties"));
        continue;
      }
      const auto here = fmt::format("{}.items.properties[{}]", path, key);
      const auto is_key = fmt::format("this property is in {}, so it ", kMapKeys);
      if (const auto type = str(*property, "type"); type == "array" || type == "object")
        causes_.push_back(invalid(here + ".type", to_json(text(type)), "must be a scalar type " + because));
      if (std::find(needed.begin(), needed.end(), key) == needed.end() &&
          find(*property, "default") == nullptr)
        causes_.push_back(
            required(here + ".default", is_key + "must have a default or be a required property"));
      if (flag(*property, "nullable")) forbid(here, "nullable", is_key + "cannot be nullable");
    }
  }

  // The fields of a rule. Its expressions are compiled later, against the whole schema.
  void check_rule(const Json& rule, const Json& node, const std::string& path) {
    const auto has_breaks = [](std::string_view value) {
      return value.find_first_of("\r\n") != std::string_view::npos;
    };
    const auto is_blank = [](std::string_view value) { return !value.empty() && trim(value).empty(); };
    const auto expression = trim(str(rule, "rule")), message = str(rule, "message");
    if (expression.empty()) {
      causes_.push_back(required(path + ".rule", "rule is not specified"));
    } else if (is_blank(message) || has_breaks(trim(message))) {
      causes_.push_back(
          invalid(path + ".message", to_json(text(message)),
                  is_blank(message) ? "must be non-empty if specified" : "must not contain line breaks"));
    } else if (has_breaks(expression) && message.empty()) {
      causes_.push_back(
          required(path + ".message", "message must be specified if rule contains line breaks"));
    }
    if (is_blank(str(rule, "messageExpression")))
      causes_.push_back(
          required(path + ".messageExpression", "messageExpression must be non-empty if specified"));
    one_of(rule, path, "reason",
           {"FieldValueDuplicate", "FieldValueForbidden", "FieldValueInvalid", "FieldValueRequired"});
    const auto field = str(rule, "fieldPath");
    if (has_breaks(field) || schema_of_field(node, field, FieldPathSyntax::kDotsAndBrackets) == nullptr)
      causes_.push_back(invalid(path + ".fieldPath", to_json(text(field)), "must be a valid path"));
  }

  std::vector<Cause>& causes_;
};

}  // namespace

void check_keywords(const Json& schema, const std::string& path, std::vector<Cause>& causes) {
  KeywordChecker(causes).check(schema, path, {true, false, ""});
}

}  // namespace mk::api

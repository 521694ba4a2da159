#include <algorithm>

#include "mk/api/validation.h"
#include "structural/pattern.h"
#include "structural/schema_walk.h"

namespace mk::api {
namespace {

constexpr std::string_view kEmbedded = "x-kubernetes-embedded-resource",
                           kIntOrString = "x-kubernetes-int-or-string",
                           kPreserves = "x-kubernetes-preserve-unknown-fields";

// Keywords that describe the shape of a value, which a clause may not use.
constexpr std::string_view kShapeKeywords[] = {"additionalProperties",
                                               "default",
                                               "description",
                                               "nullable",
                                               "title",
                                               "type",
                                               kEmbedded,
                                               kIntOrString,
                                               kPreserves,
                                               "x-kubernetes-list-map-keys",
                                               "x-kubernetes-list-type",
                                               "x-kubernetes-map-type",
                                               "x-kubernetes-validations"};

// The one way in which clauses may name types.
bool lists_integer_or_string(const Json& node) {
  static const JsonArray kTwoTypes{JsonObject{{"type", "integer"}}, JsonObject{{"type", "string"}}};
  return list(node, "anyOf") == kTwoTypes;
}

class InvariantChecker {
 public:
  enum class Level { kRoot, kField, kItem };

  explicit InvariantChecker(std::vector<Cause>& causes) : causes_(causes) {}

  void check(const Json& node, const std::string& path, Level level) {
    check_type(node, path, level);
    check_combinations(node, path, level);
    if (level == Level::kRoot || flag(node, kEmbedded)) check_identity_fields(node, path, level);
    check_pattern(node, path);
    for_each_clause(node, path, [&](const Json& clause, const std::string& here) {
      if (lists_integer_or_string(node) && is_any_of_clause(node, clause)) return;
      const bool first_of_all = &clause == list(node, "allOf").data();
      check_clause(clause, here, first_of_all && lists_integer_or_string(clause));
    });
    for_each_child_schema(node, path, [&](const Json& child, const std::string& here) {
      check(child, here, &child == member(node, "items") ? Level::kItem : Level::kField);
    });
  }

  // Every field that a clause restricts must be declared outside of it. Kubernetes asks this of the root
  // only.
  void check_declared(const Json& clause, const std::string& clause_path, const Json* shape,
                      const std::string& shape_path) {
    if (shape == nullptr) {
      causes_.push_back(required(shape_path, "because it is defined in " + clause_path));
      return;
    }
    for_each_clause(clause, clause_path, [&](const Json& inner, const std::string& here) {
      check_declared(inner, here, shape, shape_path);
    });
    if (&clause == shape) return;
    if (const Json* items = find(clause, "items"))
      check_declared(*items, clause_path + ".items", find(*shape, "items"), shape_path + ".items");
    for (const auto& property : object(clause, "properties")) {
      const auto step = fmt::format(".properties[{}]", std::string_view(property.key()));
      check_declared(property.value(), clause_path + step,
                     object(*shape, "properties").if_contains(property.key()), shape_path + step);
    }
  }

 private:
  static bool is_any_of_clause(const Json& node, const Json& clause) {
    const auto& clauses = list(node, "anyOf");
    return std::any_of(clauses.begin(), clauses.end(), [&](const Json& each) { return &each == &clause; });
  }

  void check_type(const Json& node, const std::string& path, Level level) {
    const auto type = str(node, "type");
    const auto here = path + ".type";
    if (flag(node, kEmbedded) && type != "object") {
      causes_.push_back(
          required_or_invalid(here, type, fmt::format("must be object if {} is true", kEmbedded)));
    } else if (type.empty() && !flag(node, kIntOrString) && !flag(node, kPreserves)) {
      causes_.push_back(required(here, level == Level::kRoot ? "must not be empty at the root"
                                       : level == Level::kItem
                                           ? "must not be empty for specified array items"
                                           : "must not be empty for specified object fields"));
    }
    if (level == Level::kRoot && !type.empty() && type != "object")
      causes_.push_back(invalid(here, to_json(text(type)), "must be object at the root"));
    if (type == "array" && !(find(node, "items") && find(node, "items")->is_object()))
      causes_.push_back(required(path + ".items", "must be specified"));
  }

  void check_combinations(const Json& node, const std::string& path, Level level) {
    if (find(node, "additionalProperties") != nullptr) {
      const auto here = path + ".additionalProperties";
      if (level == Level::kRoot) causes_.push_back(forbidden(here, "must not be used at the root"));
      if (flag(node, kEmbedded))
        causes_.push_back(forbidden(here, fmt::format("must not be used if {} is set", kEmbedded)));
    }
    for (const auto other : {kPreserves, kEmbedded}) {
      if (flag(node, kIntOrString) && flag(node, other))
        causes_.push_back(invalid(fmt::format("{}.{}", path, other), "true",
                                  fmt::format("must be false if {} is true", kIntOrString)));
    }
    if (flag(node, kEmbedded) && !flag(node, kPreserves) && object(node, "properties").empty())
      causes_.push_back(
          required(path + ".properties",
                   fmt::format("must not be empty if {} is true without {}", kEmbedded, kPreserves)));
  }

  void check_identity_fields(const Json& node, const std::string& path, Level level) {
    const auto& properties = object(node, "properties");
    for (const std::string_view name : {"kind", "apiVersion", "metadata"}) {
      const Json* field = properties.if_contains(name);
      const std::string_view wanted = name == "metadata" ? "object" : "string";
      if (field != nullptr && str(*field, "type") != wanted)
        causes_.push_back(invalid(fmt::format("{}.properties[{}].type", path, name),
                                  to_json(text(str(*field, "type"))), fmt::format("must be {}", wanted)));
    }
    const Json* metadata = properties.if_contains("metadata");
    if (level != Level::kRoot || metadata == nullptr || !metadata->is_object()) return;
    const auto only = [](const JsonObject& fields, std::initializer_list<std::string_view> names) {
      return std::all_of(fields.begin(), fields.end(), [&](const auto& field) {
        return std::find(names.begin(), names.end(), std::string_view(field.key())) != names.end();
      });
    };
    if (!only(metadata->get_object(), {"type", "default", "properties"}) ||
        !only(object(*metadata, "properties"), {"name", "generateName"}))
      causes_.push_back(forbidden(path + ".properties[metadata]",
                                  "must not specify anything other than name and generateName, but metadata "
                                  "is implicitly specified"));
  }

  void check_pattern(const Json& node, const std::string& path) {
    const auto pattern = str(node, "pattern");
    if (pattern.empty()) return;
    if (const auto compiled = Pattern::compile(pattern); !compiled.ok())
      causes_.push_back(
          invalid(path + ".pattern", to_json(text(pattern)),
                  "must be a valid regular expression, but isn't: " + compiled.error().message()));
  }

  void check_clause(const Json& clause, const std::string& path, bool lists_types) {
    for (const auto key : kShapeKeywords) {
      const Json* value = find(clause, key);
      if (value != nullptr && (key == "default" || *value != Json(false)))
        causes_.push_back(forbidden(fmt::format("{}.{}", path, key), "must be empty to be structural"));
    }
    if (object(clause, "properties").contains("metadata"))
      causes_.push_back(
          forbidden(path + ".properties[metadata]", "must not be specified in a nested context"));
    check_pattern(clause, path);
    for_each_clause(clause, path, [&](const Json& inner, const std::string& here) {
      if (!lists_types || !is_any_of_clause(clause, inner)) check_clause(inner, here, false);
    });
    for_each_child_schema(clause, path, [&](const Json& child, const std::string& here) {
      if (&child != member(clause, "additionalProperties")) check_clause(child, here, false);
    });
  }

  std::vector<Cause>& causes_;
};

}  // namespace

void check_invariants(const Json& schema, const std::string& path, std::vector<Cause>& causes) {
  InvariantChecker checker(causes);
  checker.check(schema, path, InvariantChecker::Level::kRoot);
  checker.check_declared(schema, path, &schema, path);
}

}  // namespace mk::api

#include "strategies/cel_rules.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "mk/api/validation.h"
#include "mk/cel/cost.h"
#include "mk/cel/env.h"
#include "mk/cel/schema_types.h"

// x-kubernetes-validations: rules in CEL on any level of a schema (KEP-2876), compiled once.
namespace mk::apiserver {

using api::Json;

namespace {

constexpr std::size_t kOldSelf = 1;        // the second variable
constexpr std::size_t kCostliestTold = 5;  // rules, when all together are too much

struct Rule {
  std::string text, message, field_path, reason;
  std::optional<cel::Program> program, message_program;
  bool transition = false;    // speaks of oldSelf
  bool optional_old = false;  // ... which may be none
};

// One level of a schema that has rules, or has levels below that have.
struct Level {
  const cel::SchemaNode* node = nullptr;
  std::string type;
  std::vector<Rule> rules;
  std::map<std::string, std::unique_ptr<Level>, std::less<>> properties;
  std::unique_ptr<Level> items, values;
  std::vector<std::string> map_keys;

  bool empty() const { return rules.empty() && properties.empty() && !items && !values; }
};

// Compiles a schema's rules; what does not compile is told by its field path.
class Compiler {
 public:
  Compiler(const cel::SchemaTypes& types, std::vector<Cause>& causes) : types_(types), causes_(causes) {}

  std::unique_ptr<Level> level(const Json& schema, const std::string& path) {
    auto out = std::make_unique<Level>();
    out->node = types_.at(place_);
    if (out->node == nullptr) return nullptr;
    out->type = api::str(schema, "type");
    for (const auto& key : api::list(schema, "x-kubernetes-list-map-keys")) {
      if (const auto* text = key.if_string()) out->map_keys.emplace_back(*text);
    }
    const std::optional<std::uint64_t> around = times_;
    const std::string unrelated = unrelated_;
    const auto& rules = api::list(schema, "x-kubernetes-validations");
    for (std::size_t i = 0; i < rules.size(); ++i)
      add_rule(*out, rules[i], fmt::format("{}.x-kubernetes-validations[{}]", path, i));
    if (api::str(schema, "x-kubernetes-map-type") == "atomic") lose_old(path);
    for (const auto& property : api::object(schema, "properties")) {
      const std::string name(property.key());
      if (auto below = child(name, property.value(), fmt::format("{}.properties[{}]", path, name)))
        out->properties.emplace(name, std::move(below));
    }
    repeat_below(schema, *out->node);
    if (api::find(schema, "items") && api::str(schema, "x-kubernetes-list-type") != "map") lose_old(path);
    if (const Json* items = api::find(schema, "items")) out->items = child("[]", *items, path + ".items");
    if (const Json* values = api::find(schema, "additionalProperties"))
      out->values = child("{}", *values, path + ".additionalProperties");
    times_ = around;
    unrelated_ = unrelated;
    return out->empty() ? nullptr : std::move(out);
  }

  // Once all levels are compiled.
  void check_total(const std::string& path) {
    constexpr std::uint64_t kMost = cel::limits::kStaticCrdCost;
    std::uint64_t total = 0;
    for (const auto& [cost, where] : costs_) total = cost > UINT64_MAX - total ? UINT64_MAX : total + cost;
    if (total <= kMost) return;
    std::stable_sort(costs_.begin(), costs_.end(),
                     [](const auto& a, const auto& b) { return a.first > b.first; });
    costs_.resize(std::min(costs_.size(), kCostliestTold));
    for (const auto& [cost, where] : costs_)
      causes_.push_back(api::forbidden(
          where,
          "contributed to estimated rule cost total exceeding cost limit for entire OpenAPIv3 schema"));
    refuse_cost(total, kMost, path,
                "x-kubernetes-validations estimated rule cost total for entire OpenAPIv3 schema");
  }

 private:
  // Below this nobody can say which old value a new one was.
  void lose_old(const std::string& path) {
    if (unrelated_.empty()) unrelated_ = path;
  }

  // What is below a list or map is evaluated for each element.
  void repeat_below(const Json& schema, const cel::SchemaNode& node) {
    const bool list = node.type->kind == cel::Type::Kind::kList;
    if (!list && node.type->kind != cel::Type::Kind::kMap) return;
    const bool bounded = api::find(schema, list ? "maxItems" : "maxProperties") != nullptr;
    std::uint64_t times = 0;
    if (!bounded || !times_) {
      times_.reset();
    } else if (__builtin_mul_overflow(*times_, node.size_max, &times)) {
      times_ = UINT64_MAX;
    } else {
      times_ = times;
    }
  }

  std::unique_ptr<Level> child(const std::string& element, const Json& schema, const std::string& path) {
    if (!schema.is_object()) return nullptr;
    place_.push_back(element);
    auto out = level(schema, path);
    place_.pop_back();
    return out;
  }

  void add_rule(Level& level, const Json& source, const std::string& path) {
    Rule rule;
    rule.text = api::str(source, "rule");
    rule.message = api::str(source, "message");
    rule.field_path = api::str(source, "fieldPath");
    rule.reason = api::str(source, "reason", "FieldValueInvalid");
    rule.optional_old = api::flag(source, "optionalOldSelf");
    if (rule.text.find_first_not_of(" \t\r\n") == std::string::npos) {
      causes_.push_back(api::required(path + ".rule", "rule is not specified"));
      return;
    }
    const auto type = level.node->type;
    const cel::Env env({cel::Variable("self", type),
                        cel::Variable("oldSelf", rule.optional_old ? cel::types::optional(type) : type)},
                       &types_);
    rule.program = compile(env, rule.text, cel::types::boolean(), path + ".rule", source);
    const auto message_expression = api::str(source, "messageExpression");
    if (!message_expression.empty())
      rule.message_program =
          compile(env, message_expression, cel::types::string(), path + ".messageExpression", source);
    if (!rule.program) return;
    check_cost(*rule.program, level, path + ".rule", "estimated rule cost");
    if (rule.message_program)
      check_cost(*rule.message_program, level, path + ".messageExpression",
                 "estimated messageExpression cost");
    rule.transition = rule.program->uses(kOldSelf);
    check_old(rule, source, path);
    level.rules.push_back(std::move(rule));
  }

  void check_old(const Rule& rule, const Json& source, const std::string& path) {
    if (rule.transition && !unrelated_.empty()) {
      causes_.push_back(api::invalid(
          path + ".rule", api::to_json(api::text(rule.text)),
          "oldSelf cannot be used on the uncorrelatable portion of the schema within " + unrelated_));
    }
    const Json* optional = api::find(source, "optionalOldSelf");
    if (!rule.transition && optional != nullptr)
      causes_.push_back(api::invalid(path + ".optionalOldSelf", api::to_json(*optional),
                                     "may not be set if oldSelf is not used in rule"));
  }

  // A rule with the names that Kubernetes has for its fields inside.
  static std::string shown(const Json& rule) {
    const auto text = [&](std::string_view field) { return api::text(api::str(rule, field)); };
    const auto or_null = [&](std::string_view field) {
      const Json* value = api::find(rule, field);
      return value ? *value : Json();
    };
    api::JsonObject out;
    out["Rule"] = text("rule");
    out["Message"] = text("message");
    out["MessageExpression"] = text("messageExpression");
    out["Reason"] = or_null("reason");
    out["FieldPath"] = text("fieldPath");
    out["OptionalOldSelf"] = or_null("optionalOldSelf");
    return api::to_json(out);
  }

  std::optional<cel::Program> compile(const cel::Env& env, std::string_view text, const cel::TypePtr& wanted,
                                      const std::string& path, const Json& source) {
    auto compiled = env.compile(text);
    std::string wrong;
    if (!compiled.ok()) {
      wrong = "compilation failed: " + compiled.error().message();
    } else if (!cel::equal(*compiled->type(), *wanted) && compiled->type()->kind != cel::Type::Kind::kDyn) {
      wrong = wanted->kind == cel::Type::Kind::kBool ? "cel expression must evaluate to a bool"
                                                     : "messageExpression must evaluate to a string";
    }
    if (wrong.empty()) {
      // The program is kept, so that a stored rule with this mistake goes on refusing objects.
      if (const auto literal = compiled->invalid_literal(); !literal.empty())
        causes_.push_back(api::invalid(path, shown(source), "compilation failed: " + literal));
      return std::move(compiled).value();
    }
    causes_.push_back(api::invalid(path, shown(source), wrong));
    return std::nullopt;
  }

  // Of one evaluation for each value of the level that an object may have. Below a list or map without a
  // stated bound these are as many as fit into a request.
  void check_cost(const cel::Program& program, const Level& level, const std::string& path,
                  std::string_view what) {
    const std::uint64_t times = times_.value_or(cel::limits::kRequestBytes / (level.node->bytes_min + 1));
    const std::uint64_t once = cel::estimate_cost(program, {level.node, level.node}).max;
    std::uint64_t cost = 0;
    if (__builtin_mul_overflow(once, times, &cost)) cost = UINT64_MAX;
    costs_.emplace_back(cost, path);
    if (cost > cel::limits::kStaticCost) refuse_cost(cost, cel::limits::kStaticCost, path, what);
  }

  void refuse_cost(std::uint64_t cost, std::uint64_t most, const std::string& path, std::string_view what) {
    const double factor = static_cast<double>(cost) / static_cast<double>(most);
    const std::string by = factor > 100   ? "more than 100x"
                           : factor < 1.5 ? fmt::format("{:f}x", factor)  // never "1.0x"
                                          : fmt::format("{:.1f}x", factor);
    causes_.push_back(api::forbidden(
        path, fmt::format("{} exceeds budget by factor of {} (try simplifying the rule, or adding maxItems, "
                          "maxProperties, and maxLength where arrays, maps, and strings are declared)",
                          what, by)));
  }

  const cel::SchemaTypes& types_;
  std::vector<Cause>& causes_;
  std::vector<std::string> place_;
  std::string unrelated_;  // the first level around without a relation to its old value; "" for none
  std::optional<std::uint64_t> times_ =
      1;  // how many values of a level an object may have; unknown: no bound stated
  std::vector<std::pair<std::uint64_t, std::string>> costs_;  // with their places
};

class CelRules final : public ObjectRules {
 public:
  CelRules(const Json& schema, const std::string& path, std::vector<Cause>& causes)
      : types_(schema, "object") {
    Compiler compiler(types_, causes);
    root_ = compiler.level(schema, path);
    compiler.check_total(path);
    cel::Budget budget;
    if (root_) (void)check_defaults(*root_, schema, path, budget, causes);
  }

  bool empty() const { return root_ == nullptr; }

  void check(const Json& object, const Json* old, cel::Budget& budget,
             std::vector<Cause>& causes) const override {
    check_level(*root_, object, old, "", budget, causes);
  }

 private:
  // A default must pass the rules of its own level and those below. All defaults share one budget, and the
  // result is false once it is used up.
  static bool check_defaults(const Level& level, const Json& schema, const std::string& path,
                             cel::Budget& budget, std::vector<Cause>& causes) {
    const Json* value = api::find(schema, "default");
    if (value != nullptr && !check_level(level, *value, nullptr, path + ".default", budget, causes))
      return false;
    for (const auto& [name, below] : level.properties) {
      if (!check_defaults(*below, api::object(schema, "properties").at(name),
                          fmt::format("{}.properties[{}]", path, name), budget, causes))
        return false;
    }
    return !level.items ||
           check_defaults(*level.items, *api::find(schema, "items"), path + ".items", budget, causes);
  }

  // False once the budget is used up: nothing more is looked at.
  static bool check_level(const Level& level, const Json& value, const Json* old, const std::string& path,
                          cel::Budget& budget, std::vector<Cause>& causes) {
    if (value.is_null()) return true;
    const bool same = old != nullptr && *old == value;
    for (const auto& rule : level.rules) {
      if (rule.transition && old == nullptr && !rule.optional_old) continue;
      if (same && !rule.transition) continue;  // what an update leaves as it is
      if (!check_rule(level, rule, value, old, path, budget, causes)) return false;
    }
    if (const auto* fields = value.if_object()) {
      for (const auto& field : *fields) {
        const std::string name(field.key());
        const auto known = level.properties.find(name);
        const bool property = known != level.properties.end();
        const Level* below = property ? known->second.get() : level.values.get();
        if (below == nullptr) continue;
        const Json* before = old ? api::member(*old, name) : nullptr;
        const std::string here = !property      ? fmt::format("{}[{}]", path, name)
                                 : path.empty() ? name
                                                : path + "." + name;
        if (!check_level(*below, field.value(), before, here, budget, causes)) return false;
      }
    }
    const auto* elements = value.if_array();
    if (elements == nullptr || !level.items) return true;
    const auto old_elements = by_key(level, old);
    for (std::size_t i = 0; i < elements->size(); ++i) {
      const auto found =
          old_elements.empty() ? old_elements.end() : old_elements.find(key_of(level, (*elements)[i]));
      const Json* before = found == old_elements.end() ? nullptr : found->second;
      if (!check_level(*level.items, (*elements)[i], before, fmt::format("{}[{}]", path, i), budget, causes))
        return false;
    }
    return true;
  }

  static std::string key_of(const Level& level, const Json& element) {
    std::string out;
    for (const auto& key : level.map_keys) {
      if (const Json* value = api::member(element, key)) out += api::to_json(*value);
      out += ',';
    }
    return out;
  }

  // The elements of a list of type map. Those of other lists have no relation to their old values.
  static std::map<std::string, const Json*> by_key(const Level& level, const Json* list) {
    std::map<std::string, const Json*> out;
    if (list == nullptr || !list->is_array() || level.map_keys.empty()) return out;
    for (const auto& element : list->get_array()) out.emplace(key_of(level, element), &element);
    return out;
  }

  static bool check_rule(const Level& level, const Rule& rule, const Json& value, const Json* old,
                         const std::string& path, cel::Budget& budget, std::vector<Cause>& causes) {
    const auto before = [&] {
      if (old == nullptr) return rule.optional_old ? cel::Value::none() : cel::Value::null();
      auto was = cel::Value::json(*old, level.node);
      return rule.optional_old ? cel::Value::optional(std::move(was)) : was;
    };
    const cel::ValueBindings bindings({cel::Value::json(value, level.node), before()});
    const auto result = rule.program->evaluate(bindings, budget);
    if (result.ok() && result->is_true()) return true;
    if (result.ok()) {
      causes.push_back(failed(rule, value, bindings, path, budget));
      return true;
    }
    const std::string& why = result.error().message();
    const std::string& shown = rule.message.empty() ? rule.text : rule.message;
    const std::string type = fmt::format("\"{}\"", level.type);
    if (budget.exceeded) {
      causes.push_back(api::invalid(
          path, type,
          fmt::format(
              "'{}': no further validation rules will be run due to call cost exceeds limit for rule: {}",
              why, shown)));
      return false;
    }
    const bool overload = why.starts_with("no such overload");
    causes.push_back(api::invalid(
        path, type,
        overload ? fmt::format("'{}': call arguments did not match a supported operator, function or macro "
                               "signature for rule: {}",
                               why, shown)
                 : fmt::format("'{}' evaluating rule: {}", why, shown)));
    return true;
  }

  static Cause failed(const Rule& rule, const Json& value, const cel::Bindings& bindings,
                      const std::string& path, cel::Budget& budget) {
    std::string message = rule.message;
    if (rule.message_program) {
      const auto made = rule.message_program->evaluate(bindings, budget);
      if (made.ok() && made->is(cel::Value::Kind::kString) && !made->as_string().empty())
        message = made->as_string();
    }
    if (message.empty()) message = "failed rule: " + rule.text;
    const std::string field =
        path.empty() && rule.field_path.starts_with('.') ? rule.field_path.substr(1) : path + rule.field_path;
    if (rule.reason == "FieldValueRequired") return api::required(field, message);
    if (rule.reason == "FieldValueForbidden") return api::forbidden(field, message);
    const bool duplicate = rule.reason == "FieldValueDuplicate";
    // Values with parts are left out: they may be long.
    if (value.is_object() || value.is_array())
      return duplicate ? Cause(field, "FieldValueDuplicate", "Duplicate value")
                       : Cause(field, "FieldValueInvalid", "Invalid value: " + message);
    return duplicate ? api::duplicate(field, api::to_json(value))
                     : api::invalid(field, api::to_json(value), message);
  }

  cel::SchemaTypes types_;
  std::unique_ptr<Level> root_;
};

// Most schemas have no rules at all, and types need not be made for them.
bool has_rules(const Json& schema) {
  if (!schema.is_object()) return false;
  if (!api::list(schema, "x-kubernetes-validations").empty()) return true;
  for (const auto& property : api::object(schema, "properties")) {
    if (has_rules(property.value())) return true;
  }
  for (const std::string_view below : {"items", "additionalProperties"}) {
    if (const Json* child = api::find(schema, below); child && has_rules(*child)) return true;
  }
  return false;
}

}  // namespace

std::unique_ptr<const ObjectRules> make_object_rules(const Json& open_api_v3, const std::string& path,
                                                     std::vector<Cause>& causes) {
  if (!has_rules(open_api_v3)) return nullptr;
  auto rules = std::make_unique<CelRules>(open_api_v3, path, causes);
  return rules->empty() ? nullptr : std::move(rules);
}

}  // namespace mk::apiserver

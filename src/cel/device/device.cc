#include "mk/cel/device.h"

#include <fmt/format.h>

#include <map>

#include "library/opaque.h"
#include "mk/api/quantity.h"

namespace mk::cel {
namespace {

// What an expression sees of a device; attributes and capacities stand below the domain of their names.
class DeviceTypes final : public TypeProvider {
 public:
  static constexpr std::string_view kDevice = "kubernetes.DRADevice";

  bool has_type(std::string_view type_name) const override { return type_name == kDevice; }
  TypePtr field(std::string_view type_name, std::string_view field_name) const override {
    using namespace types;
    if (type_name != kDevice) return nullptr;
    if (field_name == "driver") return string();
    if (field_name == "attributes") return map(string(), map(string(), dyn()));
    if (field_name == "capacity") return map(string(), map(string(), opaque("kubernetes.Quantity")));
    if (field_name == "allowMultipleAllocations") return boolean();
    return nullptr;
  }
};

using Entries = std::vector<std::pair<Value, Value>>;

// Names by domain. One that is not there has no names, so that expressions need not ask for it first.
class Domains final : public Map {
 public:
  void add(std::string_view name, std::string_view driver, Value value) {
    const auto slash = name.find('/');
    const bool has_domain = slash != std::string_view::npos;
    entries_[std::string(has_domain ? name.substr(0, slash) : driver)].emplace_back(
        Value::string(std::string(has_domain ? name.substr(slash + 1) : name)), std::move(value));
  }

  std::size_t size() const override { return entries_.size(); }
  Value find(const Value& key) const override {
    const auto found = key.is(Value::Kind::kString) ? entries_.find(key.as_string()) : entries_.end();
    return Value::map(found == entries_.end() ? Entries() : found->second);
  }
  Value contains(const Value& key) const override {
    return Value::of(key.is(Value::Kind::kString) && entries_.contains(key.as_string()));
  }
  void for_each(const std::function<bool(const Value& key)>& visit) const override {
    for (const auto& [domain, names] : entries_)
      if (!visit(Value::string(domain))) return;
  }

 private:
  std::map<std::string, Entries, std::less<>> entries_;
};

Value attribute_value(const api::Json& attribute) {
  if (const auto* value = api::member(attribute, "int")) return Value::json(*value);
  if (const auto* value = api::member(attribute, "bool")) return Value::json(*value);
  if (const auto* value = api::member(attribute, "string")) return Value::json(*value);
  if (api::member(attribute, "version") != nullptr) return semver_value(api::str(attribute, "version"));
  return Value::error("unsupported attribute value");
}

Value capacity_value(const api::Json& capacity) {
  const auto* value = api::member(capacity, "value");
  const auto text = value == nullptr     ? std::string("0")
                    : value->is_string() ? std::string(value->get_string())
                                         : api::to_json(*value);
  const auto quantity = api::Quantity::parse(text);
  return quantity.ok() ? quantity_value(*quantity) : Value::error(quantity.error().message());
}

Value domains(const api::Json& device, std::string_view field, std::string_view driver,
              Value (*convert)(const api::Json&)) {
  auto out = std::make_shared<Domains>();
  for (const auto& entry : api::object(device, field))
    out->add(std::string_view(entry.key().data(), entry.key().size()), driver, convert(entry.value()));
  return Value::map(std::shared_ptr<const Map>(std::move(out)));
}

}  // namespace

Result<Program> compile_device_selector(std::string_view expression) {
  static const DeviceTypes kTypes;
  static const Env kEnv({Variable("device", types::object(std::string(DeviceTypes::kDevice)))}, &kTypes);
  auto program = kEnv.compile(expression);
  if (!program.ok()) return Error(Reason::kInvalid, "compilation failed: " + program.error().message());
  const auto kind = program->type()->kind;
  if (kind != Type::Kind::kBool && kind != Type::Kind::kDyn)
    return Error(Reason::kInvalid, "must evaluate to bool");
  return program;
}

bool is_device_version(std::string_view text) {
  return !semver_value(text).is_error();
}

Result<bool> selects_device(const Program& selector, std::string_view driver, const api::Json& device) {
  Entries fields;
  fields.emplace_back(Value::string("driver"), Value::string(std::string(driver)));
  fields.emplace_back(Value::string("attributes"), domains(device, "attributes", driver, attribute_value));
  fields.emplace_back(Value::string("capacity"), domains(device, "capacity", driver, capacity_value));
  fields.emplace_back(Value::string("allowMultipleAllocations"),
                      Value::of(api::flag(device, "allowMultipleAllocations")));
  Budget budget(limits::kCallCost);
  MK_ASSIGN(const Value value, selector.evaluate(ValueBindings({Value::map(std::move(fields))}), budget));
  if (!value.is(Value::Kind::kBool))
    return Error(Reason::kInvalid, fmt::format("CEL result of type {} could not be converted to bool",
                                               value.runtime_type()->str()));
  return value.as_bool();
}

}  // namespace mk::cel

#include "admissionpolicy/policy_types.h"

#include <algorithm>
#include <map>
#include <set>

#include "mk/api/resource.h"

namespace mk::controller {

using api::Json;

namespace {

constexpr std::size_t kKindsMax = 10;

// The version of a definition, if it serves it.
const Json* served_version(const Json& definition, std::string_view version) {
  for (const auto& each : api::list(definition, "spec.versions")) {
    if (api::str(each, "name") == version && api::flag(each, "served")) return &each;
  }
  return nullptr;
}

std::map<api::Gvr, api::Gvk> served_kinds(const std::vector<api::Object>& definitions) {
  std::map<api::Gvr, api::Gvk> out;
  for (const auto& builtin : api::builtin_resources()) out.emplace(builtin.gvr, builtin.gvk());
  for (const auto& definition : definitions) {
    const Json& json = definition.json();
    const std::string group(api::str(json, "spec.group")), plural(api::str(json, "spec.names.plural")),
        kind(api::str(json, "spec.names.kind"));
    for (const auto& each : api::list(json, "spec.versions")) {
      const std::string version(api::str(each, "name"));
      if (api::flag(each, "served"))
        out.emplace(api::Gvr{group, version, plural}, api::Gvk{group, version, kind});
    }
  }
  return out;
}

// The texts of a list; none when a wildcard is among them.
std::set<std::string> named(const Json& rule, std::string_view field) {
  std::set<std::string> out;
  for (const auto& each : api::list(rule, field)) {
    if (!each.is_string()) continue;
    std::string text(each.get_string());
    if (text.find('*') != std::string::npos) return {};
    out.insert(std::move(text));
  }
  return out;
}

}  // namespace

// The served kinds are compared with each rule, because a rule's own lists can make billions of combinations.
std::vector<api::Gvk> kinds_of_rules(const Json& spec, const std::vector<api::Object>& definitions) {
  const auto served = served_kinds(definitions);
  std::vector<api::Gvk> out;
  for (const auto& rule : api::list(spec, "matchConstraints.resourceRules")) {
    const auto groups = named(rule, "apiGroups"), versions = named(rule, "apiVersions"),
               resources = named(rule, "resources");
    for (const auto& [gvr, kind] : served) {
      if (!groups.contains(gvr.group) || !versions.contains(gvr.version) || !resources.contains(gvr.resource))
        continue;
      if (std::find(out.begin(), out.end(), kind) == out.end()) out.push_back(kind);
      if (out.size() == kKindsMax) return out;
    }
  }
  return out;
}

PolicyTypes::PolicyTypes(const Json& spec, const api::Gvk& kind, const std::vector<api::Object>& definitions)
    : builtin_(api::builtin_schema()), object_(type_of(kind, definitions)) {
  if (const Json* params = api::find(spec, "paramKind"))
    params_ =
        type_of(api::parse_gvk(api::str(*params, "apiVersion"), api::str(*params, "kind")), definitions);
}

cel::TypePtr PolicyTypes::type_of(const api::Gvk& gvk, const std::vector<api::Object>& definitions) {
  for (const auto& definition : definitions) {
    const Json& json = definition.json();
    if (api::str(json, "spec.group") != gvk.group || api::str(json, "spec.names.kind") != gvk.kind) continue;
    const Json* version = served_version(json, gvk.version);
    const Json* schema = version != nullptr ? api::find(*version, "schema.openAPIV3Schema") : nullptr;
    if (schema == nullptr) continue;
    custom_.push_back(std::make_unique<cel::SchemaTypes>(*schema, gvk.api_version() + "." + gvk.kind));
    return custom_.back()->root().type;
  }
  return builtin_.of(gvk);
}

const cel::TypeProvider& PolicyTypes::of(std::string_view type_name) const {
  for (const auto& each : custom_) {
    if (each->has_type(type_name)) return *each;
  }
  return builtin_;
}

bool PolicyTypes::has_type(std::string_view type_name) const {
  return of(type_name).has_type(type_name);
}

cel::TypePtr PolicyTypes::field(std::string_view type_name, std::string_view field_name) const {
  return of(type_name).field(type_name, field_name);
}

std::string PolicyTypes::property(std::string_view type_name, std::string_view field_name) const {
  return of(type_name).property(type_name, field_name);
}

}  // namespace mk::controller

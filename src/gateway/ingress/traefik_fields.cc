#include "ingress/traefik_fields.h"

#include <algorithm>

#include "mk/base/strings.h"

namespace mk::gateway {
namespace {

// Wrong indentation makes a Middleware a field of the one before it. These are in lower case.
constexpr std::string_view kProtections[] = {"basicauth",   "chain",       "clientauth",  "digestauth",
                                             "forwardauth", "ipallowlist", "ipwhitelist", "middlewares",
                                             "plugin",      "sourcerange"};

// Objects that several Middlewares have, by the name of their field.
constexpr FieldList kNestedParts[] = {
    {"ipStrategy", "n:depth l:excludedIPs n:ipv6Subnet", true},
    {"sourceCriterion", "o:ipStrategy s:requestHeaderName b:requestHost", true},
    {"tls", "s:caSecret s:certSecret b:insecureSkipVerify", true, "caOptional"}};

bool has_type(const api::Json& value, char letter) {
  if (letter == 'l') return value.is_array() && std::ranges::all_of(value.get_array(), &api::Json::is_string);
  return (letter == 's' && value.is_string()) || (letter == 'n' && value.is_int64()) ||
         (letter == 'b' && value.is_bool()) || (letter == 'a' && value.is_array()) ||
         (letter == 'o' && value.is_object()) || (letter == 'd' && (value.is_string() || value.is_int64()));
}

bool names_protection(std::string_view field) {
  return std::ranges::count(kProtections, to_lower(field)) > 0;
}

}  // namespace

api::Json known_fields(const std::string& source, const api::Json& object, const FieldList& list,
                       Policy& policy) {
  api::JsonObject out;
  if (!object.is_object()) {
    if (!object.is_null()) policy.refuse(source, std::string(list.name) + " is not an object");
    return out;
  }
  const auto fields = split(list.fields, ' '), harmless = split(list.harmless, ' ');
  for (const auto& each : object.get_object()) {
    if (each.value().is_null() || each.value() == false) continue;
    const std::string name(each.key());
    const auto field =
        std::ranges::find_if(fields, [&name](std::string_view known) { return known.substr(2) == name; });
    if (field != fields.end() && has_type(each.value(), field->front())) {
      const auto* nested = std::ranges::find(kNestedParts, name, &FieldList::name);
      // The `tls` of an IngressRoute is another object, which its reader checks.
      const bool is_nested = nested != std::end(kNestedParts) && list.name != "spec";
      out[name] = is_nested ? known_fields(source, each.value(), *nested, policy) : each.value();
    } else if (field != fields.end()) {
      policy.refuse(source, "the field " + name + " has the wrong type");
    } else if (std::ranges::count(harmless, name) == 0 && (list.protects || names_protection(name))) {
      policy.refuse(source, "the field " + name + " is not supported in " + std::string(list.name));
    } else {
      policy.ignored.insert("the field " + name + " of " + source);
    }
  }
  return out;
}

void refuse_misplaced_protections(const std::string& source, const api::Json& object, Policy& policy) {
  if (!object.is_object()) return;
  for (const auto& each : object.get_object())
    if (names_protection(each.key()))
      policy.refuse(source, "the field " + std::string(each.key()) + " is misplaced");
}

}  // namespace mk::gateway

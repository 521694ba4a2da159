#include "gateway_api/definitions.h"

#include "mk/base/assert.h"
#include "mk/base/strings.h"
#include "mk/net/gzip.h"

extern "C" {
extern const char mk_gateway_api_begin[];
extern const char mk_gateway_api_end[];
}

namespace mk::gateway {

using api::Json;
using api::JsonArray;
using api::JsonObject;

namespace {

constexpr const char* kBundle = "v1.6.1";  // the release whose API this is
constexpr const char* kGroup = "gateway.networking.k8s.io";

class Expander {
 public:
  explicit Expander(const JsonObject& types) : types_(types) {}

  JsonObject schema(const Json& brief) const {
    if (brief.is_string()) return schema(types_.at(brief.get_string()));
    JsonObject out;
    const JsonObject& members = brief.get_object();
    if (const Json* base = members.if_contains("is")) out = schema(*base);
    for (const auto& [key, value] : members) {
      if (key == "fields") {
        add_fields(value.get_object(), out);
      } else if (key == "items") {
        out["type"] = "array";
        out["items"] = schema(value);
        out.insert(JsonObject::value_type("x-kubernetes-list-type", "atomic"));
      } else if (key == "keys") {
        out["x-kubernetes-list-type"] = "map";
        out["x-kubernetes-list-map-keys"] = value;
      } else if (key == "set") {
        out["x-kubernetes-list-type"] = "set";
      } else if (key == "map") {
        out["type"] = "object";
        out["additionalProperties"] = schema(value);
      } else if (key == "rules") {
        add_rules(value.get_array(), out);
      } else if (key == "default") {
        out["default"] = with_conditions(value);
      } else if (key != "is") {
        out[key] = value;
      }
    }
    out.insert(JsonObject::value_type("type", "string"));
    return out;
  }

 private:
  void add_fields(const JsonObject& fields, JsonObject& out) const {
    out["type"] = "object";
    JsonObject properties = api::object(out, "properties");
    JsonArray required = api::list(out, "required");
    for (const auto& [name, value] : fields) {
      std::string_view plain(name.data(), name.size());
      if (plain.ends_with('!')) {
        plain.remove_suffix(1);
        required.push_back(api::text(plain));
      }
      properties[plain] = schema(value);
    }
    out["properties"] = std::move(properties);
    if (!required.empty()) out["required"] = std::move(required);
  }

  static void add_rules(const JsonArray& rules, JsonObject& out) {
    JsonArray all = api::list(out, "x-kubernetes-validations");
    for (const Json& each : rules)
      all.push_back(JsonObject{{"rule", each.get_array()[0]}, {"message", each.get_array()[1]}});
    out["x-kubernetes-validations"] = std::move(all);
  }

  // In defaults, the names of conditions stand for unanswered ones.
  Json with_conditions(const Json& value) const {
    if (const JsonObject* object = value.if_object(); object != nullptr && object->contains("conditions"))
      return JsonObject{{"conditions", with_conditions(object->at("conditions"))}};
    if (!value.is_array() || value.get_array().empty() || !value.get_array()[0].is_string()) return value;
    JsonArray out;
    for (const Json& type : value.get_array()) {
      JsonObject condition = types_.at("Accepted").get_object();
      condition["type"] = type;
      out.push_back(std::move(condition));
    }
    return out;
  }

  const JsonObject& types_;
};

JsonArray columns_of(const Json& kind) {
  JsonArray out;
  for (const Json& each : api::list(kind, "columns")) {
    const JsonArray& column = each.get_array();
    const bool is_age = column.size() == 1;
    JsonObject made{{"name", column[0]},
                    {"type", is_age ? "date" : "string"},
                    {"jsonPath", is_age ? Json(".metadata.creationTimestamp") : column[1]}};
    if (column[0] == "Description") made["priority"] = 1;
    out.push_back(std::move(made));
  }
  return out;
}

Json definition_of(const Json& kind, const Expander& expander) {
  const std::string name(api::str(kind, "kind")), plural(api::str(kind, "plural"));
  JsonObject properties{{"apiVersion", JsonObject{{"type", "string"}}},
                        {"kind", JsonObject{{"type", "string"}}},
                        {"metadata", JsonObject{{"type", "object"}}}};
  JsonObject subresources;
  for (const char* part : {"spec", "status"})
    if (const Json* brief = api::find(kind, part)) properties[part] = expander.schema(*brief);
  if (properties.contains("status")) subresources["status"] = JsonObject();
  const Json schema =
      JsonObject{{"type", "object"}, {"required", JsonArray{"spec"}}, {"properties", std::move(properties)}};
  JsonArray versions;
  std::vector<std::string> names_of_versions = api::strings(kind, "versions");
  if (names_of_versions.empty()) names_of_versions = {"v1", "v1beta1"};
  for (const auto& version : names_of_versions) {
    versions.push_back(JsonObject{{"name", api::text(version)},
                                  {"served", true},
                                  {"storage", api::str(kind, "stored") == version},
                                  {"additionalPrinterColumns", columns_of(kind)},
                                  {"subresources", subresources},
                                  {"schema", JsonObject{{"openAPIV3Schema", schema}}}});
  }
  JsonObject names{{"kind", api::text(name)},
                   {"listKind", api::text(name + "List")},
                   {"plural", api::text(plural)},
                   {"singular", api::text(to_lower(name))},
                   {"categories", JsonArray{"gateway-api"}}};
  if (const Json* brief = api::find(kind, "short")) names["shortNames"] = JsonArray{*brief};
  const JsonObject annotations{
      {"api-approved.kubernetes.io", "https://github.com/kubernetes-sigs/gateway-api/pull/4530"},
      {"gateway.networking.k8s.io/bundle-version", kBundle},
      {"gateway.networking.k8s.io/channel", "standard"}};
  return JsonObject{
      {"apiVersion", "apiextensions.k8s.io/v1"},
      {"kind", "CustomResourceDefinition"},
      {"metadata", JsonObject{{"name", api::text(plural + "." + kGroup)}, {"annotations", annotations}}},
      {"spec", JsonObject{{"group", kGroup},
                          {"names", std::move(names)},
                          {"scope", *api::find(kind, "scope")},
                          {"versions", std::move(versions)}}}};
}

}  // namespace

std::vector<api::Object> gateway_definitions() {
  std::string text;
  net::GzipReader reader;
  const std::string_view packed(mk_gateway_api_begin,
                                static_cast<std::size_t>(mk_gateway_api_end - mk_gateway_api_begin));
  MK_ASSERT(reader.read(packed, text).ok());
  const Json data = api::parse_json(text).value();
  const Expander expander(api::object(data, "types"));
  std::vector<api::Object> out;
  for (const Json& kind : api::list(data, "kinds")) out.emplace_back(definition_of(kind, expander));
  return out;
}

}  // namespace mk::gateway

#include "gateway_api/unknown_fields.h"

#include <algorithm>
#include <string>

#include "gateway_api/definitions.h"

namespace mk::gateway {
namespace {

// The names in a schema. A list has the shape of its items.
struct KnownShape {
  std::string name;
  std::vector<KnownShape> fields;   // empty for scalars and maps
  std::vector<std::string> values;  // of an enumeration
};

KnownShape known_shape(std::string_view name, const api::Json& schema) {
  if (const api::Json* items = api::find(schema, "items")) return known_shape(name, *items);
  KnownShape out{std::string(name), {}, api::strings(schema, "enum")};
  for (const auto& [field, inner] : api::object(schema, "properties"))
    out.fields.push_back(known_shape(field, inner));
  return out;
}

// The spec of each kind. They are read when the cluster gets its first Gateway.
const std::vector<KnownShape>& known_specs() {
  static const std::vector<KnownShape> specs = [] {
    std::vector<KnownShape> out;
    for (const api::Object& each : gateway_definitions()) {
      const api::Json& version = api::list(each.json(), "spec.versions").front();
      out.push_back(known_shape(each.text_at("spec.names.kind"),
                                *api::find(version, "schema.openAPIV3Schema.properties.spec")));
    }
    return out;
  }();
  return specs;
}

// Returns the first unknown field or value, as a path below `value`, or "".
std::string first_unknown(const api::Json& value, const KnownShape& shape) {
  if (const api::JsonArray* items = value.if_array()) {
    for (std::size_t i = 0; i < items->size(); ++i)
      if (const std::string below = first_unknown((*items)[i], shape); !below.empty())
        return "[" + std::to_string(i) + "]" + below;
  } else if (value.is_string() && !shape.values.empty()) {
    const std::string text(value.get_string());
    if (std::ranges::count(shape.values, text) == 0) return ": " + text;
  } else if (value.is_object() && !shape.fields.empty()) {
    for (const auto& member : value.get_object()) {
      const std::string_view name = member.key();
      const auto field = std::ranges::find(shape.fields, name, &KnownShape::name);
      if (field == shape.fields.end()) return "." + std::string(name);
      if (const std::string below = first_unknown(member.value(), *field); !below.empty())
        return "." + field->name + below;
    }
  }
  return "";
}

}  // namespace

void report_unknown_fields(std::string_view kind, const api::Object& object,
                           std::vector<Diagnostic>& findings) {
  const auto shape = std::ranges::find(known_specs(), kind, &KnownShape::name);
  const api::Json* spec = api::find(object.json(), "spec");
  if (shape == known_specs().end() || spec == nullptr) return;
  if (const std::string unknown = first_unknown(*spec, *shape); !unknown.empty())
    findings.push_back({object, Diagnostic::Kind::kIgnored,
                        "This release of mk does not know spec" + unknown + ", and does not apply it"});
}

}  // namespace mk::gateway

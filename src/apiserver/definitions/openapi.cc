#include <algorithm>

#include "definitions/definitions.h"
#include "mk/api/structural.h"

namespace mk::apiserver {

using api::Json;
using api::JsonArray;
using api::JsonObject;

namespace {

constexpr std::string_view kMeta = "io.k8s.apimachinery.pkg.apis.meta.v1.";

JsonArray kind_marker(const api::Gvk& kind) {
  return {JsonObject{{"group", kind.group}, {"kind", kind.kind}, {"version", kind.version}}};
}

// Every object's own fields, described, before what its definition says.
void add_identity(JsonObject& properties) {
  properties["apiVersion"] =
      JsonObject{{"description",
                  "APIVersion defines the group and version of the schema in which this object is written."},
                 {"type", "string"}};
  properties["kind"] =
      JsonObject{{"description",
                  "Kind is the name of the resource's schema that this object follows, in CamelCase. It "
                  "cannot be changed."},
                 {"type", "string"}};
}

Json object_definition(const api::Gvk& kind, const Json& open_api, const Json& version) {
  JsonObject out;
  if (open_api.is_object()) out = open_api.get_object();
  out["type"] = "object";
  JsonObject properties;
  add_identity(properties);
  properties["metadata"] =
      JsonObject{{"$ref", std::string(kMeta) + "ObjectMeta"},
                 {"description", "Standard object's metadata: names, labels, owners and more."}};
  for (const auto& property : api::object(open_api, "properties")) {
    if (!properties.contains(property.key())) properties[property.key()] = property.value();
  }
  out["properties"] = std::move(properties);
  out["x-kubernetes-group-version-kind"] = kind_marker(kind);
  if (const auto& fields = api::list(version, "selectableFields"); !fields.empty()) {
    JsonArray paths;
    for (const auto& field : fields) {
      const auto path = api::str(field, "jsonPath");
      paths.push_back(JsonObject{{"fieldPath", api::text(path.substr(path.starts_with('.') ? 1 : 0))}});
    }
    out["x-kubernetes-selectable-fields"] = std::move(paths);
  }
  return Json(std::move(out));
}

Json list_definition(const api::Gvk& kind, const std::string& list_kind, const std::string& item) {
  JsonObject properties;
  add_identity(properties);
  properties["metadata"] =
      JsonObject{{"$ref", std::string(kMeta) + "ListMeta"}, {"description", "Standard list metadata."}};
  properties["items"] = JsonObject{
      {"description", "The objects of this list."}, {"type", "array"}, {"items", JsonObject{{"$ref", item}}}};
  return JsonObject{{"description", list_kind + " is a list of " + kind.kind},
                    {"type", "object"},
                    {"required", JsonArray{"items"}},
                    {"properties", std::move(properties)},
                    {"x-kubernetes-group-version-kind", kind_marker({kind.group, kind.version, list_kind})}};
}

void add_schemas(api::OpenApiExtra& out, const api::Object& definition,
                 const ResourceTable::Added& resources) {
  for (const auto& resource : resources) {
    const api::Gvk kind = resource->gvk();
    const auto own_name = api::definition_name(kind);
    for (const auto& version : api::list(definition.json(), "spec.versions")) {
      if (api::str(version, "name") != kind.version) continue;
      const Json* open_api = api::find(version, "schema.openAPIV3Schema");
      out.definitions[own_name] = object_definition(kind, open_api ? *open_api : Json(), version);
    }
    // Published under the name that clients derive from the kind, whatever the definition calls its lists.
    out.definitions[own_name + "List"] = list_definition(kind, kind.kind + "List", own_name);
  }
}

}  // namespace

api::OpenApiExtra Definitions::openapi() const {
  api::OpenApiExtra out;
  out.resources = table_.added();
  out.remote = table_.remote_documents();
  for (const auto& [name, hash] : served_)
    for (const auto& resource : table_.of(name)) out.versions[api::group_version_path(resource->gvr)] += hash;
  return out;
}

std::function<api::OpenApiExtra()> Definitions::openapi_with_schemas(std::string_view group_version) const {
  const api::Gvr definitions{"apiextensions.k8s.io", "v1", "customresourcedefinitions"};
  const auto is_wanted = [&](const auto& resource) {
    return group_version.empty() || api::group_version_path(resource->gvr) == group_version;
  };
  std::vector<std::pair<api::Packed, ResourceTable::Added>> sources;
  for (const auto& [name, hash] : served_) {
    if (std::ranges::none_of(table_.of(name), is_wanted)) continue;
    const auto computed = computed_.find(name);
    sources.emplace_back(
        computed != computed_.end() ? computed->second : cacher_.get(definitions, api::Key("", name)),
        table_.of(name));
  }
  return [extra = openapi(), sources = std::move(sources)] {
    api::OpenApiExtra out = extra;
    for (const auto& [definition, resources] : sources) add_schemas(out, definition.open(), resources);
    return out;
  };
}

}  // namespace mk::apiserver

#include "mk/base/strings.h"
#include "openapi/document.h"

// Applies the texts of kubectl explain. A line "core.v1.Pod|text" describes a type, and the lines
// "field|text" after it describe its fields. Commas separate several types or fields with the same text, and
// a later line overrides an earlier one. kubectl prints a type's text after that of the field which has the
// type, so most types other than kinds have none.
namespace mk::api {
namespace {

struct FieldWords {
  std::string_view field, text;
};

// For every type that has these fields.
constexpr FieldWords kOfStatuses[] = {
    {"conditions", "Aspects of the object's current state, each with a status, a reason and a time."},
    {"observedGeneration", "The metadata.generation of the object when this was written."},
};

constexpr FieldWords kOfKinds[] = {
    {"apiVersion", "The API group and version of the object's schema, for example v1 or apps/v1."},
    {"kind", "The type of the object, for example Pod."},
    {"metadata", "The object's name, namespace, labels and other data that all kinds have."},
    {"spec", "The desired state of the object."},
    {"status", "The state that the cluster last observed. Controllers write it, and manifests omit it."},
};

// Returns false if the type lacks the field.
bool describe(Json& type, std::string_view field, std::string_view words) {
  Json* properties = type.as_object().if_contains("properties");
  Json* property =
      properties && properties->is_object() ? properties->get_object().if_contains(field) : nullptr;
  if (!property || !property->is_object()) return false;
  property->get_object()["description"] = text(words);
  return true;
}

void describe_kinds(JsonObject& definitions) {
  for (auto& definition : definitions) {
    for (const auto& [field, words] : kOfStatuses) describe(definition.value(), field, words);
    if (list(definition.value(), "x-kubernetes-group-version-kind").size() != 1) continue;
    for (const auto& [field, words] : kOfKinds) describe(definition.value(), field, words);
  }
}

const char* package_of(std::string_view type) {
  if (type.starts_with("meta.")) return "io.k8s.apimachinery.pkg.apis.";
  if (type.starts_with("apiextensions.")) return "io.k8s.apiextensions-apiserver.pkg.apis.";
  if (type.starts_with("apiregistration.")) return "io.k8s.kube-aggregator.pkg.apis.";
  return "io.k8s.api.";
}

void apply_words(std::string_view words, JsonObject& definitions, std::vector<std::string_view>& unknown) {
  std::vector<Json*> types;
  for (const auto line : split(words, '\n')) {
    const auto bar = line.find('|');
    if (bar == std::string_view::npos) continue;
    const auto names = line.substr(0, bar), said = line.substr(bar + 1);
    if (names.find('.') == std::string_view::npos) {
      for (const auto field : split(names, ','))
        for (Json* type : types)
          if (!describe(*type, field, said)) unknown.push_back(field);
      continue;
    }
    types.clear();
    for (const auto name : split(names, ',')) {
      Json* type = definitions.if_contains(package_of(name) + std::string(name));
      if (!type) {
        unknown.push_back(name);
        continue;
      }
      if (!said.empty()) type->as_object()["description"] = text(said);
      types.push_back(type);
    }
  }
}

}  // namespace

std::vector<std::string_view> all_words() {
  return {pod_words(), volume_words(), workload_words(), network_words(), cluster_words(), extension_words()};
}

std::vector<std::string_view> describe_types(Json& definitions) {
  std::vector<std::string_view> unknown;
  if (!definitions.is_object()) return unknown;
  describe_kinds(definitions.get_object());
  for (const auto words : all_words()) apply_words(words, definitions.get_object(), unknown);
  return unknown;
}

}  // namespace mk::api

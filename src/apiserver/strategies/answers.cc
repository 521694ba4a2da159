#include "strategies/answers.h"

#include <algorithm>

namespace mk::apiserver {

std::string_view deprecation_of(const api::Gvr& resource) {
  if (!resource.group.empty()) return {};
  if (resource.resource == "endpoints")
    return "v1 Endpoints is deprecated in v1.33+; use discovery.k8s.io/v1 EndpointSlice";
  return resource.resource == "componentstatuses" ? "v1 ComponentStatus is deprecated in v1.19+" : "";
}

bool answers_deleted(const api::Gvr& resource) {
  if (resource.group == "resource.k8s.io") return true;
  if (resource.group == "storage.k8s.io") return resource.resource != "csistoragecapacities";
  constexpr std::string_view kKinds[] = {
      "pods",         "services",       "serviceaccounts",       "persistentvolumes",
      "podtemplates", "resourcequotas", "persistentvolumeclaims"};
  return resource.group.empty() &&
         std::find(std::begin(kKinds), std::end(kKinds), resource.resource) != std::end(kKinds);
}

}  // namespace mk::apiserver

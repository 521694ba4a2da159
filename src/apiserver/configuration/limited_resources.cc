#include "configuration/limited_resources.h"

#include "configuration/fields.h"

namespace mk::apiserver {

Result<std::shared_ptr<const LimitedResources>> read_limited_resources(const api::Json& configuration) {
  MK_TRY(check_fields(configuration, "", {"apiVersion", "kind", "limitedResources"}));
  for (const auto& entry : api::list(configuration, "limitedResources")) {
    MK_TRY(check_fields(entry, "limitedResources", {"apiGroup", "resource", "matchContains", "matchScopes"}));
    if (api::str(entry, "resource").empty()) return wrong_field("limitedResources.resource", "is required");
    for (const auto& scope : api::list(entry, "matchScopes"))
      MK_TRY(check_fields(scope, "limitedResources.matchScopes", {"scopeName", "operator", "values"}));
  }
  return std::make_shared<const LimitedResources>(
      LimitedResources{api::list(configuration, "limitedResources")});
}

}  // namespace mk::apiserver

#pragma once

#include <memory>

#include "mk/api/json.h"
#include "mk/base/result.h"

namespace mk::apiserver {

// What a namespace may consume only under a ResourceQuota that covers it.
struct LimitedResources {
  api::JsonArray entries;  // each with apiGroup, resource, matchContains and matchScopes
};

// From a ResourceQuotaConfiguration.
Result<std::shared_ptr<const LimitedResources>> read_limited_resources(const api::Json& configuration);

}  // namespace mk::apiserver

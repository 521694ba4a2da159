#pragma once

#include <functional>
#include <string>
#include <vector>

#include "mk/api/object.h"

namespace mk::gateway {

using SecretLookup = std::function<api::Object(const api::Key&)>;

struct MergedValues {
  api::Json values = api::JsonObject();
  std::vector<std::string> unreadable;  // each source that is left out, with the cause
};

// Merges valuesContent, values and valuesSecrets of a HelmChartConfig in this order, as Helm does.
MergedValues merge_chart_values(const api::Object& config, const SecretLookup& find_secret);

}  // namespace mk::gateway

#pragma once

#include <vector>

#include "mk/api/object.h"

namespace mk::gateway {

// The CustomResourceDefinitions that scripts/gateway_api.py wrote to data/gateway_api.json.
std::vector<api::Object> gateway_definitions();

}  // namespace mk::gateway

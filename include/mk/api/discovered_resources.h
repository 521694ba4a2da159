#pragma once

#include <string_view>
#include <vector>

#include "mk/api/json.h"
#include "mk/api/resource.h"

namespace mk::api {

// The resources of an APIResourceList. They are in the group version that was asked for, whatever the list
// says.
std::vector<ResourceInfo> discovered_resources(const Json& resource_list, std::string_view group_version);

}  // namespace mk::api

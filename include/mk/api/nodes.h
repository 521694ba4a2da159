#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "mk/api/object.h"
#include "mk/base/ip.h"

namespace mk::api {

namespace corev1 {
class Node;
}

// The first address of this type ("InternalIP") that a Node has; "": none.
std::string_view node_address(const Json& node, std::string_view type);
std::vector<std::string> node_addresses(const Object& node, std::string_view type);  // all of them

// Where a Node's pods have their addresses: a range of each of the cluster's families.
std::vector<IpRange> pod_ranges(corev1::Node node);

}  // namespace mk::api

#pragma once

#include <map>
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

// The Nodes whose pod ranges no other node may route, by name, each with the reason: a range is outside
// `cluster`, or overlaps with that of an older Node. Ranges of a family that `cluster` lacks are not judged.
std::map<std::string, std::string> invalid_pod_ranges(const std::vector<Object>& nodes,
                                                      const std::vector<IpRange>& cluster);

}  // namespace mk::api

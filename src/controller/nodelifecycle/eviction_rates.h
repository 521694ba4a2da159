#pragma once

#include <map>
#include <string>
#include <vector>

#include "mk/api/object.h"
#include "mk/controller/manager.h"

// How fast the unhealthy nodes of each zone may lose their pods. Pure.
namespace mk::controller {

enum class NodeReadiness { kReady, kNotReady, kUnreachable };

// What decisions about evictions read of a Node.
struct NodeSummary {
  std::string zone;
  NodeReadiness readiness = NodeReadiness::kReady;
  bool excluded = false;  // by the label exclude-disruption: it does not count in its zone
  bool control_plane = false;
  bool evicting = false;  // it has the NoExecute taint of an unhealthy node
  bool operator==(const NodeSummary&) const = default;
};
NodeSummary summarize_node(const api::Object& node);

// Nodes per second, for every zone that has a node. 0: evictions are suspended.
std::map<std::string, double> eviction_rates(const std::vector<NodeSummary>& nodes,
                                             const NodeEvictionOptions& options,
                                             bool has_other_voters = false);

}  // namespace mk::controller

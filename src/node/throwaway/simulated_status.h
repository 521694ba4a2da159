#pragma once

#include <string>

#include "mk/api/json.h"
#include "mk/api/views/corev1.h"

// What a simulated node reports. The functions are pure, and `now` is a time as the API writes it.
namespace mk::node {

inline constexpr std::string_view kSimulatedLabel = "mk.io/simulated";
inline constexpr int kSimulatedPodsMax = 250;

struct SimulatedNode {
  std::string name, address, pod_cidr;
};

api::Json simulated_node(const SimulatedNode& node, const std::string& now);

// Returns the strategic merge patch for the pod's status that the node writes next, or null if nothing is
// due. The node starts a pod once, so a test can change the status afterwards.
api::Json next_simulated_status(api::corev1::Pod pod, const SimulatedNode& node, const std::string& pod_ip,
                                const std::string& now);

}  // namespace mk::node

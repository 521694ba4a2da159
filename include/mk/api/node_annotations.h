#pragma once

#include <string_view>

namespace mk::api {

// The settings of a node's machine that ask for protection and are not in force, one to a line.
inline constexpr std::string_view kUnappliedProtections = "mk.io/unapplied-protections";

// Addresses in the pod ranges that a node had before it registered, separated by commas. It gets those that
// are free.
inline constexpr std::string_view kFormerPodNetworks = "mk.io/former-pod-networks";

// Any new value makes the node check its pod network. The node removes the annotation when it has done so.
inline constexpr std::string_view kCheckNetwork = "mk.io/check-network";

// On the pods that a node creates for its static pods. It chooses their namespace and their labels.
inline constexpr std::string_view kMirrorAnnotation = "kubernetes.io/config.mirror";

// Conditions that mk adds to those of Kubernetes. Both are True if something is wrong.
inline constexpr std::string_view kLimitsIgnored = "LimitsIgnored";
inline constexpr std::string_view kPodNetworkProblem = "PodNetworkProblem";
inline constexpr std::string_view kRemedyMark = "; to admit the traffic, run: ";  // in the latter's message

}  // namespace mk::api

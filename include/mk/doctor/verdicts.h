#pragma once

#include <cstdint>
#include <string_view>

#include "mk/api/json.h"
#include "mk/doctor/cluster.h"

// The verdicts that commands and the console share.
namespace mk::doctor {

// As df has it: the blocks that are reserved for root do not count, and the share is rounded up.
std::int64_t percent_full(std::int64_t used, std::int64_t available);

// A PersistentVolume as an item of `mk volume list -o json`, without its size and its last comparison.
api::JsonObject describe_volume(const api::Object& volume);

// {"pods": each pod with its `state` under the NetworkPolicies, "unknown": what the reader may not list}.
// For the pod of that name, "ingress" and "egress" have each peer that may connect, with its `ports`.
// `unknownPorts` are those that depend on something that `cause` names.
api::Json connections_of(const Cluster& cluster, std::string_view ns, std::string_view name);

}  // namespace mk::doctor

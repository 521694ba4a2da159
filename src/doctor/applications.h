#pragma once

#include "mk/doctor/cluster.h"

namespace mk::doctor {

// The workloads outside kube-system, the unavailable ones first, as objects with kind, namespace, name,
// state, ready, wanted, images, restarts, lastRestart and addresses. An address is a URL of HTTP, "HOST:PORT"
// or "node port PORT".
api::JsonArray applications_of(const Cluster& cluster);

}  // namespace mk::doctor

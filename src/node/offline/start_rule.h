#pragma once

#include <functional>
#include <string>

#include "mk/api/object.h"

namespace mk::node::offline {

// True for a pod of a StatefulSet and for a pod with a PersistentVolumeClaim.
bool is_stateful(const api::Object& pod);

// True for a pod whose containers are never restarted. Such a pod never starts without a server.
bool runs_once(const api::Object& pod);

// The saved PersistentVolume of a claim in the pod's namespace; no object if it is unknown.
using VolumeOfClaim = std::function<api::Object(const std::string& claim)>;

// Why a saved pod must wait for a server; "" if it may start. The rule reads no clock: a node cannot know
// how long it was off.
std::string reason_to_wait(const api::Object& pod, const api::Object& node, const VolumeOfClaim& volume_of);

}  // namespace mk::node::offline

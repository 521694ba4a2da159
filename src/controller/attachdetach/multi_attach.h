#pragma once

#include <string>
#include <vector>

#include "mk/api/object.h"

// Volumes that only one node at a time may have. Pure.
namespace mk::controller {

bool allows_multi_attach(const api::Object& volume);

// The event for a pod that waits for the volume, in Kubernetes' words. `holders` are the pods that use the
// volume on other nodes; those of other namespaces are counted and not named.
std::string multi_attach_message(const api::Object& volume, const api::Object& pod,
                                 const std::vector<api::Object>& holders);

}  // namespace mk::controller

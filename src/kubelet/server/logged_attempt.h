#pragma once

#include <cstdint>
#include <string_view>

#include "mk/base/result.h"
#include "view/pod_view.h"

namespace mk::kubelet {

// The run of a container whose log a request gets, from the container's entry in its pod's status. `previous`
// means the run of lastState. kBadRequest: there is no such run; the message says why. Pure.
Result<std::uint32_t> logged_attempt(corev1::ContainerStatus container_status, std::string_view pod_name,
                                     bool previous);

}  // namespace mk::kubelet

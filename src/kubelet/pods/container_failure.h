#pragma once

#include <optional>
#include <string>

#include "pods/tracked_container.h"

namespace mk::kubelet {

// How a container that has ended has failed: "exited with code 3". It is absent after a success, and after a
// stop that was no consequence of a failure. `is_adopted`: it had ended before this kubelet started. Pure.
std::optional<std::string> failure_of(const ContainerStatus& status, const ContainerRun& run, bool is_adopted,
                                      bool must_keep_running = false);

}  // namespace mk::kubelet

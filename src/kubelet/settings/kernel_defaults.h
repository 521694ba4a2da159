#pragma once

#include <string>

#include "mk/base/result.h"

namespace mk::kubelet {

// For protect-kernel-defaults: kInvalid, with the settings to make, unless the kernel has the values that
// Kubernetes' kubelet requires. Changes nothing.
Result<void> check_kernel_defaults(const std::string& sysctl_dir = "/proc/sys");

}  // namespace mk::kubelet

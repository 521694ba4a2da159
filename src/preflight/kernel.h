#pragma once

#include <string_view>

#include "mk/preflight/preflight.h"

// What `mk check` says of the kernel's version and optional features. Blocking.
namespace mk::preflight {

// `release`: as `uname -r` prints it.
CheckResult check_kernel_version(std::string_view release);
// Requires root, and that the kernel's modules have been loaded.
CheckResults check_kernel();
bool kernel_has_nf_tables();

}  // namespace mk::preflight

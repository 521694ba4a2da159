#pragma once

#include <string_view>

namespace mk {

// The kernel and C libraries read a string only up to its first NUL, so they would act on another value than
// the one that was checked. Kubernetes' validation accepts NUL, because Go refuses it at each system call.
inline bool has_nul(std::string_view text) {
  return text.find('\0') != std::string_view::npos;
}

}  // namespace mk

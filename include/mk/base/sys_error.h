#pragma once

#include <cerrno>
#include <cstring>
#include <string>
#include <string_view>

#include "mk/base/result.h"

namespace mk {

// errno as an Error; call it before anything else changes errno.
inline Error sys_error(std::string_view what, std::string_view subject) {
  const int code = errno;
  const Reason reason = code == ENOENT ? Reason::kNotFound : Reason::kInternalError;
  std::string hint = code == ENOSPC ? " (free space or move the data directory)" : "";
  return Error(reason, std::string(what) + " " + std::string(subject) + ": " + std::strerror(code) + hint);
}

}  // namespace mk

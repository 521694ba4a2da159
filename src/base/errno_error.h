#pragma once

#include <string>

#include "mk/base/result.h"

namespace mk {

// "WHAT PATH: the text of errno"; kNotFound for ENOENT.
Error errno_error(const char* what, const std::string& path);

}  // namespace mk

#pragma once

#include <string>
#include <string_view>

#include "mk/base/result.h"

namespace mk::api {

// Converts a file in UTF-16 or UTF-32 to UTF-8 and removes its byte order mark. Other bytes are not checked.
Result<std::string> file_to_utf8(std::string_view bytes);

}  // namespace mk::api

#pragma once

#include <string_view>

namespace mk::net {

// The reason phrase of an HTTP status, such as "Not Found".
std::string_view status_text(int status);

}  // namespace mk::net

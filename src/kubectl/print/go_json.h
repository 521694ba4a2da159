#pragma once

#include <string>
#include <string_view>

namespace mk::kubectl {

// Rewrites valid JSON text with the escapes and the number format of Go's encoder. The value stays the same.
std::string spell_like_go(std::string_view json);

}  // namespace mk::kubectl

#pragma once

#include <string>
#include <string_view>

namespace mk {

// The length of the longest prefix that is valid UTF-8 (RFC 3629: no surrogates and no overlong forms).
std::size_t valid_utf8_prefix(std::string_view text);

inline bool is_valid_utf8(std::string_view text) {
  return valid_utf8_prefix(text) == text.size();
}

// Replaces each byte that is not part of a valid character with U+FFFD, as Go's encoding/json does.
std::string to_valid_utf8(std::string_view text);

inline constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";

// Windows' editors write that mark at the start of a file.
inline std::string_view without_byte_order_mark(std::string_view text) {
  return text.substr(text.starts_with(kByteOrderMark) ? kByteOrderMark.size() : 0);
}

// Requires a code point up to U+10FFFF.
void append_utf8(std::string& out, char32_t code_point);

// The first or last `bytes_max` bytes at most, cut between two characters.
std::string_view utf8_head(std::string_view text, std::size_t bytes_max);
std::string_view utf8_tail(std::string_view text, std::size_t bytes_max);

}  // namespace mk

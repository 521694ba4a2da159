#pragma once

#include <cstdint>
#include <cstring>
#include <string_view>

namespace mk::api {

// left == right, without a call of memcmp for 4 to 16 characters, which is the length of most field names.
inline bool same_key(std::string_view left, std::string_view right) {
  const std::size_t size = left.size();
  if (size != right.size()) return false;
  const auto same_ends = [&](auto word) {
    const auto at = [&word](std::string_view text, std::size_t offset) {
      std::memcpy(&word, text.data() + offset, sizeof word);
      return word;
    };
    const std::size_t last = size - sizeof word;
    return at(left, 0) == at(right, 0) && at(left, last) == at(right, last);
  };
  if (size >= 8) return same_ends(std::uint64_t()) && (size <= 16 || left == right);
  return size >= 4 ? same_ends(std::uint32_t()) : left == right;
}

}  // namespace mk::api

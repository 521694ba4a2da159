#pragma once

#include <algorithm>
#include <cstdint>
#include <cstdlib>

namespace mk::sim {

// How many seeds a test runs: `usual`, or as many as MK_SEEDS says, up to `most`.
inline std::uint64_t seeds(std::uint64_t usual, std::uint64_t most = UINT64_MAX) {
  const char* text = std::getenv("MK_SEEDS");
  return text == nullptr ? usual : std::min<std::uint64_t>(std::strtoull(text, nullptr, 10), most);
}

}  // namespace mk::sim

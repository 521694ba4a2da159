#pragma once

#include <cstdint>

namespace mk::apiserver {

// The CEL cost that an evaluation may spend on the API's thread, about a millisecond. An evaluation that
// needs more is repeated on another thread.
inline constexpr std::uint64_t kTrialCost = 50'000;

}  // namespace mk::apiserver

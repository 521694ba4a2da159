#pragma once

#include <string>

// The commands that messages and findings of several modules give for a recovery. None of them deletes a
// volume, an image or a snapshot. test/system/life runs them.
namespace mk::advice {

inline constexpr const char* kRejoin = "systemctl stop mk && mk leave && systemctl start mk";

// A sentence without its full stop.
inline std::string rejoin() {
  return std::string("To rejoin, set --join and a current token, and run `") + kRejoin +
         "`, which keeps the volumes and images";
}

}  // namespace mk::advice

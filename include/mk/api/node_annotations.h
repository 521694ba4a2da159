#pragma once

#include <string_view>

namespace mk::api {

// The settings of a node's machine that ask for protection and are not in force, one to a line.
inline constexpr std::string_view kUnappliedProtections = "mk.io/unapplied-protections";

}  // namespace mk::api

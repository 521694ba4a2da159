#pragma once

#include <string_view>

#include "mk/base/result.h"

// The order of mk's releases. Only adjacent ones run together.
namespace mk {

// A release is "v1.37.3+mk.2", and its pre-releases are "v1.37.3+mk.2-rc.1" and so on.
bool is_release_version(std::string_view version);
// False unless both are versions of releases.
bool is_newer_release(std::string_view version, std::string_view than);

// Whether another release lies between the two, in either order. False unless both are versions of mk. A
// pre-release counts as its release.
bool skips_release(std::string_view version, std::string_view other);
// Says that `who` cannot run `version` beside `other`, and names the way. kForbidden.
Error skipped_release_error(std::string_view who, std::string_view version, std::string_view other);

}  // namespace mk

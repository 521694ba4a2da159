#pragma once

#include <sys/types.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "mk/base/result.h"

namespace mk::rootless {

inline constexpr std::int64_t kSubordinateIdsMin = 65536;  // images and mk's sandboxes use ID 65534

struct IdRange {
  std::int64_t first = 0, count = 0;
  bool operator==(const IdRange&) const = default;
};

// The ranges of subuid(5) or subgid(5) for a user. Malformed lines and ranges that overlap an earlier one are
// left out, because the kernel would refuse the whole map.
std::vector<IdRange> parse_subordinate_ids(std::string_view text, std::string_view user, std::int64_t uid);
std::vector<IdRange> own_subordinate_ids(const std::string& file);
std::string own_user_name();

// Maps ID 0 in the user namespace of `process` to this user, and the IDs from 1 on to the subordinate ones.
Result<void> map_subordinate_ids(pid_t process);

}  // namespace mk::rootless

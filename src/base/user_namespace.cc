#include "mk/base/user_namespace.h"

#include <cstdlib>

#include "mk/base/files.h"
#include "mk/base/strings.h"

namespace mk {

bool is_rootless() {
  return std::getenv(kRootlessVariable) != nullptr && in_user_namespace();
}

// Only the initial namespace maps every ID. A kernel without user namespaces has no such file.
bool in_user_namespace() {
  static const bool inside = [] {
    const auto map = read_file("/proc/self/uid_map");
    return map.ok() && !trim(*map).ends_with(" 4294967295");
  }();
  return inside;
}

}  // namespace mk

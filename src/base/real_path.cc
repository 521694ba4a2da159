#include "mk/base/real_path.h"

#include <filesystem>

#include "mk/base/c_string.h"

namespace mk {

std::string real_path(const std::string& path) {
  if (has_nul(path)) return path;
  std::error_code failed;
  const auto absolute = std::filesystem::absolute(path, failed);
  if (failed) return path;
  const auto resolved = std::filesystem::weakly_canonical(c_string(absolute), failed);
  std::string out = (failed ? absolute.lexically_normal() : resolved).string();
  while (out.size() > 1 && out.ends_with('/')) out.pop_back();
  return out;
}

}  // namespace mk

#include "mk/base/user_directories.h"

#include <unistd.h>

#include <cstdlib>

#include "mk/base/sys.h"
#include "mk/base/user_namespace.h"

namespace mk {
namespace {

constexpr const char* kSystemRuntime = "/run/mk";

// The specification treats a relative path as invalid.
std::string absolute_path_in(const char* variable) {
  const char* value = std::getenv(variable);
  return value != nullptr && value[0] == '/' ? value : "";
}

std::string user_directory(const char* variable, const char* below_home) {
  if (::geteuid() == 0 && !is_rootless()) return "";
  if (const std::string given = absolute_path_in(variable); !given.empty()) return given + "/mk";
  const std::string home = absolute_path_in("HOME");
  return home.empty() ? "" : home + below_home + "/mk";
}

}  // namespace

std::string user_config_directory() {
  return user_directory("XDG_CONFIG_HOME", "/.config");
}

std::string user_data_directory() {
  return user_directory("XDG_DATA_HOME", "/.local/share");
}

std::string runtime_directory() {
  if (sys::access(kSystemRuntime, W_OK) == 0 && !is_rootless()) return kSystemRuntime;
  const std::string own = user_directory("XDG_RUNTIME_DIR", "/.local/state");
  return own.empty() ? kSystemRuntime : own;
}

}  // namespace mk

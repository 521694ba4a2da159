#include <unistd.h>

#include <cstdlib>

#include "mk/base/files.h"
#include "mk/base/real_path.h"
#include "mk/base/user_namespace.h"
#include "mk/instance/health_notes.h"
#include "mk/node/health.h"

namespace mk::node {

namespace {

StartMethod own_start_method() {
  const bool is_users = is_rootless() || ::geteuid() != 0;
  // `mk run` listens for notifications too, but sets no INVOCATION_ID.
  if (std::getenv("NOTIFY_SOCKET") != nullptr && std::getenv("INVOCATION_ID") != nullptr)
    return is_users ? StartMethod::kUserSystemd : StartMethod::kSystemd;
  if (std::getenv("RC_SVCNAME") != nullptr) return StartMethod::kOpenRc;
  const bool is_below_own_init = !is_rootless() && real_path("/proc/1/exe") == real_path("/proc/self/exe");
  return is_below_own_init ? StartMethod::kContainer : StartMethod::kTerminal;
}

StartMethod installed_start_method() {
  if (::geteuid() != 0) return StartMethod::kTerminal;
  if (file_exists("/run/systemd/system")) return StartMethod::kSystemd;
  return file_exists("/run/openrc") ? StartMethod::kOpenRc : StartMethod::kTerminal;
}

}  // namespace

void note_start_method() {
  instance::set_health_note(instance::HealthNote::kStartMethod, std::string(to_string(own_start_method())));
}

StartMethod start_method(const std::string& data_dir) {
  return parse_start_method(instance::read_health_note(data_dir, instance::HealthNote::kStartMethod))
      .value_or(installed_start_method());
}

}  // namespace mk::node

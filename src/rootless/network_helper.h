#pragma once

#include <sys/types.h>

#include <string>

#include "mk/base/result.h"
#include "mk/base/unique_fd.h"

namespace mk::rootless {

// The addresses in the network namespace. They are those of k3s.
inline constexpr char kRootlessNodeAddress[] = "10.41.0.100", kRootlessNameServer[] = "10.41.0.3";

// The path of slirp4netns, or else of pasta, or "". slirp4netns follows changes of the host's resolv.conf.
std::string find_network_helper();

// Connects the network namespace of a process to the host's network, but not to its loopback addresses. The
// helper's process dies with this one.
class NetworkHelper {
 public:
  explicit NetworkHelper(pid_t process) : process_(process) {}
  NetworkHelper(const NetworkHelper&) = delete;
  NetworkHelper& operator=(const NetworkHelper&) = delete;
  ~NetworkHelper();

  Result<void> start();
  Result<void> wait_for_default_route();  // blocks
  // Reaps a helper that has exited, and returns its messages as the error.
  Result<void> check_running();

 private:
  const pid_t process_;
  pid_t helper_ = -1;
  UniqueFd messages_;  // its standard error
};

}  // namespace mk::rootless

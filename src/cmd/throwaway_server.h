#pragma once

#include <sys/types.h>

#include <string>

#include "mk/base/result.h"
#include "mk/instance/options.h"

namespace mk::cmd {

// The server of `mk run`, in a child process and a private temporary directory. Both end with this object.
class ThrowawayServer {
 public:
  ThrowawayServer() = default;
  ~ThrowawayServer();
  ThrowawayServer(const ThrowawayServer&) = delete;
  ThrowawayServer& operator=(const ThrowawayServer&) = delete;

  // Blocks until the cluster is ready. The calling process must have one thread. `log_file` may be "".
  Result<void> start(instance::Options options, std::string log_file);
  // Returns an error with the end of the log if the server has exited.
  Result<void> check_running();

  const std::string& directory() const { return directory_; }
  std::string kubeconfig() const { return directory_ + "/kubeconfig"; }

 private:
  Result<void> wait_until_ready(int notifications);

  std::string directory_, log_file_;
  pid_t pid_ = -1;
};

}  // namespace mk::cmd

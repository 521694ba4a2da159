#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>

#include "mk/base/sys.h"
#include "mk/cmd/verbs.h"
#include "mk/rt/process.h"

namespace mk::cmd {

// The program of that name, which Kubernetes' project cri-tools has, led to mk's socket.
int crictl(std::vector<std::string> arguments) {
  constexpr const char* kSocket = "unix:///run/mk/agent/cri.sock";
  const std::string program = rt::find_program("crictl");
  if (program.empty() && arguments.size() > 1 && arguments[0] == "rmi") {  // common in k3s' cron jobs
    const bool is_prune = arguments[1] == "--prune" || arguments[1] == "-q";
    arguments[0] = is_prune ? "prune" : "remove";
    if (is_prune) arguments.erase(arguments.begin() + 1);
    return images(std::move(arguments));
  }
  if (program.empty()) {
    std::fprintf(
        stderr,
        "mk crictl: the program crictl is not installed (package cri-tools). `mk kubectl` shows pods and "
        "their logs, `mk images list` images\n");
    return 1;
  }
  for (const char* variable : {"CONTAINER_RUNTIME_ENDPOINT", "IMAGE_SERVICE_ENDPOINT"})
    sys::setenv(variable, kSocket, 0);
  arguments.insert(arguments.begin(), "crictl");
  ::execv(c_string(program), c_strings(arguments).data());
  std::fprintf(stderr, "mk crictl: %s: %s\n", program.c_str(), std::strerror(errno));
  return 1;
}

}  // namespace mk::cmd

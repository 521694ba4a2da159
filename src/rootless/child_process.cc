#include "child_process.h"

#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstring>

#include "mk/base/c_string.h"

namespace mk::rootless {

Result<pid_t> fork_dependent(int namespaces) {
  const auto child = static_cast<pid_t>(::syscall(SYS_clone, namespaces | SIGCHLD, 0, 0, 0, 0));
  if (child < 0)
    return Error(Reason::kInternalError, std::string(namespaces == 0 ? "cannot start a process: "
                                                                     : "cannot create a user namespace: ") +
                                             std::strerror(errno));
  if (child > 0) return child;
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  std::signal(SIGPIPE, SIG_DFL);  // the pasta of Debian 12 does not start while it is ignored
  sigset_t none;
  sigemptyset(&none);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
  return child;
}

void execute(const std::string& program, std::vector<std::string> arguments) {
  ::execv(c_string(program), c_strings(arguments).data());
  std::fprintf(stderr, "mk: cannot run %s: %s\n", program.c_str(), std::strerror(errno));
  ::_exit(127);
}

}  // namespace mk::rootless

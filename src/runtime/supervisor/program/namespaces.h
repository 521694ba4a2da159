#pragma once

#include <net/if.h>
#include <sched.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include "system.h"

namespace mk::supervisor {

struct Options {
  const char* folder = nullptr;  // the pod's, becomes the working directory
  const char* runc = "runc";
  const char* root = nullptr;  // runc's state
  const char* hostname = nullptr;
  bool net = false, ipc = false, uts = false, pid = false;  // namespaces to make
  int64_t first_user = 0;  // the node's id of root in the pod's user namespace; 0: none is made
  int64_t log_size = 10 << 20;
  int log_files = 5;
  const char* sysctls[64];  // "name=value"
  int sysctl_count = 0;
};

// Both return nullptr, or what failed (errno says why).
inline const char* loopback_up() {
  const int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  ifreq request{};
  strcpy(request.ifr_name, "lo");
  request.ifr_flags = IFF_UP;
  const bool good = fd >= 0 && ioctl(fd, SIOCSIFFLAGS, &request) == 0;
  if (fd >= 0) close(fd);
  return good ? nullptr : "bring lo up";
}

inline const char* set_sysctl(const char* setting) {
  static char path[512];
  snprintf(path, sizeof path, "/proc/sys/%s", setting);
  char* equals = strchr(path, '=');
  if (equals == nullptr) return "sysctl without value";
  *equals = '\0';
  // Dots separate, so a slash is a dot of a name (that of an interface, say).
  for (char* c = path + 10; *c != '\0'; ++c) *c = *c == '.' ? '/' : *c == '/' ? '.' : *c;
  if (strstr(path, "..") != nullptr) return "sysctl with an impossible name";
  const int fd = open(path, O_WRONLY | O_CLOEXEC);
  if (fd < 0) return path;
  const char* value = setting + (equals - path) - 10;
  const bool good = write(fd, value + 1, strlen(value + 1)) >= 0;
  close(fd);
  return good ? nullptr : path;
}

// A new namespace inherits the value 2 with which mk turns forwarding on, and scripts compare it with 1.
inline void show_usual_forwarding() {
  const int fd = open("/proc/sys/net/ipv4/ip_forward", O_RDONLY | O_CLOEXEC);
  char value = 0;
  if (fd >= 0 && read(fd, &value, 1) == 1 && value == '2') set_sysctl("net.ipv4.ip_forward=1");
  if (fd >= 0) close(fd);
}

// Of the namespaces this process is in.
inline const char* configure_namespaces(const Options& options) {
  if (options.net)
    if (const char* failed = loopback_up()) return failed;
  if (options.net) show_usual_forwarding();
  if (options.uts && options.hostname != nullptr &&
      sethostname(options.hostname, strlen(options.hostname)) != 0)
    return "set the hostname";
  for (int i = 0; i < options.sysctl_count; ++i)
    if (const char* failed = set_sysctl(options.sysctls[i])) return failed;
  return nullptr;
}

inline int namespace_flags(const Options& options) {
  return (options.net ? CLONE_NEWNET : 0) | (options.ipc ? CLONE_NEWIPC : 0) |
         (options.uts ? CLONE_NEWUTS : 0);
}

inline const char* make_namespaces(const Options& options) {
  const int flags = namespace_flags(options);
  if (flags != 0 && unshare(flags) != 0) return "make namespaces";
  return configure_namespaces(options);
}

// The init of a pid namespace that containers share: reaps what is orphaned there, and ends with the
// supervisor, which ends everything in the namespace.
[[noreturn]] inline void be_pid_namespace() {
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  prctl(PR_SET_NAME, "pause");
  struct sigaction action {};
  action.sa_handler = SIG_IGN;
  action.sa_flags = SA_NOCLDWAIT;
  sigaction(SIGCHLD, &action, nullptr);
  close_from(0);
  for (;;) pause();
}

inline pid_t start_pid_namespace() {
  const pid_t pid = pid_t(syscall(SYS_clone, CLONE_NEWPID | SIGCHLD, 0, 0, 0, 0));
  if (pid == 0) be_pid_namespace();
  return pid;
}

}  // namespace mk::supervisor

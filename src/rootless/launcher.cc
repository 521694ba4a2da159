#include "launcher.h"

#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <optional>

#include "child_process.h"
#include "delegated_cgroup.h"
#include "launcher_socket.h"
#include "mk/base/log.h"
#include "mk/base/sys.h"
#include "mk/base/unique_fd.h"
#include "mk/base/user_namespace.h"
#include "mk/base/wait_status.h"
#include "mk/host/cgroup_evacuation.h"
#include "mk/rt/descriptors.h"
#include "network_helper.h"
#include "private_mounts.h"
#include "subordinate_ids.h"

namespace mk::rootless {
namespace {

constexpr int kNodeNamespaces =
    CLONE_NEWNS | CLONE_NEWNET | CLONE_NEWPID | CLONE_NEWIPC | CLONE_NEWUTS | CLONE_NEWCGROUP;
constexpr int kHelperRestartMilliseconds = 1000;

// The new execution gives the process a memory image that belongs to the new user namespace. Without it,
// the OCI runtime could not open mk's descriptors in /proc.
[[noreturn]] void become_root(Isolation isolation, int socket, std::vector<std::string> words) {
  ::prctl(PR_SET_DUMPABLE, 1);  // newuidmap and the network helper open this process's files in /proc
  send_outcome(socket, ok());
  if (!receive_outcome(socket).ok()) ::_exit(1);
  const auto mounted = isolation == Isolation::kNode ? mount_private_files() : ok();
  send_outcome(socket, mounted);
  if (!mounted.ok()) ::_exit(1);
  if (isolation == Isolation::kNode) {
    ::setsid();  // the terminal's signals reach only the launcher
    ::dup2(socket, kLauncherSocket);
    ::fcntl(kLauncherSocket, F_SETFD, 0);
  }
  sys::setenv(kRootlessVariable, "1", 1);
  words.insert(words.begin(), isolation == Isolation::kNode ? "mk-init" : "mk");
  execute("/proc/self/exe", std::move(words));
}

class Launcher {
 public:
  explicit Launcher(Isolation isolation) : isolation_(isolation) {}
  Launcher(const Launcher&) = delete;
  Launcher& operator=(const Launcher&) = delete;
  ~Launcher() {
    if (child_ > 0 && ::kill(child_, SIGKILL) == 0) ::waitpid(child_, nullptr, 0);
  }

  Result<void> start(std::vector<std::string> words) {
    std::string cgroup;
    if (has_node()) {
      MK_ASSIGN(cgroup, enter_delegated_cgroup());
    }
    UniqueFd theirs;
    MK_ASSIGN(std::tie(socket_, theirs), rt::socket_pair(SOCK_SEQPACKET));
    MK_ASSIGN(child_, fork_dependent(CLONE_NEWUSER | (has_node() ? kNodeNamespaces : 0)));
    if (child_ == 0) {
      socket_.reset();
      become_root(isolation_, theirs.get(), std::move(words));
    }
    theirs.reset();
    MK_TRY(receive_outcome(socket_.get()));
    MK_TRY(map_subordinate_ids(child_));
    if (has_node()) MK_TRY(prepare_node(cgroup));
    send_outcome(socket_.get(), ok());
    return receive_outcome(socket_.get());
  }

  int serve() {
    sigset_t handled;
    sigemptyset(&handled);
    for (const int each : {SIGCHLD, SIGTERM, SIGINT, SIGHUP}) sigaddset(&handled, each);
    ::sigprocmask(SIG_BLOCK, &handled, nullptr);
    const UniqueFd signals(::signalfd(-1, &handled, SFD_CLOEXEC | SFD_NONBLOCK));
    for (;;) {
      if (int status = 0; ::waitpid(child_, &status, WNOHANG) == child_) {
        child_ = -1;
        return exit_code_of(status);
      }
      const bool has_network = check_network();
      std::array<pollfd, 2> watched{{{signals.get(), POLLIN, 0}, {socket_.get(), POLLIN, 0}}};
      if (::poll(watched.data(), watched.size(), has_network ? -1 : kHelperRestartMilliseconds) == 0)
        (void)helper_->start();  // the next check notices a failure
      if (watched[1].revents != 0 && !answer_host_socket(socket_.get())) socket_.reset();
      for (signalfd_siginfo signal{}; ::read(signals.get(), &signal, sizeof signal) > 0;)
        if (signal.ssi_signo != SIGCHLD) ::kill(child_, SIGTERM);
    }
  }

 private:
  bool has_node() const { return isolation_ == Isolation::kNode; }

  // The child cannot move the launcher, which is outside its PID namespace.
  Result<void> prepare_node(const std::string& cgroup) {
    MK_TRY(host::evacuate_cgroup(cgroup, "init"));
    MK_TRY(helper_.emplace(child_).start());
    return helper_->wait_for_default_route();
  }

  bool check_network() {
    const auto running = helper_ ? helper_->check_running() : ok();
    if (!running.ok() &&
        std::exchange(helper_failure_, running.error().message()) != running.error().message())
      Log("node").warn("pods cannot reach the outside, will retry", "why", helper_failure_);
    return running.ok();
  }

  const Isolation isolation_;
  UniqueFd socket_;
  pid_t child_ = -1;
  std::optional<NetworkHelper> helper_;
  std::string helper_failure_;  // the last one in the log
};

}  // namespace

Result<int> launch_in_namespaces(Isolation isolation, std::vector<std::string> words) {
  std::signal(SIGCHLD, SIG_DFL);  // an inherited SIG_IGN would discard the exit code
  Launcher launcher(isolation);
  MK_TRY(launcher.start(std::move(words)));
  return launcher.serve();
}

}  // namespace mk::rootless

#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>

#include "admin.h"
#include "commands.h"
#include "mk/base/files.h"
#include "mk/base/real_path.h"
#include "mk/base/sys.h"
#include "mk/base/wait_status.h"
#include "mk/cmd/verbs.h"
#include "protections.h"
#include "throwaway_server.h"
#include "usage.h"

// `mk run`: runs a program against a cluster that exists only for it.
namespace mk::cmd {
namespace {

// As env(1) and timeout(1) have them.
constexpr int kClusterFailed = 125, kNotExecutable = 126, kNotFound = 127, kSignalBase = 128;
constexpr int kNodesMax = 250;  // the default pod range has 256 node ranges

class RunFlags : public NodeFlags {
 public:
  RunFlags() {
    flags()
        .number("nodes", nodes, "number of simulated nodes, whose pods become Ready without containers")
        .boolean("api-only", api_only, "run no controllers and no scheduler, as envtest does")
        .text("log-file", log_file, "file to append the server's log to");
  }

  Result<void> read_own(const std::vector<std::string>& arguments) {
    std::vector<std::string> others;
    MK_TRY(flags().read_arguments(arguments, others));
    if (!others.empty()) return Error(Reason::kInvalid, "put -- before the program " + others.front());
    for (const Flag& flag : flags().all())
      if (flag.named && flag.name != "help" && std::ranges::count(command_named("run").flags, flag.name) == 0)
        return Error(Reason::kInvalid, "--" + flag.name + " does not apply to a throwaway cluster");
    if (nodes < 0 || nodes > kNodesMax)
      return Error(Reason::kInvalid, "--nodes must be between 0 and " + std::to_string(kNodesMax));
    if (api_only && nodes > 0)
      return Error(Reason::kInvalid, "--nodes needs the controllers, which --api-only turns off");
    const auto unapplied = unapplied_protections(*this, true);
    return unapplied.empty() ? ok() : Error(Reason::kInvalid, unapplied.front());
  }

  int nodes = 0;
  bool api_only = false;
  std::string log_file;
};

// The directory comes last in PATH, so a kubectl that is installed wins.
void export_cluster(const ThrowawayServer& server) {
  sys::setenv("KUBECONFIG", server.kubeconfig(), 1);
  sys::setenv("USE_EXISTING_CLUSTER", "true", 1);  // for controller-runtime's envtest
  const std::string programs = server.directory() + "/bin";
  const char* const path = std::getenv("PATH");
  if (make_dirs(programs).ok() && sys::symlink(real_path("/proc/self/exe"), programs + "/kubectl") == 0)
    sys::setenv("PATH", std::string(path == nullptr ? "/usr/bin:/bin" : path) + ":" + programs, 1);
}

[[noreturn]] void become_program(std::vector<std::string> words, const sigset_t& mask) {
  ::prctl(PR_SET_PDEATHSIG, SIGTERM);
  std::signal(SIGPIPE, SIG_DFL);
  ::sigprocmask(SIG_SETMASK, &mask, nullptr);
  const std::vector<char*> argv = c_strings(words);
  ::execvp(argv[0], argv.data());
  const int cause = errno;
  std::fprintf(stderr, "mk run: %s: %s\n", argv[0], std::strerror(cause));
  std::_Exit(cause == ENOENT ? kNotFound : kNotExecutable);
}

// Forwards the signals that a process has sent. The terminal sends its own to the program directly.
int wait_for_program(pid_t program, const sigset_t& signals) {
  int status = 0;
  while (::waitpid(program, &status, WNOHANG) == 0) {
    siginfo_t info{};
    const int signal = ::sigwaitinfo(&signals, &info);
    if (signal > 0 && signal != SIGCHLD && (info.si_code != SI_KERNEL || signal == SIGHUP))
      ::kill(program, signal);
  }
  return exit_code_of(status);
}

int run_in_cluster(const RunFlags& flags, std::vector<std::string> program) {
  // No signal may end this process before it has removed the directory.
  sigset_t signals, before;
  sigemptyset(&signals);
  for (const int each : {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGCHLD}) sigaddset(&signals, each);
  ::sigprocmask(SIG_BLOCK, &signals, &before);
  std::signal(SIGCHLD, SIG_DFL);  // an inherited SIG_IGN would discard the exit status

  instance::Options options = flags.options();
  options.simulated_nodes = flags.nodes;
  if (flags.api_only) {
    options.is_api_only = options.disable_scheduler = true;
    // No controller creates the service account that this plugin requires of a pod.
    options.kube_apiserver_arg.insert(options.kube_apiserver_arg.begin(),
                                      "disable-admission-plugins=ServiceAccount");
  }
  ThrowawayServer server;
  auto state = server.start(std::move(options), flags.log_file);
  const timespec now{};
  for (int signal = 0; (signal = ::sigtimedwait(&signals, nullptr, &now)) > 0;)
    if (signal != SIGCHLD) return kSignalBase + signal;
  int code = 0;
  if (state.ok()) {
    export_cluster(server);
    const pid_t pid = ::fork();
    if (pid == 0) become_program(std::move(program), before);
    if (pid > 0) code = wait_for_program(pid, signals);
    state = pid > 0 ? server.check_running() : Error(Reason::kInternalError, std::strerror(errno));
  }
  if (state.ok()) return code;
  fail("run", state.error());
  return code == 0 ? kClusterFailed : code;
}

}  // namespace

int run_program(std::vector<std::string> arguments) {
  const auto dashes = std::ranges::find(arguments, "--");
  RunFlags flags;
  const auto read = flags.read_own({arguments.begin(), dashes});
  if (!read.ok()) return refuse_usage("run", read.error().message());
  if (flags.wants_help()) return show_help("run", flags.flags());
  if (arguments.end() - dashes < 2) return refuse_usage("run", "a program must follow --");
  return run_in_cluster(flags, {dashes + 1, arguments.end()});
}

}  // namespace mk::cmd

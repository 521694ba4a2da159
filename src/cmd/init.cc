#include "init.h"

#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <optional>

#include "json_output.h"
#include "mk/base/files.h"
#include "mk/base/user_namespace.h"
#include "mk/base/wait_status.h"
#include "mk/cmd/main.h"
#include "mk/instance/runtime_options.h"
#include "mk/node/container.h"
#include "node_flags.h"

// mk waits for its own children by pid, so the process that reaps all others has to be another one.
namespace mk::cmd {
namespace {

// Returns the settings of a command that runs containers. The command itself reports a mistake in them.
std::optional<instance::Options> options_of_node(const std::vector<std::string>& arguments) {
  if (arguments.size() < 2) return std::nullopt;
  const std::string& verb = arguments[1];
  if (verb != "server" && verb != "agent" && verb != "check") return std::nullopt;
  std::vector<std::string> words(arguments.begin() + 2, arguments.end());
  if (verb == "check") (void)take_json_flag(words);
  NodeFlags flags(verb == "server");
  if (!flags.read(std::move(words)).ok() || flags.wants_help()) return std::nullopt;
  if (flags.options().disable_agent && verb == "server") return std::nullopt;
  return flags.options();
}

class ContainerInit {
 public:
  // Process 1 receives only the signals that it handles or blocks.
  ContainerInit() {
    sigemptyset(&signals_);
    for (const int each : {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGCHLD}) sigaddset(&signals_, each);
    ::sigprocmask(SIG_BLOCK, &signals_, &mask_before_);
    std::signal(SIGCHLD, SIG_DFL);  // an inherited SIG_IGN would discard the exit status
  }

  // The child does not call exec, which would put the secrets among its arguments into the process list.
  int run(const std::vector<std::string>& arguments) const {
    const pid_t child = ::fork();
    if (child > 0) return reap_until_exit_of(child);
    if (child < 0) {
      std::perror("mk-init: fork");
      return 1;
    }
    ::prctl(PR_SET_NAME, "mk");
    ::sigprocmask(SIG_SETMASK, &mask_before_, nullptr);
    std::exit(main(arguments));
  }

 private:
  int reap_until_exit_of(pid_t child) const {
    for (;;) {
      int status = 0;
      for (pid_t ended = 0; (ended = ::waitpid(-1, &status, WNOHANG)) > 0;)
        if (ended == child) return exit_code_of(status);
      siginfo_t info{};
      const int signal = ::sigwaitinfo(&signals_, &info);
      // A terminal sends its signals to the child too, except for the hangup.
      if (signal > 0 && signal != SIGCHLD && (info.si_code != SI_KERNEL || signal == SIGHUP))
        ::kill(child, signal);
    }
  }

  sigset_t signals_{}, mask_before_{};
};

}  // namespace

int run_as_init(std::vector<std::string> arguments) {
  const ContainerInit init;
  arguments[0] = "mk";
  const auto options = options_of_node(arguments);
  if (!options) return init.run(arguments);
  // The launcher of --rootless has prepared its namespaces.
  if (const auto prepared = is_rootless() ? ok() : node::prepare_container(*options); !prepared.ok()) {
    std::fprintf(stderr, "mk %s: this container cannot run pods (%s); start it with --privileged%s\n",
                 arguments[1].c_str(), prepared.error().message().c_str(),
                 arguments[1] == "server" ? ", or give mk --disable-agent for a control plane alone" : "");
    return 1;
  }
  const int exit_code = init.run(arguments);
  // The kernel kills all pods when this process exits. Without records, the node has not started.
  if (arguments[1] != "check" && file_exists(instance::run_dir(*options) + "/pods")) {
    arguments[1] = "stop-pods";
    (void)init.run(arguments);
  }
  return exit_code;
}

}  // namespace mk::cmd

#include <sys/stat.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>

#include "doctor.h"
#include "json_output.h"
#include "mk/base/c_string.h"
#include "mk/base/journal.h"
#include "mk/base/strings.h"
#include "mk/cmd/flags.h"
#include "mk/cmd/verbs.h"
#include "mk/instance/health_notes.h"
#include "mk/instance/options.h"
#include "mk/membership/membership.h"
#include "mk/node/commands.h"
#include "mk/node/health.h"
#include "mk/node/own_programs.h"
#include "mk/preflight/preflight.h"
#include "mk/rootless/rootless.h"
#include "node_flags.h"
#include "progress.h"
#include "protections.h"
#include "service_settings.h"
#include "settings_in_force.h"
#include "usage.h"

// server, agent, check, leave, stop-pods and cleanup: the verbs that are a node of the cluster.
namespace mk::cmd {
namespace {

using Run = int (*)(instance::Options);

int refuse_start(const char* command, const std::string& why) {
  std::fprintf(stderr, "%smk %s: %s\n", journal_prefix(LogLevel::kError), command, why.c_str());
  return 2;
}

// A control plane alone, and the reset of its store, need no user namespace.
bool needs_namespaces(const instance::Options& options) {
  return options.rootless && ::geteuid() != 0 && !options.disable_agent && !options.cluster_reset;
}

constexpr const char* kRootlessJoin =
    "--rootless cannot be combined with --join: other nodes could not reach its pods";

// Returns the exit code if the command ends here.
std::optional<int> prepare_command(const char* command, const NodeFlags& flags, bool ends_pods) {
  if (flags.wants_help()) return show_help(command, flags.flags());
  if (!flags.positional().empty())
    return refuse_start(command, "unexpected \"" + flags.positional().front() + "\"");
  ::umask(022);
  const auto offered =
      node::offer_own_programs(node::own_programs(), flags.options().prefer_bundled_bin && !ends_pods);
  if (!offered.ok()) return refuse_start(command, offered.error().message());
  // Programs that mk starts have no use for them. A rootless mk starts itself again first.
  if (!needs_namespaces(flags.options()))
    for (const std::string& variable : flags.flags().secret_variables()) ::unsetenv(c_string(variable));
  return std::nullopt;
}

int run_with_options(const char* command, std::vector<std::string> arguments, Run run) {
  NodeFlags flags(run == node::run_server);
  if (const auto read = flags.read(arguments); !read.ok())
    return refuse_start(command, read.error().message());
  const bool ends_pods = run == node::clean_up || run == node::stop_pods;  // with what is there
  if (const auto code = prepare_command(command, flags, ends_pods)) return *code;
  if (run == node::run_server && needs_namespaces(flags.options())) {
    if (!flags.options().join.empty()) return refuse_start(command, kRootlessJoin);
    arguments.insert(arguments.begin(), command);
    return rootless::run_rootless_server(flags.options(), arguments);
  }
  instance::Options options = flags.options();
  const ProblemReporter problems;
  if (run == node::run_server || run == node::run_agent) {
    instance::open_health_notes(options.data_dir);
    if (!options.disable_agent && !options.witness) instance::note_node_network();
    node::note_start_inputs(flags.config_file());
    note_running_settings(flags.flags());
    if (!options.cluster_reset) node::note_start_method();
    auto checked = check_protections(flags, run == node::run_server);
    if (!checked.ok()) {
      instance::set_health_note(instance::HealthNote::kFailure,
                                "mk failed to start: " + checked.error().message());
      return refuse_start(command, checked.error().message());
    }
    options = std::move(checked).value();
    flags.report(problems);
  }
  std::optional<Progress> progress;
  if (run == node::stop_pods) progress.emplace("stopping pods");
  const int code = run(std::move(options));
  progress.reset();
  if (code == 1 && ends_pods)
    std::fprintf(stderr, "  (worked on %s; --data-dir names another data directory)\n",
                 flags.options().data_dir.c_str());
  return code;
}

Result<void> check_start(const NodeFlags& flags, NodeRole role) {
  MK_TRY(accept_settings(flags, role == NodeRole::kServer));
  MK_TRY(node::check_settings(flags.options(), role));
  const auto& misses = flags.flags().near_misses();
  return misses.empty() ? ok() : Result<void>(Error(Reason::kInvalid, join(misses, "\n")));
}

}  // namespace

int server(std::vector<std::string> arguments) {
  return run_with_options("server", with_service_settings(std::move(arguments)), node::run_server);
}
int agent(std::vector<std::string> arguments) {
  return run_with_options("agent", std::move(arguments), node::run_agent);
}
int check(std::vector<std::string> arguments) {
  const auto is_json = take_json_flag(arguments);
  if (!is_json.ok()) return refuse_usage("check", is_json.error().message());
  const bool is_upgrade = std::erase(arguments, "--upgrade") > 0;
  NodeFlags flags(true);
  const auto role = read_as_service(flags, arguments);
  if (!role.ok()) return refuse_start("check", role.error().message());
  if (const auto code = prepare_command("check", flags, false)) return *code;
  if (is_upgrade) return preflight::check_upgrade(flags.options(), *is_json, check_blocked_routes);
  if (needs_namespaces(flags.options())) {
    if (!flags.options().join.empty()) return refuse_start("check", kRootlessJoin);
    arguments.insert(arguments.begin(), "check");
    if (*is_json) arguments.insert(arguments.end(), {"-o", "json"});
    return rootless::run_rootless_check(flags.options(), arguments, *is_json);
  }
  return preflight::check(flags.options(), *is_json, check_start(flags, *role));
}
int cleanup(std::vector<std::string> arguments) {
  return run_with_options("cleanup", std::move(arguments), node::clean_up);
}
int leave(std::vector<std::string> arguments) {
  return run_with_options("leave", with_node_service_settings(std::move(arguments)), membership::leave);
}
int stop_pods(std::vector<std::string> arguments) {
  return run_with_options("stop-pods", std::move(arguments), node::stop_pods);
}

}  // namespace mk::cmd

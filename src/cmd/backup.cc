#include "mk/backup/backup.h"

#include <fmt/core.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <csignal>
#include <cstring>

#include "admin.h"
#include "backup_job.h"
#include "json_output.h"
#include "mk/api/cron.h"
#include "mk/base/strings.h"
#include "mk/base/terminal_text.h"
#include "mk/base/wait_status.h"
#include "mk/cmd/verbs.h"
#include "mk/instance/services.h"
#include "progress.h"
#include "service_settings.h"
#include "usage.h"
#include "volume_operations.h"

// `mk backup`: list, password and the restore of a site need no running server.
namespace mk::cmd {
namespace {

struct RestoreFlags {
  bool site = false, start = false, in_place = false, is_dry_run = false, skips_checks = false;
  std::string node, claim, ns, as, to_ns, at;
  int number = 0;

  void declare(FlagSet& flags) {
    flags.boolean("site", site, "restore the whole site");
    flags.boolean("start", start, "enable and start mk's service after the site's restore");
    flags.text("node", node, "restore what this node has lost");
    flags.text("claim", claim, "restore this claim");
    flags.text("namespace", ns, "restore the claims of this namespace");
    flags.boolean("in-place", in_place, "stop the pods of a claim that exists, and replace its data");
    flags.boolean("dry-run", is_dry_run, kDryRunHelp);
    flags.boolean("skip-checks", skips_checks, kSkipChecksHelp);
    flags.text("as", as, "restore the claim under this name");
    flags.text("to-namespace", to_ns, "restore the claims into this namespace");
    flags.text("at", at,
               "restore the newest backup up to this local time, such as 2027-03-01 or \"2027-03-01 14:00\"");
    flags.number("number", number, "restore this backup of `mk backup list`");
  }

  bool is_empty() const {
    return !site && !start && !in_place && !is_dry_run && !skips_checks && number == 0 &&
           (node + claim + ns + as + to_ns + at).empty();
  }

  Result<void> check() const {
    const auto count = [](std::initializer_list<bool> given) { return std::ranges::count(given, true); };
    if (count({site, !node.empty(), !claim.empty(), !ns.empty()}) != 1)
      return Error(Reason::kInvalid, "give one of --site, --node, --claim and --namespace");
    if (start && !site) return Error(Reason::kInvalid, "--start needs --site");
    if (site && (is_dry_run || skips_checks))
      return Error(Reason::kInvalid, "--site has no --dry-run and no --skip-checks");
    const bool is_beside = !as.empty() || !to_ns.empty();
    if ((!as.empty() && claim.empty()) || ((is_beside || in_place) && claim.empty() && ns.empty()) ||
        (is_beside && in_place))
      return Error(Reason::kInvalid,
                   "--as needs --claim; --to-namespace and --in-place need --claim or --namespace, and "
                   "exclude each other");
    return ok();
  }
};

// A date stands for its end, and a minute for its last second.
Result<std::string> parse_until(std::string text) {
  constexpr std::string_view kEndOfDay = "0000-00-00T23:59:59";
  if (text.empty()) return text;
  if (text.size() > 10 && text[10] == ' ') text[10] = 'T';
  if (const auto exact = rt::parse_time(text)) return rt::format_time(*exact);
  const auto wall =
      rt::parse_time(text + std::string(kEndOfDay.substr(std::min(text.size(), kEndOfDay.size()))) + "Z");
  if (!wall || text.size() < 10)
    return Error(Reason::kInvalid,
                 "--at must be a time such as 2027-03-01, \"2027-03-01 14:00\" or 2027-03-01T13:00:00Z");
  const api::Seconds instant =
      api::TimeZone::local().from_local(std::chrono::seconds(rt::unix_seconds(*wall)));
  return rt::format_time(rt::WallTime(instant.time_since_epoch()));
}

// They leave the exit code as it is, because nobody has asked for that data.
void print_omissions(const api::Json& result) {
  for (const api::Json& each : api::list(result, "omitted")) {
    const auto text = [&each](std::string_view key) { return terminal_text(api::str(each, key)); };
    const std::string subject = text("claim").empty() ? "volume " + text("volume")
                                                      : "claim " + text("namespace") + "/" + text("claim");
    fmt::print("{} {}: {}\n", text("kind") == "NotIncluded" ? "NOT saved:" : "skipped", subject,
               text("reason"));
  }
  for (const std::string& note : api::strings(result, "notes")) fmt::print("note: {}\n", terminal_text(note));
}

int back_up_now(const AdminFlags& flags, bool is_json) {
  const auto result = run_backup_job(flags.kubeconfig(), "now", {});
  const int exit_code = print_entries(result, "saved", is_json);
  if (!result.ok() || is_json) return exit_code;
  const std::int64_t number = api::num(*result, "number");
  print_omissions(*result);
  fmt::print("made backup {}\n", number);
  if (number == 1)
    std::puts(
        "A restore on another machine needs the output of `mk backup password`. Keep it outside the "
        "cluster.");
  return exit_code;
}

int print_backups(const instance::Options& options, bool is_json) {
  auto listed = with_progress("listing", [&] { return backup::list_backups(options); });
  if (!listed.ok()) return fail("backup", listed.error());
  if (is_json) {
    print_json_items(std::move(*listed));
    return 0;
  }
  fmt::print("{:>6}  {:<20}  {:>7}  {:>8}  {:>8}  {}\n", "NUMBER", "TIME", "VOLUMES", "SIZE", "PROBLEMS",
             "SERVER");
  for (const api::Json& each : *listed)
    fmt::print("{:>6}  {:<20}  {:>7}  {:>8}  {:>8}  {}\n", api::num(each, "number"),
               terminal_text(api::str(each, "time")), api::num(each, "volumes"),
               size_text(api::num(each, "bytes")), api::num(each, "problems"),
               terminal_text(api::str(each, "server")));
  return 0;
}

// A service with another data directory would create an empty cluster, and one with another configuration
// file would lack the restored settings.
Result<void> check_startable(const std::vector<std::string>& own_arguments) {
  // with_service_settings() takes a verb after a flag of the restore for its value.
  if (own_arguments.front() != "restore")
    return Error(Reason::kInvalid, "--start needs `restore` before all flags");
  AdminFlags own;
  RestoreFlags what;
  what.declare(own.flags());
  std::vector<std::string> words;
  MK_TRY(own.flags().read_environment());
  MK_TRY(own.flags().read_arguments(own_arguments, words));
  if (own.flags().is_named("data-dir") || own.flags().is_named("config"))
    return Error(Reason::kInvalid,
                 "--start uses the service's --data-dir and --config; give them to the install script, and "
                 "not to this command");
  if (::geteuid() != 0 || !instance::has_server_service())
    return Error(Reason::kInvalid,
                 "--start needs root, and the service of a server; the install script creates it with "
                 "INSTALL_MK_SKIP=start");
  return ok();
}

int restore_site_here(const instance::Options& options, const backup::Choice& choice) {
  return with_progress("restoring", [&] { return backup::restore_site(options, choice); });
}

// The restore holds its locks until its process ends, and the service needs them. No thread runs yet.
int restore_site_and_start(const instance::Options& options, const backup::Choice& choice) {
  const pid_t child = ::fork();
  if (child == 0) {
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    std::exit(restore_site_here(options, choice));
  }
  int status = 0;
  if (child < 0 || ::waitpid(child, &status, 0) < 0)
    return fail("backup", Error(Reason::kInternalError, std::strerror(errno)).wrap("run the restore"));
  if (status != 0) return exit_code_of(status);
  const auto probe = [&options]() -> Result<void> {
    MK_TRY(ask_server(options.paths().admin_kubeconfig(),
                      Question{"GET", "/api/v1/namespaces/kube-system", "", 5}));
    return ok();
  };
  auto started = with_progress("starting mk", [&] { return instance::start_service_and_wait("mk", probe); });
  if (!started.ok())
    return fail("backup", std::move(started).error().wrap(
                              "the site is restored, but mk does not answer yet (see `mk doctor`)"));
  std::puts("mk's service is enabled and runs, so you need not start it.");
  return 0;
}

int restore_backup(const AdminFlags& flags, const RestoreFlags& what, const std::string& until,
                   bool is_json) {
  if (what.start) return restore_site_and_start(flags.options(), {what.number, until});
  if (what.site) return restore_site_here(flags.options(), {what.number, until});
  const api::Key claim = what.claim.empty() ? api::Key(what.ns, "") : claim_key(what.claim);
  return run_volume_operation(flags.kubeconfig(),
                              {.type = mk::volumes::OperationType::kRestore,
                               .ns = claim.ns,
                               .claim = claim.name,
                               .node = what.node,
                               .to_ns = what.to_ns,
                               .to_claim = what.as,
                               .in_place = what.in_place,
                               .number = what.number,
                               .until = until,
                               .skips_checks = what.skips_checks},
                              what.is_dry_run, is_json);
}

int run_quiet_job(const AdminFlags& flags, const std::string& verb, const api::JsonObject& request,
                  const std::string& success, bool is_json) {
  const auto result = run_backup_job(flags.kubeconfig(), verb, request);
  if (!result.ok()) return fail("backup", result.error());
  std::puts(is_json ? api::to_json(*result).c_str() : success.c_str());
  return 0;
}

int print_password(const instance::Options& options, bool is_json) {
  const auto password = backup::show_password(options);
  if (!password.ok()) return fail("backup", password.error());
  if (is_json)
    print_json(api::JsonObject{{"password", *password}});
  else
    std::puts(password->c_str());
  return 0;
}

}  // namespace

int backups(std::vector<std::string> arguments) {
  AdminFlags flags;
  RestoreFlags what;
  what.declare(flags.flags());
  const Invocation call = read_invocation("backup", flags, arguments, with_service_settings);
  if (call.exit_code) return *call.exit_code;
  const std::string& verb = call.subcommand;
  if (verb == "restore") {
    const auto until = parse_until(what.at);
    Result<void> valid = until.ok() ? what.check() : until.error();
    if (valid.ok() && what.start) valid = check_startable(arguments);
    if (!valid.ok()) return refuse_usage("backup", valid.error().message());
    if (what.site && call.is_json) return refuse_usage("backup", "--site has no JSON output");
    return restore_backup(flags, what, *until, call.is_json);
  }
  if (!what.is_empty()) return refuse_usage("backup", "only `mk backup restore` selects what to restore");
  if (verb == "now") return back_up_now(flags, call.is_json);
  if (verb == "list") return print_backups(flags.options(), call.is_json);
  if (verb == "check")
    return run_quiet_job(flags, verb, {}, "all backups were read, and are intact", call.is_json);
  if (verb == "password") return print_password(flags.options(), call.is_json);
  const auto number = parse_int(call.operands.at(0));
  if (!number) return refuse_usage("backup", "NUMBER must be one that `mk backup list` shows");
  return run_quiet_job(flags, verb, {{"number", *number}}, "deleted backup " + call.operands[0],
                       call.is_json);
}

}  // namespace mk::cmd

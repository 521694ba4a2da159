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
#include "backup_browse.h"
#include "backup_job.h"
#include "backup_objects.h"
#include "backup_stream.h"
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

// `mk backup`: list, password and the restore of a site also work without a running server.
namespace mk::cmd {
namespace {

struct RestoreFlags {
  bool site = false, start = false, in_place = false, is_dry_run = false, skips_checks = false;
  std::string node, claim, ns, as, to_ns, at;
  int number = 0;
  bool with_objects = false, is_partial = false, is_trial = false;
  std::vector<std::string> objects;
  std::string plan, line;
  bool activates = false;

  void declare(FlagSet& flags) {
    flags.boolean("site", site, "restore the whole site");
    flags.boolean("start", start, "enable and start mk's service after the site's restore");
    flags.boolean("trial", is_trial, "restore the site as a copy that cannot act on the outside");
    flags.text("line", line,
               "with --site: the line of backups to take, if several servers have continued the site");
    flags.text("node", node, "restore what this node has lost");
    flags.text("claim", claim, "restore this claim");
    flags.text("namespace", ns, "restore the claims of this namespace");
    flags.boolean("in-place", in_place, "stop the pods of a claim that exists, and replace its data");
    flags.boolean("with-objects", with_objects, "also restore the objects that the namespace lacks");
    flags.list("object", objects,
               "with --with-objects: restore only this KIND/NAME, and what a workload needs");
    flags.text("plan", plan, "with --with-objects: consent to the plan that --dry-run has printed");
    flags.boolean("activate", activates,
                  "with --with-objects: give a copy its routes, schedules and network");
    flags.boolean("partial", is_partial,
                  "restore the readable files of a damaged backup, and list the others");
    flags.boolean("dry-run", is_dry_run, kDryRunHelp);
    flags.boolean("skip-checks", skips_checks, kSkipChecksHelp);
    flags.text("as", as, "restore the claim under this name");
    flags.text("to-namespace", to_ns, "restore the claims into this namespace");
    flags.text("at", at,
               "use the newest backup up to this local time, such as 2027-03-01 or \"2027-03-01 14:00\"");
    flags.number("number", number, "use this backup of `mk backup list`");
  }

  bool is_empty() const {
    return !site && !start && !is_trial && !in_place && !is_dry_run && !skips_checks && !with_objects &&
           !is_partial && number == 0 && (node + claim + ns + as + to_ns + at + line).empty() &&
           !chooses_objects();
  }

  bool chooses_objects() const { return !objects.empty() || !plan.empty() || activates; }

  Result<void> check() const {
    const auto count = [](std::initializer_list<bool> given) { return std::ranges::count(given, true); };
    if (count({site, !node.empty(), !claim.empty(), !ns.empty()}) != 1)
      return Error(Reason::kInvalid, "give one of --site, --node, --claim and --namespace");
    if (with_objects && (ns.empty() || in_place))
      return Error(Reason::kInvalid, "--with-objects needs --namespace, and excludes --in-place");
    if (chooses_objects() && !with_objects)
      return Error(Reason::kInvalid, "--object, --plan and --activate need --with-objects");
    if (start && !site) return Error(Reason::kInvalid, "--start needs --site");
    if ((is_trial || !line.empty()) && !site)
      return Error(Reason::kInvalid, "--trial and --line need --site");
    if (site && (is_dry_run || skips_checks))
      return Error(Reason::kInvalid, "--site has no --dry-run and no --skip-checks");
    if (is_partial && with_objects)
      return Error(Reason::kInvalid,
                   "restore damaged claims with --partial first, and then use --with-objects");
    if (is_partial && (claim + ns).empty())
      return Error(Reason::kInvalid, "--partial needs --claim or --namespace");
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

// Omissions do not change the exit code, because repeating the command would not save them.
void print_omissions(const api::Json& result) {
  for (const api::Json& each : api::list(result, "omitted")) {
    const auto text = [&each](std::string_view key) { return one_line(api::str(each, key)); };
    const std::string subject = text("claim").empty() ? "volume " + text("volume")
                                                      : "claim " + text("namespace") + "/" + text("claim");
    fmt::print("{} {}: {}\n", text("kind") == "NotIncluded" ? "NOT saved:" : "skipped", subject,
               text("reason"));
  }
  for (const api::Json& each : api::list(result, "unsaved"))
    fmt::print("NOT saved: {}: {}\n", one_line(api::str(each, "subject")),
               one_line(api::str(each, "reason")));
  for (const std::string& note : api::strings(result, "notes")) fmt::print("note: {}\n", terminal_text(note));
}

int print_made(const api::Json& result) {
  const std::string address = terminal_text(api::str(result, "destination")),
                    error = terminal_text(api::str(result, "error"));
  if (!error.empty()) return fail("backup", Error(Reason::kInternalError, error).wrap(address));
  const int exit_code = print_entries(result, "saved", false);
  const std::int64_t number = api::num(result, "number");
  print_omissions(result);
  fmt::print("made backup {}{}{}\n", number, address.empty() ? "" : " in ", address);
  if (number == 1)
    std::puts(
        "A restore on another machine needs the output of `mk backup password`. Keep it outside the "
        "cluster.");
  return exit_code;
}

int back_up_now(const AdminFlags& flags, bool is_json) {
  const auto result = run_backup_job(flags.kubeconfig(), "now", {});
  if (!result.ok()) return fail("backup", result.error());
  api::JsonArray all = api::list(*result, "destinations");
  if (all.empty()) all.push_back(*result);
  if (is_json) std::puts(api::to_json(*result).c_str());
  int exit_code = 0;
  for (const api::Json& each : all) {
    if (!is_json) exit_code |= print_made(each);
    const auto is_failed = [](const api::Json& part) {
      return !api::str(part, "error").empty() || !api::str(part, "inconsistency").empty();
    };
    if (is_failed(each) || std::ranges::any_of(api::list(each, "items"), is_failed)) exit_code = 1;
  }
  return exit_code;
}

// The server answers, unless it does not run, is of an earlier release, or has other backups than those that
// are meant.
Result<api::Json> ask_or_read(const AdminFlags& flags, const std::vector<std::string>& own_arguments,
                              const std::string& verb, const std::function<Result<api::Json>()>& read) {
  const bool is_remote = flags.names_cluster();
  const auto names = [&own_arguments](std::string_view flag) {
    return std::ranges::any_of(own_arguments,
                               [flag](const std::string& each) { return each.starts_with(flag); });
  };
  if (names("--backup-destination") || names("--backup-password-file")) return read();
  const std::vector<std::string>& own = flags.options().backup_destinations;
  auto answer = run_backup_job(flags.kubeconfig(), verb, {});
  if (answer.ok() ? is_remote || own.empty() || api::strings(*answer, "destinations") == own : is_remote)
    return answer;
  auto local = read();
  return local.ok() || answer.ok() || !own.empty() ? local : answer;
}

int print_backups(const AdminFlags& flags, const std::vector<std::string>& own_arguments, bool is_json) {
  const auto listed = ask_or_read(flags, own_arguments, "list", [&flags] {
    return with_progress("listing", [&flags] { return backup::list_backups(flags.options()); });
  });
  if (!listed.ok()) return fail("backup", listed.error());
  for (const std::string& note : api::strings(*listed, "notes"))
    fmt::print(stderr, "warning: {}\n", terminal_text(note));
  if (is_json) {
    print_json_items(api::list(*listed, "items"));
    return 0;
  }
  static constexpr char kRow[] = "{:>6}  {:<20}  {:>7}  {:>8}  {:>8}  {:<16}  {:<10}  {}\n";
  fmt::print(kRow, "NUMBER", "TIME", "VOLUMES", "SIZE", "PROBLEMS", "SERVER", "STATE", "DESTINATION");
  for (const api::Json& each : api::list(*listed, "items"))
    fmt::print(kRow, api::num(each, "number"), terminal_text(api::str(each, "time")),
               api::num(each, "volumes"), size_text(api::num(each, "bytes")), api::num(each, "problems"),
               terminal_text(api::str(each, "server")), terminal_text(api::str(each, "state", "Unknown")),
               terminal_text(api::str(each, "destination")));
  return 0;
}

// Prints each text of the result's list `key`, and then the ways out of the operations.
int run_listing_job(const AdminFlags& flags, const std::string& verb, const char* key, const char* nothing,
                    bool is_json) {
  const auto result = run_backup_job(flags.kubeconfig(), verb, {});
  if (!result.ok()) return fail("backup", result.error());
  if (is_json) {
    print_json(*result);
    return 0;
  }
  if (api::list(*result, key).empty()) std::puts(nothing);
  for (const std::string& each : api::strings(*result, key)) fmt::print("{}: {}\n", key, terminal_text(each));
  for (const std::string& each : api::strings(*result, "operations"))
    fmt::print("A restore or a move continues. {}\n", terminal_text(each));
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

int restore_site_here(const instance::Options& options, const backup::Choice& choice,
                      backup::SitePurpose purpose) {
  return with_progress("restoring", [&] { return backup::restore_site(options, choice, purpose); });
}

// The restore holds its locks until its process ends, and the service needs them. No thread runs yet.
int restore_site_and_start(const instance::Options& options, const backup::Choice& choice,
                           backup::SitePurpose purpose) {
  const pid_t child = ::fork();
  if (child == 0) {
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    std::exit(restore_site_here(options, choice, purpose));
  }
  int status = 0;
  if (child < 0 || ::waitpid(child, &status, 0) < 0)
    return fail("backup", Error(Reason::kInternalError, std::strerror(errno)).wrap("run the restore"));
  if (status != 0) return exit_code_of(status);
  const auto probe = [&options]() -> Result<void> {
    MK_TRY(ask_server({options.paths().admin_kubeconfig()},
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
  const auto purpose = what.is_trial ? backup::SitePurpose::kTrial : backup::SitePurpose::kReplacement;
  if (what.start) return restore_site_and_start(flags.options(), {what.number, until, what.line}, purpose);
  if (what.site) return restore_site_here(flags.options(), {what.number, until, what.line}, purpose);
  if (what.with_objects)
    return restore_with_objects(
        flags.kubeconfig(),
        {what.ns, what.to_ns, what.number, until, what.skips_checks, what.objects, what.plan, what.activates},
        what.is_dry_run, is_json);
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
                               .skips_checks = what.skips_checks,
                               .is_partial = what.is_partial},
                              what.is_dry_run, is_json);
}

int run_quiet_job(const AdminFlags& flags, const std::string& verb, const api::JsonObject& request,
                  const std::string& success, bool is_json) {
  const auto result = run_backup_job(flags.kubeconfig(), verb, request);
  if (!result.ok()) return fail("backup", result.error());
  std::puts(is_json ? api::to_json(*result).c_str()
                    : (success + terminal_text(api::str(*result, "exception"))).c_str());
  return 0;
}

int print_password(const AdminFlags& flags, const std::vector<std::string>& own_arguments, bool is_json) {
  std::optional<std::string> local;
  const auto answer = ask_or_read(flags, own_arguments, "sealed-password", [&]() -> Result<api::Json> {
    MK_ASSIGN(local, backup::show_password(flags.options()));
    return api::Json();
  });
  if (!answer.ok()) return fail("backup", answer.error());
  const auto shown = local ? *local : backup::unseal_password(flags.options(), *answer);
  if (!shown.ok()) return fail("backup", shown.error());
  // The server ends the finding BackupPasswordNotSaved with its next report, which this request causes.
  if (!local) (void)ask_server(flags.kubeconfig(), Question{"GET", "/mk/v1/backup"});
  const std::string& password = *shown;
  if (is_json)
    print_json(api::JsonObject{{"password", password}});
  else
    std::puts(password.c_str());
  return 0;
}

}  // namespace

int backups(std::vector<std::string> arguments) {
  AdminFlags flags;
  RestoreFlags what;
  what.declare(flags.flags());
  bool is_foreign = false;
  flags.flags().boolean("foreign", is_foreign, "delete the backup that another line of the site has made");
  const Invocation call = read_invocation("backup", flags, arguments, with_service_settings);
  if (call.exit_code) return *call.exit_code;
  const std::string& verb = call.subcommand;
  if (is_foreign && verb != "delete")
    return refuse_usage("backup", "only `mk backup delete` takes --foreign");
  if (verb == "restore") {
    const auto until = parse_until(what.at);
    Result<void> valid = until.ok() ? what.check() : until.error();
    if (valid.ok() && what.start) valid = check_startable(arguments);
    if (!valid.ok()) return refuse_usage("backup", valid.error().message());
    if (what.site && call.is_json) return refuse_usage("backup", "--site has no JSON output");
    return restore_backup(flags, what, *until, call.is_json);
  }
  if (verb == "history" || verb == "ls" || verb == "get") {
    const auto until = parse_until(std::exchange(what.at, ""));
    if (!until.ok()) return refuse_usage("backup", until.error().message());
    const backup::Choice choice{std::exchange(what.number, 0), *until};
    if (what.is_empty()) return browse_backup(flags.kubeconfig(), call, choice);
  }
  if (!what.is_empty()) return refuse_usage("backup", "only `mk backup restore` selects what to restore");
  if (verb == "now") return back_up_now(flags, call.is_json);
  if (verb == "list") return print_backups(flags, arguments, call.is_json);
  if (verb == "cancel")
    return run_listing_job(flags, verb, "cancelled", "no backup or check is running", call.is_json);
  if (verb == "accept-loss")
    return run_listing_job(flags, verb, "accepted", "nothing is known to be lost", call.is_json);
  if (verb == "check")
    return run_quiet_job(flags, verb, {}, "all backups were read, and are intact", call.is_json);
  if (verb == "password") return print_password(flags, arguments, call.is_json);
  const auto number = parse_int(call.operands.at(0));
  if (!number) return refuse_usage("backup", "NUMBER must be one that `mk backup list` shows");
  return run_quiet_job(flags, verb, {{is_foreign ? "foreign" : "number", *number}},
                       "deleted backup " + call.operands[0], call.is_json);
}

}  // namespace mk::cmd

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <set>

#include "health/fault_notes.h"
#include "mk/base/advice.h"
#include "mk/base/disk_space.h"
#include "mk/base/files.h"
#include "mk/base/finding_reasons.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/host/write_probe.h"
#include "mk/instance/cluster_copy.h"
#include "mk/instance/health_notes.h"
#include "mk/instance/host.h"
#include "mk/node/health.h"
#include "mk/snapshots/keeper.h"
#include "mk/snapshots/places.h"

namespace mk::node {
namespace {

constexpr std::int64_t kFullDiskMiB = 64;  // the largest Reserve::kStore

Finding machine_finding(const FindingReason& reason, std::string what, Advice advice) {
  return {"machine " + instance::host_name(), reason, std::move(what), std::move(advice)};
}

Advice run_here(const char* pattern, AdviceStep::Values values = {}) {
  return Advice::next_step(AdviceStep::on_machine(pattern, values));
}

Advice save_snapshot(const char* comment = "") {
  return Advice::next_step(AdviceStep::on_cluster("mk snapshot save"), comment);
}

Advice rejoin_if(const char* condition) {
  return Advice::decision({AdviceStep::stop_mk(), AdviceStep::on_machine("mk leave"), AdviceStep::start_mk()},
                          condition);
}

std::optional<Finding> examine_disk(const std::string& directory, DiskProbe probe) {
  const std::string disk = "the disk of " + directory;
  const int error =
      probe == DiskProbe::kWrite ? host::probe_write(directory) : host::probe_write_access(directory);
  const DiskSpace space = disk_space(directory).value_or({});
  if (error == EROFS)
    return machine_finding("DiskReadOnly", disk + " is read-only", run_here("dmesg | tail -n 50"));
  if (host::is_disk_failure(error))
    return machine_finding("DiskFailing", disk + " fails a write: " + std::strerror(error),
                           run_here("dmesg | tail -n 50"));
  if (space.size > 0 && (space.free >> 20) < kFullDiskMiB)
    return machine_finding("DiskFull", disk + " has less than " + std::to_string(kFullDiskMiB) + " MiB free",
                           run_here("df -h {}", {directory}));
  if (error == ENOSPC || error == EDQUOT)
    return machine_finding("DiskFull", disk + " cannot create a file: " + std::strerror(error),
                           run_here("df -i {}", {directory}));
  return std::nullopt;
}

// Anyone who can write to the bucket chooses the name, so only a plain one becomes part of the command.
Finding predecessor_finding(const std::string& location) {
  const std::string name = location.substr(location.rfind('/') + 1);
  const bool is_plain = name.find_first_not_of(snapshots::kNameCharacters) == std::string::npos;
  return machine_finding(
      "OtherClustersSnapshots",
      "this cluster was created empty beside the snapshots of another one, such as " + excerpt(location) +
          ". mk never prunes them; if they are obsolete, run `mk snapshot delete`. If another server of that "
          "cluster is left, it has newer data than any snapshot, so do not restore: set --join and a current "
          "token, and run `" +
          advice::kRejoin + "`",
      Advice::decision({AdviceStep::stop_mk(), AdviceStep::on_machine("mk leave"),
                        AdviceStep::on_machine("mk snapshot restore --token-file TOKEN_FILE {}",
                                               {is_plain ? name : "NAME"}),
                        AdviceStep::start_mk()},
                       "to continue that cluster, with its server token, if none of its servers is left"));
}

std::optional<Finding> examine_snapshot_age(const instance::Options& options, std::int64_t now) {
  const auto newest = snapshots::overdue_since(options, now);
  if (!newest) return std::nullopt;
  return machine_finding("SnapshotOld",
                         "at least two scheduled snapshots are missing; " +
                             (newest->empty() ? "this server has none" : "the newest is from " + *newest),
                         save_snapshot());
}

void examine_membership(const instance::Options& options, std::vector<Finding>& out) {
  const std::string& data = options.data_dir;
  if (file_exists(options.paths().witness_state()))
    out.push_back(machine_finding(
        "OnlyWitnessIntact",
        "this server has lost its store, and of the other members only the witness answers with an intact "
        "one",
        Advice::decision({AdviceStep::stop_mk(),
                          AdviceStep::on_machine("mk server --cluster-reset --cluster-reset-accept-losses"),
                          AdviceStep::start_mk()},
                         "continues with the witness's store; only if the other servers are lost")));
  else if (file_exists(options.paths().rebuilding_mark()))
    out.push_back(machine_finding(
        "StoreRebuilding",
        "this server has lost log entries, and does not vote until a leader has rebuilt its store",
        Advice::next_step(AdviceStep::on_machine("mk doctor"),
                          "after you have started them; do not reset this one")
            .on("the other servers")));
  else if (const auto why = instance::read_health_note(data, instance::HealthNote::kQuorum); !why.empty())
    out.push_back(
        machine_finding("QuorumLost", "mk waits for the other servers: " + why, doctor::reset_advice()));
  if (auto copy = instance::describe_copy(options.paths()); !copy.what.empty())
    out.push_back({"cluster", "RunsAsCopy", std::move(copy.what), std::move(copy.promotion)});
  else if (const auto at = instance::read_health_note(data, instance::HealthNote::kFormerMembers);
           !at.empty())
    out.push_back({"cluster", "FormerServersRunning",
                   "servers from before a reset or a restore still run another cluster at " + at,
                   Advice::next_step(AdviceStep::stop_mk(), "then rejoin it").on("each of them")});
  if (const auto at = instance::read_health_note(data, instance::HealthNote::kOtherCluster); !at.empty())
    out.push_back(machine_finding(
        "OtherCluster", "the server at " + at + " belongs to another cluster than this machine",
        rejoin_if("only to leave the present cluster, with a token of the other one")));
}

void examine_backups(const instance::Options& options, std::vector<Finding>& out) {
  const std::string& data = options.data_dir;
  if (const auto why = instance::read_health_note(data, instance::HealthNote::kSnapshot); !why.empty())
    out.push_back(
        machine_finding("SnapshotFailed", "the last scheduled snapshot failed: " + why, save_snapshot()));
  if (file_exists(options.paths().token_changed_mark()) &&
      !snapshots::Places::local(options).here().value_or(std::vector<snapshots::Snapshot>()).empty())
    out.push_back(
        machine_finding("SnapshotsNeedPreviousToken",
                        "the server token has changed since the newest snapshot, which opens only with " +
                            options.paths().previous_token(),
                        save_snapshot("then keep the new token outside the cluster").on("that machine")));
  if (const auto at = instance::read_health_note(data, instance::HealthNote::kPredecessor); !at.empty())
    out.push_back(predecessor_finding(at));
}

}  // namespace

std::vector<Finding> examine_machine(const instance::Options& options, DiskProbe probe) {
  std::vector<Finding> out;
  const std::string& data = options.data_dir;
  std::set<dev_t> devices;
  for (const std::string& directory : {data, options.paths().server(), options.paths().agent()}) {
    struct stat info {};
    if (sys::stat(directory, &info) == 0 && !devices.insert(info.st_dev).second) continue;
    if (auto found = examine_disk(directory, probe)) out.push_back(std::move(*found));
  }
  if (const auto why = instance::read_health_note(data, instance::HealthNote::kFailure); !why.empty()) {
    out.push_back(
        machine_finding("Failed", why,
                        why.find(advice::kRejoin) == std::string::npos
                            ? Advice::next_step(AdviceStep::restart_mk(), "after you removed the cause")
                            : rejoin_if("after you set --join and a current token")));
  } else if (instance::has_mk_exited(data)) {
    out.push_back(
        machine_finding("NotRunning", "mk is not running", Advice::next_step(AdviceStep::start_mk())));
  } else if (const auto changed = changed_start_inputs(data); !changed.empty()) {
    out.push_back(machine_finding("RestartDue",
                                  "mk has not restarted since a change of " + join(changed, " and "),
                                  Advice::next_step(AdviceStep::restart_mk())));
  }
  examine_membership(options, out);
  for (Finding& problem : lasting_problems(data)) {
    if (problem.about.empty()) problem.about = "machine " + instance::host_name();
    if (problem.advice.steps.empty())
      problem.advice = Advice::next_step(AdviceStep::show_log()).on(instance::host_name());
    out.push_back(std::move(problem));
  }
  for (std::string& fault : recent_faults(data))
    out.push_back(machine_finding(
        "InternalError", std::move(fault),
        Advice::next_step(AdviceStep::on_machine("mk support-bundle"), "then report this bug of mk")));
  const std::string damaged = options.paths().damaged() + "/";
  for (const std::string& name : names_in(damaged)) {
    const std::string directory = damaged + name;
    const std::string why = read_file(directory + "/reason").value_or("no reason was recorded");
    out.push_back(machine_finding(
        "StoreDamaged", "damaged store files were set aside at " + name + ": " + std::string(trim(why)),
        Advice::decision({AdviceStep::on_machine("rm -r {}", {directory})},
                         "once the server works and you have checked its disk")));
  }
  examine_backups(options, out);
  const StartMethod method = start_method(data);
  for (Finding& each : out) each.advice.start_method = method;
  return out;
}

api::Json server_health(const instance::Options& options, std::int64_t now_seconds, std::vector<Finding> more,
                        DiskProbe probe) {
  auto findings = examine_machine(options, probe);
  if (auto old = examine_snapshot_age(options, now_seconds)) findings.push_back(std::move(*old));
  const StartMethod method = start_method(options.data_dir);
  findings.insert(findings.end(), std::make_move_iterator(more.begin()), std::make_move_iterator(more.end()));
  // The reader may be on another machine.
  const auto calls_api = [](const AdviceStep& step) { return step.kind == AdviceStep::Kind::kCluster; };
  for (Finding& each : findings) {
    each.advice.start_method = method;
    if (each.advice.where.empty() &&
        (each.about.starts_with("machine ") || !std::ranges::all_of(each.advice.steps, calls_api)))
      each.advice.where = instance::host_name();
  }
  return api::JsonObject{{"items", doctor::findings_for_mk(findings)},
                         {"startMethod", api::text(to_string(method))}};
}

}  // namespace mk::node

#include "repair/repair.h"

#include <fmt/format.h>

#include "log/salvage.h"
#include "mk/base/log.h"
#include "mk/quorum/reset.h"
#include "raft/members.h"

namespace mk::quorum {
namespace {

constexpr mk::Log kLog("quorum");

struct Assessment {
  std::string damage;  // empty: none
  bool keeps_state = false, keeps_log = false;
  bool log_is_intact = false;  // but it may begin after `base`
  store::Applied base;  // of the state if it is kept, else of the checkpoint; index 0: there is neither
  Salvage log;
  StoreFiles::Members known;
  Index reached() const { return base.index + log.content.entries.size(); }
};

Result<Assessment> assess(const StoreFiles& files) {
  Assessment out;
  out.known = files.read_members(files.members());
  const auto state = store::inspect_state_file(files.disk, files.state());
  const bool absent = !state.ok() && state.error().is(Reason::kNotFound);
  if (!state.ok() && !absent && !state.error().is(Reason::kInternalError)) return state.error();
  if (state.ok()) out.base = *state;
  if (!state.ok() && !absent) out.damage = files.state() + " is damaged (" + state.error().message() + ")";
  out.known.take_if_newer(out.base.membership_index, out.base.membership.view());
  LogOptions options = files.log();
  options.must_exist = files.size(files.members()) > 0 || out.known.members.size() > 1 || !out.damage.empty();
  // Opening would create a log, and a lost store would then look like a new one.
  if (!options.must_exist && out.base.index == 0 && !files.has_log() && files.size(options.end_file) == 0)
    return out;
  LogContent log;
  const auto opened = open_log(files.disk, options, log);
  if (!opened.ok() && !opened.error().is(Reason::kInternalError)) return opened.error();
  if (out.damage.empty() && out.base.index < log.base_index)
    out.damage = files.state() + " is missing, or older than its log";
  out.keeps_state = out.damage.empty() && out.base.index > 0;
  if (!opened.ok()) out.damage += (out.damage.empty() ? "" : ", and ") + opened.error().message();
  if (!out.keeps_state)
    out.base = store::inspect_state_file(files.disk, files.checkpoint()).value_or(store::Applied());
  out.log = salvage_log(files.disk, options, out.base.index, out.base.term);
  out.log_is_intact = opened.ok() && log.base_index > 0;
  out.keeps_log = opened.ok() && log.base_index <= out.base.index && log.base_index + log.entries.size() > 0;
  out.known.take_if_newer(out.log.membership.index, out.log.membership.data.view());
  return out;
}

Result<void> set_aside(store::Disk& disk, const std::vector<std::string>& paths, const std::string& into) {
  for (const auto& path : paths) {
    // The store may be a file system of its own, which a file cannot be moved out of.
    if (!disk.rename(path, into + path.substr(path.rfind('/'))).ok()) MK_TRY(disk.remove(path));
  }
  return disk.sync_dir(into);
}

Result<void> copy_checkpoint(const StoreFiles& files) {
  const std::string path = files.state() + ".new";
  MK_ASSIGN(const auto from, files.disk.open(files.checkpoint(), store::Disk::Open::kExisting));
  MK_ASSIGN(const auto to, files.disk.open(path, store::Disk::Open::kCreate));
  MK_TRY(to->truncate(0));
  for (std::uint64_t at = 0;;) {
    MK_ASSIGN(const std::string piece, from->read(at, 256 << 10));
    if (piece.empty()) break;
    MK_TRY(to->write(at, piece));
    at += piece.size();
  }
  MK_TRY(to->sync());
  MK_TRY(files.disk.rename(path, files.state()));
  return files.disk.sync_dir(files.dir);
}

}  // namespace

Error incomplete_store(Index last) {
  const std::string advice = "Reset a server with an intact store, or restore a snapshot";
  if (last == 0) return Error(Failure::kCorruption, "this server has lost its store. " + advice);
  return Error(
      Failure::kCorruption,
      fmt::format("this server has lost log entries that other servers may have, so a reset here would "
                  "lose every change after log entry {}. {}. If all servers are damaged, add "
                  "--cluster-reset-accept-losses on the one that names the highest entry",
                  last, advice));
}

std::uint64_t salvageable_index(store::Disk& disk, const std::string& dir, const std::string& cluster) {
  const auto found = assess({disk, dir, cluster});
  return found.ok() ? found->reached() : 0;
}

bool is_store_missing(store::Disk& disk, const std::string& dir, const std::string& cluster) {
  const StoreFiles files{disk, dir, cluster};
  if (files.has_log() || !files.read_members(files.members()).members.empty() ||
      !files.read_members(files.rebuilding()).members.empty())
    return false;
  return store::inspect_state_file(disk, files.state()).value_or(store::Applied()).index == 0;
}

Result<void> repair_store(const StoreFiles& files, ServerId self, const std::string& time,
                          AcceptedLoss accepted) {
  MK_TRY(files.disk.make_dirs(files.dir));
  if (auto writable = files.probe(); !writable.ok())
    return std::move(writable).error().wrap("the disk rejects writes, and must be repaired or replaced");
  MK_ASSIGN(Assessment found, assess(files));
  if (found.damage.empty()) return ok();
  const auto& members = found.known.members;
  const bool has_peers = has_other_voters(members, self);
  std::string outcome;
  if (accepted == AcceptedLoss::kEverything) {
    outcome = "A snapshot replaces the store.";
  } else if (found.keeps_log || (found.log.is_complete && found.reached() > 0)) {
    outcome = "The server rebuilds the store from its own files, without loss.";
  } else if (accepted == AcceptedLoss::kNone && has_peers && found.log_is_intact) {
    outcome = "The server keeps its log and its vote, and gets the state from the leader.";
    MK_TRY(files.write_members(files.members(), found.known));
    MK_TRY(files.remove(files.checkpoint()));
    found.keeps_log = true;
    found.base = {};
  } else if (accepted == AcceptedLoss::kNone && has_peers) {
    outcome =
        "The server rebuilds the store from the other servers, and does not vote until it has caught up.";
    MK_TRY(files.write_members(files.rebuilding(), found.known));
  } else if (accepted == AcceptedLoss::kEndOfLogWithoutPeers && has_peers) {
    return incomplete_store(found.reached());
  } else if (accepted != AcceptedLoss::kNone && found.reached() > 0) {
    outcome = fmt::format("The changes after log entry {} are lost.", found.reached());
  } else {
    if (found.log.last == 0) return Error(Failure::kCorruption, found.damage);
    return Error(Failure::kCorruption,
                 fmt::format("{}; the log had at least {} entries", found.damage, found.log.last));
  }
  const std::string aside = files.dir.substr(0, files.dir.rfind('/')) + "/damaged/" + time;
  const std::string reason = found.damage + ". " + outcome;
  kLog.warn("repairing the store", "why", reason, "damaged files", aside);
  MK_TRY(files.disk.make_dirs(aside));
  MK_TRY(files.write(aside + "/reason", reason + "\n"));
  if (!found.keeps_state) {
    MK_TRY(set_aside(files.disk, {files.state(), files.state() + "-journal", files.state() + "-wal"}, aside));
    MK_TRY(files.disk.sync_dir(files.dir));
    if (found.base.index > 0) MK_TRY(copy_checkpoint(files));
  }
  if (found.keeps_log) return ok();
  MK_ASSIGN(const auto superseded, rewrite_log(files.disk, files.log(), found.log));
  return set_aside(files.disk, superseded, aside);
}

}  // namespace mk::quorum

#include "mk/quorum/reset.h"

#include <algorithm>
#include <cstdlib>

#include "front/command.h"
#include "front/ending.h"
#include "log/log.h"
#include "log/salvage.h"
#include "mk/store/state_machine.h"
#include "raft/members.h"
#include "repair/repair.h"

namespace mk::quorum {
namespace {

using store::Revision;

// More than a busy cluster writes between its last snapshot and its loss; etcd's operators are advised the
// same.
constexpr Revision kRevisionsMaybeSeen = 1'000'000'000;

// Two restores of one snapshot know nothing of each other, so only the clock can keep their revisions apart.
// No cluster uses more than one revision a microsecond. A clock that is evidently wrong still varies the
// step, so that a client's revision from another restore is either compacted or far ahead.
Revision last_maybe_seen(Revision known, rt::WallTime now) {
  constexpr std::chrono::sys_days kEpoch = std::chrono::year(2025) / 1 / 1;
  const Revision by_clock = std::chrono::duration_cast<std::chrono::microseconds>(now - kEpoch).count();
  if (by_clock > std::max(known, kRevisionsMaybeSeen * 1000)) return by_clock;
  const Revision nanoseconds = std::chrono::nanoseconds(now.time_since_epoch()).count();
  return known + kRevisionsMaybeSeen + std::abs(nanoseconds % (kRevisionsMaybeSeen * 100));
}

Result<void> apply_entries(const LogContent& content, Index after, store::StateMachine& machine) {
  for (const LogEntry& entry : content.entries) {
    if (entry.index <= after) continue;
    store::Transition transition;
    if (entry.kind == LogEntry::Kind::kCommand) {
      MK_ASSIGN(Command command, decode_command(entry.data.view()));
      transition = transition_of(entry, command, std::move(command.changes));
    } else {
      transition = transition_of(entry, Command(), {});
    }
    machine.apply(std::move(transition));
  }
  return ok();
}

// What the log has beyond the state. Where it ends is not known to be committed, but may have been
// acknowledged by servers that are gone.
Result<void> apply_log(store::Disk& disk, const Reset& reset, store::StateMachine& machine,
                       store::Applied& applied) {
  LogOptions options;
  options.dir = reset.dir + "/log";
  options.cluster = reset.cluster;
  LogContent content;
  MK_ASSIGN(const auto log, open_log(disk, std::move(options), content));
  if (content.base_index > applied.index)
    return Error(Reason::kInternalError,
                 "log entries after the applied index are missing; restore a snapshot");
  MK_TRY(apply_entries(content, applied.index, machine));
  applied.term = std::max(applied.term, content.term);
  return ok();
}

Result<void> remove_log(store::Disk& disk, const std::string& dir) {
  MK_ASSIGN(const bool there, disk.exists(dir));
  if (!there) return ok();
  MK_ASSIGN(const auto files, disk.list(dir));
  // From the end: what is left after an interruption is a log that only became shorter.
  for (auto file = files.rbegin(); file != files.rend(); ++file) MK_TRY(disk.remove(dir + "/" + *file));
  return disk.sync_dir(dir);
}

Options options_of(const std::string& dir) {
  Options out;
  out.dir = dir;
  return out;
}

// A server that is rebuilding has a store that opens, but lacks writes that it had acknowledged.
Result<void> check_resettable(const StoreFiles& files, const Reset& reset) {
  if (is_store_missing(files.disk, files.dir, files.cluster)) return incomplete_store(0);
  if (const auto usable = check_not_ended(files.disk, options_of(files.dir));
      !usable.ok() && !reset.accepts_losses)
    return Error(Failure::kCorruption, usable.error().message() +
                                           ". To create a cluster from its outdated store nevertheless, add "
                                           "--cluster-reset-accept-losses");
  MK_ASSIGN(const bool rebuilding, files.disk.exists(files.rebuilding()));
  if (!rebuilding) return ok();
  const Index last = salvageable_index(files.disk, files.dir, files.cluster);
  if (last == 0 || !reset.accepts_losses) return incomplete_store(last);
  return ok();
}

AcceptedLoss accepted_loss(const Reset& reset) {
  if (!reset.snapshot.empty()) return AcceptedLoss::kEverything;
  return reset.accepts_losses ? AcceptedLoss::kEndOfLog : AcceptedLoss::kEndOfLogWithoutPeers;
}

// The last entry of the old cluster and the first state of the new one.
store::Transition founding(const store::Applied& applied, std::uint64_t term, const Peer& self,
                           Revision seen) {
  store::Change mark;
  mark.revision = mark.create_revision = seen + 1;
  mark.key = "mk-reset//";
  mark.removed = true;
  store::Transition out;
  out.index = applied.index + 1;
  out.term = term + 1;
  out.compact_to = out.ceiling = mark.revision;
  out.membership = encode_members({Member{self, Member::Role::kVoter}});
  out.changes.push_back(std::move(mark));
  return out;
}

void append_peers(std::vector<Peer>& peers, const std::vector<Member>& members) {
  for (const Member& member : members) peers.push_back(member.peer);
}

std::vector<Member> members_of(const store::Applied& applied) {
  return decode_members(applied.membership.view()).value_or(std::vector<Member>());
}

}  // namespace

Result<StoreSummary> inspect_store(store::Disk& disk, const std::string& dir, const std::string& cluster) {
  const StoreFiles files{disk, dir, cluster};
  const auto state = store::inspect_state_file(disk, files.state());
  if (!state.ok() && !state.error().is(Reason::kNotFound) && !state.error().is(Reason::kInternalError))
    return state.error();
  const store::Applied base = state.value_or(store::Applied());
  const Salvage log = salvage_log(disk, files.log(), base.index, base.term);
  auto known = files.read_members(files.members());
  known.take_if_newer(base.membership_index, base.membership.view());
  known.take_if_newer(log.membership.index, log.membership.data.view());
  MK_ASSIGN(const bool rebuilding, disk.exists(files.rebuilding()));
  StoreSummary out;
  append_peers(out.members, known.members);
  out.last_index = base.index + log.content.entries.size();
  out.last_term = log.content.entries.empty() ? base.term : log.content.entries.back().term;
  out.intact = log.is_complete && !rebuilding;
  return out;
}

rt::Task<Result<std::string>> complete_state(rt::Loop& loop, store::Disk& disk, std::string dir,
                                             std::string cluster, std::string into) {
  store::Applied applied;
  store::StateMachineOptions options;
  options.dir = into;
  MK_CO_ASSIGN(const auto machine,
               store::open_state_machine(loop, disk, store::make_thread_worker(loop, "export"),
                                         std::move(options), applied));
  const Salvage log = salvage_log(disk, StoreFiles{disk, dir, cluster}.log(), applied.index, applied.term);
  MK_CO_TRY(apply_entries(log.content, applied.index, *machine));
  MK_CO_ASSIGN(const auto whole, co_await machine->snapshot(into + "/complete.db"));
  co_return whole.path;
}

bool was_reset(Revision revision) {
  return revision >= kRevisionsMaybeSeen;
}

Error retire_store(store::Disk& disk, const std::string& dir, Error why) {
  return note_end(disk, options_of(dir), std::move(why));
}

rt::Task<Result<Revision>> reset_cluster(rt::Loop& loop, store::Disk& disk,
                                         std::unique_ptr<store::Worker> worker, Reset reset) {
  const StoreFiles files{disk, reset.dir, reset.cluster};
  if (reset.snapshot.empty()) MK_CO_TRY(check_resettable(files, reset));
  const auto repaired = repair_store(files, reset.self.id, reset.time, accepted_loss(reset));
  // A snapshot also replaces the log of another cluster.
  if (!repaired.ok() && !repaired.error().is(Reason::kInvalid)) co_return repaired.error();
  store::Applied applied;
  store::StateMachineOptions options;
  options.dir = reset.dir;
  MK_CO_ASSIGN(const auto machine,
               store::open_state_machine(loop, disk, std::move(worker), std::move(options), applied));
  Revision seen = std::max(applied.revision, applied.ceiling);
  std::uint64_t term = applied.term;
  const std::vector<Member> before = members_of(applied);
  if (reset.snapshot.empty()) {
    MK_CO_TRY(apply_log(disk, reset, *machine, applied));
    term = std::max(term, applied.term);
  } else {
    MK_CO_TRY(co_await machine->install(reset.snapshot));
  }
  MK_CO_ASSIGN(applied, co_await machine->applied());
  seen = last_maybe_seen(std::max({seen, applied.revision, applied.ceiling}), reset.now);
  term = std::max(term, applied.term);
  std::vector<Peer> former;  // the latest address of each is last
  for (const auto& members : {before, members_of(applied), files.read_members(files.members()).members})
    append_peers(former, members);
  if (reset.record_members) MK_CO_TRY(reset.record_members(std::move(former)));
  machine->apply(founding(applied, term, reset.self, seen));
  MK_CO_TRY(co_await machine->checkpoint());
  MK_CO_ASSIGN(applied, co_await machine->applied());
  const std::vector<std::string> stale{files.checkpoint(), files.members(), files.rebuilding(),
                                       files.log().end_file, reset.dir + kEndedFile};
  for (const auto& path : stale) MK_CO_TRY(files.remove(path));
  MK_CO_TRY(remove_log(disk, reset.dir + "/log"));
  co_return applied.revision;
}

}  // namespace mk::quorum

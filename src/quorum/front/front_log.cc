#include <algorithm>

#include "front/ending.h"
#include "front/front.h"
#include "mk/base/advice.h"
#include "mk/base/log.h"
#include "mk/base/removal.h"

// What consensus says: roles, snapshots.
namespace mk::quorum {
namespace {

constexpr mk::Log kLog("quorum");

using store::Change;
using store::Revision;

// After a change of leaders, how long those whose outcome is open wait to see it in the log.
constexpr auto kUndecided = std::chrono::seconds(3);
constexpr std::size_t kFeedPage = 500;

}  // namespace

Raft::Handlers Front::handlers() {
  Raft::Handlers out;
  out.committed = [this](std::vector<LogEntry> entries) { committed(std::move(entries)); };
  out.role_changed = [this](bool leading) { role_changed(leading); };
  out.front_frame = [this](ServerId from, SharedBytes frame) { frame_received(from, std::move(frame)); };
  out.make_snapshot = [this] { return maintenance_.copy_state(); };
  out.install_snapshot = [this](std::string path) { return install_snapshot(std::move(path)); };
  out.failed = [this](Error why) { fail(std::move(why)); };
  out.rebuilt = [this] {
    if (auto removed = maintenance_.finish_rebuilding(); !removed.ok()) return fail(removed.error());
    kLog.info("rebuilt the store from the other servers");
  };
  out.removed = [this] {
    if (failure_) return;
    Error why(Reason::kForbidden,
              std::string("this server ") + kRemovedFromCluster + ". " + advice::rejoin());
    fail(note_end(doors_.disk, options_, std::move(why)));
  };
  return out;
}

void Front::role_changed(bool leading) {
  if (leading == pipeline_.leading()) return;
  ++epoch_;
  if (leading) {
    led_to_ = 0;
    led_in_ = raft_->status().term;
    const Revision start = std::max(revision_, ceiling_);
    pipeline_.lead(logged_, start, ceiling_);
    // Among several servers `start` names a state only when the log has what is unwritten, and says so.
    if (sole_voter_ && start > revision_ && !lazy_.unwritten().any(start)) skip_to(start);
    flush();
    kLog.info("accepting writes as the leader", "revision", revision_);
  } else {
    pipeline_.follow();
    if (pipeline_.undecided()) group_.spawn("undecided commits", give_up_later(epoch_));
    kLog.info("no longer accepting writes as the leader");
  }
  note_voters();
  news_.notify_all();
  if (leading_changed_) leading_changed_(leading);
}

// One voter that leads is the whole quorum: what it has shown is all there is.
void Front::note_voters() {
  if (!raft_) return;
  std::size_t voters = 0;
  for (const auto& member : raft_->status().members) voters += member.role == Member::Role::kVoter ? 1 : 0;
  sole_voter_ = voters == 1;
  if (members_changed_) members_changed_();
}

rt::Task<> Front::give_up_later(std::uint64_t epoch) {
  co_await doors_.clock.sleep_for(kUndecided);
  if (epoch == epoch_) pipeline_.give_up();
}

rt::Task<Result<store::Applied>> Front::install_snapshot(std::string path) {
  pipeline_.follow();
  MK_CO_ASSIGN(store::Applied applied, co_await machine_->install(std::move(path)));
  // Built away from the brain, then taken whole.
  auto ledger = std::make_shared<Ledger>(doors_.random.next());
  auto visit = [ledger](std::string_view key, Revision create_revision, Revision revision) {
    ledger->load(key, create_revision, revision);
  };
  MK_CO_TRY(co_await machine_->keys(std::move(visit)));
  *ledger_ = std::move(*ledger);
  pipeline_.give_up();  // what is open here may be among what was skipped
  forwarder_.skip_entries();
  // Whether the entries that were skipped had what was shown before them is known only if its leader wrote
  // them, or nobody wrote any.
  if (applied.revision <= revision_) lazy_.offer_lost(applied.term);
  const bool lost = lazy_.drop_lost(applied.term);
  lazy_.written(applied.revision);
  if (auto told = co_await catch_up_feed(applied.revision, lost); !told.ok()) {
    fail(told.error());
    co_return std::move(told).error();
  }
  maintenance_.record_members(applied.membership_index, applied.membership);
  delivered_ = applied.index;
  compacted_ = applied.compacted;
  ceiling_ = applied.ceiling;
  logged_ = applied.revision;
  revision_ = std::max(revision_, applied.revision);
  note_voters();
  news_.notify_all();
  co_return applied;
}

// The feed has no gap across a snapshot: what happened meanwhile stands in its history. If that does not go
// back far enough, or what was shown may be lost, who follows the feed reads everything.
rt::Task<Result<void>> Front::catch_up_feed(Revision up_to, bool lost) {
  while (feed_ && revision_ < up_to) {
    auto changes = co_await machine_->history(revision_, kFeedPage);
    const bool gone = lost || (!changes.ok() && changes.error().is(Reason::kExpired));
    if (gone && renew_) {
      kLog.warn("the revisions that this server missed are compacted; reloading all objects", "from",
                revision_, "to", up_to);
      co_return co_await renew_(up_to);
    }
    if (!changes.ok()) co_return std::move(changes).error();
    if (changes->empty()) break;
    show(*changes);
  }
  if (skipped_) skipped_(revision_);  // of lazy changes history has the last only
  co_return ok();
}

}  // namespace mk::quorum

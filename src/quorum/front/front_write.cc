#include <algorithm>

#include "front/front.h"
#include "mk/base/assert.h"

// The path of a write, from top to bottom. A follower runs only the last two stages.
namespace mk::quorum {
namespace {

using store::Change;
using store::Durability;
using store::Operation;
using store::Revision;

constexpr auto kRetryDelay = std::chrono::milliseconds(20);  // before another try
// A disk may hang, and followers may answer heartbeats and store nothing.
// The limit is kube-apiserver's for a request.
constexpr auto kQuorumWaitMax = std::chrono::seconds(60);
// Bytes that may wait for the database before writers do.
constexpr std::size_t kBacklogMax = 32 << 20;

store::Transition audited(store::Transition transition) {
  transition.tell_hash = Audit::due(transition.index);
  return transition;
}

rt::Task<> either_event(rt::Event& first, rt::Event& second) {
  co_await rt::race(first.wait(), second.wait());
}

}  // namespace

// 1. Validate: the leader checks the expected revisions and assigns new ones.

// nullopt: nothing happened, and somebody else may lead now.
rt::Task<Front::MaybeRevision> Front::commit_here(const std::vector<Operation>& operations,
                                                  Durability durability, Origin origin) {
  if (machine_->backlog() > kBacklogMax) co_await make_room();
  if (!pipeline_.leading()) co_return std::nullopt;
  if (durability == Durability::kDurable) {
    if (auto space = maintenance_.check_space(operations); !space.ok())
      co_return MaybeRevision(std::move(space).error());
  } else {
    lazy_.note_commit(operations);
  }
  const auto verdict = pipeline_.submit(operations, durability, origin);
  if (verdict.ticket) {
    schedule_proposal();
    publish_ready();  // a lazy write does not wait for the log
  }
  if (verdict.conflict) {
    const bool stands = co_await conflict_stands(verdict.conflict->since);
    if (!stands) co_return std::nullopt;
    co_return MaybeRevision(verdict.conflict->error);
  }
  const auto ticket = verdict.ticket;
  const rt::MonoTime deadline = doors_.clock.mono() + kQuorumWaitMax;
  while (ticket->end == Pipeline::End::kOpen && doors_.clock.mono() < deadline)
    co_await doors_.clock.wait_until(ticket->ended, deadline);
  switch (ticket->end) {
    case Pipeline::End::kOpen:
      co_return MaybeRevision(
          Error(Reason::kTimeout,
                sole_voter_ ? "the disk has not stored this write in time; it may still be stored"
                            : "no quorum of servers has stored this write in time; it may still be stored"));
    case Pipeline::End::kDone:
      co_return MaybeRevision(ticket->last);
    case Pipeline::End::kFailed:
      co_return MaybeRevision(*ticket->error);
    case Pipeline::End::kUnknown:
      if (failure_)
        co_return MaybeRevision(
            Error(Reason::kTimeout, "this write may or may not have been stored: " + failure_->message()));
      co_return MaybeRevision(
          Error(Reason::kTimeout,
                "this server lost leadership during this write, which may or may not have been stored"));
    default:
      co_return std::nullopt;
  }
}

// Nobody hears of a conflict with something that may never have been: the change must be shown here, and we
// must really have led when we decided. If the log refuses that change, its revision names another one soon.
rt::Task<bool> Front::conflict_stands(Revision since) {
  const std::uint64_t epoch = epoch_, refusals = refusals_;
  if (!current()) {
    auto point = co_await read_point();
    if (!point.ok()) {
      co_await doors_.clock.sleep_for(kRetryDelay);
      co_return false;
    }
  }
  const rt::MonoTime deadline = doors_.clock.mono() + kQuorumWaitMax;
  while (epoch == epoch_ && refusals == refusals_ && revision_ < since) {
    if (doors_.clock.mono() >= deadline) co_return false;
    co_await rt::race(either_event(news_, refused_), doors_.clock.sleep_until(deadline));
  }
  co_return epoch == epoch_&& refusals == refusals_;
}

// The database is slower than the log: writers wait for it, so that memory stays bounded.
rt::Task<> Front::make_room() {
  while (machine_->backlog() > kBacklogMax && !failure_) (void)co_await machine_->applied();
}

// 2. Propose: the writes of one iteration of the event loop become one log entry.

void Front::flush() {
  pipeline_.flush();
  schedule_proposal();
}

void Front::schedule_proposal() {
  if (proposal_scheduled_ || !pipeline_.entry_due()) return;
  proposal_scheduled_ = true;
  post([this] {
    proposal_scheduled_ = false;
    if (pipeline_.entry_due()) propose();
  });
}

void Front::propose() {
  Pipeline::Flight flight = pipeline_.next_entry();
  const auto space = maintenance_.check_log_space();
  const auto position = space.ok() ? raft_->propose(flight.bytes) : Result<Raft::Position>(space.error());
  if (position.ok()) return pipeline_.proposed(std::move(flight), *position);
  ++refusals_;
  post([this] { refused_.notify_all(); });  // after the refused writers have their result
  pipeline_.refused(position.error());
}

// 3. Commit: Raft delivers the entries that a quorum has stored.

void Front::committed(std::vector<LogEntry> entries) {
  for (auto& entry : entries) {
    if (failure_) return;
    // What the state has is not shown again: a server that starts may be given entries it knows.
    if (entry.index > delivered_) apply(std::move(entry));
  }
  news_.notify_all();
  maintenance_.trim_if_due();
}

void Front::apply(LogEntry entry) {
  delivered_ = entry.index;
  maintenance_.count_entry(entry);
  if (entry.kind == LogEntry::Kind::kCommand) return apply_command(entry);
  store::Transition transition;
  transition.index = entry.index;
  transition.term = entry.term;
  if (entry.kind == LogEntry::Kind::kMembership) transition.membership = entry.data;
  machine_->apply(audited(std::move(transition)));
  if (entry.kind != LogEntry::Kind::kMembership) return;
  maintenance_.record_members(entry.index, entry.data);
  note_voters();
}

void Front::apply_command(const LogEntry& entry) {
  auto flight = pipeline_.take(entry);
  if (flight) return apply_ours(std::move(*flight), entry);
  if (pipeline_.leading()) pipeline_.follow();
  auto command = decode_command(entry.data.view());
  if (!command.ok()) return fail(std::move(command).error().wrap("log entry " + std::to_string(entry.index)));
  if (command->skipped_to != 0) lazy_.offer_lost(entry.term);
  note(*command);
  if (const auto told = tell(command->changes); !told.ok()) return fail(told.error());
  machine_->apply(audited(transition_of(entry, *command, std::move(command->changes))));
  forwarder_.resolve(command->origins);
  show_previews();
}

void Front::apply_ours(Pipeline::Flight flight, const LogEntry& entry) {
  note(flight.command);
  machine_->apply(audited(transition_of(entry, flight.command, flight.command.changes)));
  pipeline_.committed(flight);
  publish_ready();
  schedule_proposal();
}

void Front::note(const Command& command) {
  for (const auto& change : command.changes) ledger_->commit(change);
  logged_ = std::max(logged_, command.skipped_to);
  if (!command.changes.empty()) lazy_.written(logged_ = command.changes.back().revision);
  if (command.ceiling != 0) ceiling_ = command.ceiling;
  if (command.compact_to > compacted_) compacted_ = command.compact_to;
  if (command.skipped_to > revision_) skip_to(command.skipped_to);
}

// 4. Publish: readers and watchers see a change before its writer gets the response.

void Front::publish_ready() {
  Pipeline::Ready ready = pipeline_.take_ready();
  if (!ready.previews.empty()) lazy_.send_previews(led_in_, std::move(ready.previews));
  if (!ready.changes.empty()) show(ready.changes);
  pipeline_.acknowledge(ready);
}

// The lazy changes of another leader.
void Front::show_previews() {
  if (!lazy_.has_previews() || pipeline_.leading() || failure_) return;
  const Term term = raft_->status().term;
  for (;;) {
    const auto next = lazy_.next_preview(revision_, term);
    if (!next.ok()) return fail(next.error());
    const auto& batch = *next;
    if (!batch) return;
    if (!batch->changes.empty()) show(batch->changes);
    forwarder_.resolve(batch->origins);
    news_.notify_all();
  }
}

// What the log says to who follows the feed, except for what was shown before it was there.
Result<void> Front::tell(const std::vector<Change>& packed) {
  const auto first = std::find_if(packed.begin(), packed.end(),
                                  [this](const Change& change) { return change.revision > revision_; });
  if (first == packed.end()) return ok();
  const bool whole = packed.back().revision - revision_ == packed.end() - first;
  revision_ = packed.back().revision;
  if (feed_) {
    MK_ASSIGN(const auto changes, unpacked({first, packed.end()}));
    feed_(changes);
  }
  // Other servers have shown lazy changes that later ones replaced, and their previews did not come here.
  if (!whole && skipped_) skipped_(revision_);
  return ok();
}

void Front::show(const std::vector<Change>& changes) {
  MK_INVARIANT(!changes.empty());
  revision_ = changes.back().revision;
  if (pipeline_.leading()) led_to_ = revision_;
  if (feed_) feed_(changes);
  news_.notify_all();
}

void Front::skip_to(Revision revision) {
  revision_ = revision;
  if (skipped_) skipped_(revision);
}

}  // namespace mk::quorum

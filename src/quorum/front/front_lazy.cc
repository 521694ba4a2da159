#include "front/front.h"
#include "mk/store/packing.h"

// Lazy changes, which are shown before the log has them: told to the other servers meanwhile, written when
// somebody needs it or after a while, and offered anew when they are lost.
namespace mk::quorum {
namespace {

using store::Operation;
using store::Revision;

constexpr auto kLook = std::chrono::milliseconds(50);
constexpr auto kAgain = std::chrono::milliseconds(300);
constexpr int kTries = 10;
constexpr int kHeartbeatRounds = 20;                      // of lazy_delay
constexpr auto kUnwrittenFor = std::chrono::seconds(10);  // at most, when somebody waits for the log
// How long a preview may be on its way before it has to come through the log.
constexpr auto kPreviewTakes = std::chrono::milliseconds(200);

}  // namespace

// What this server leads with.
void Front::send_previews(std::vector<Preview::Batch> batches) {
  for (const auto& batch : batches)
    for (const auto& change : batch.changes) unwritten_.add(led_in_, change);
  const Status status = raft_->status();
  if (status.members.size() <= 1) return;
  for (auto& batch : batches) {
    for (auto& change : batch.changes) change.value = store::pack(change.value);
    FrontMessage message;
    message.kind = FrontMessage::Kind::kPreview;
    message.term = led_in_;  // consensus may be in the next one already, and this not have heard of it
    message.revision = batch.before;
    message.command.changes = std::move(batch.changes);
    message.command.origins = std::move(batch.origins);
    const SharedBytes frame = encode(message);
    for (const Member& member : status.members)
      if (member.peer.id != options_.id) raft_->send_front(member.peer.id, frame);
  }
}

// What another one leads with.
void Front::show_previews() {
  if (!preview_.heard() || pipeline_.leading() || failure_) return;
  const Term term = raft_->status().term;
  while (auto batch = preview_.next(revision_, term)) {
    const auto changes = unpacked(std::move(batch->changes));
    if (!changes.ok()) return fail(changes.error());
    for (const auto& change : *changes) unwritten_.add(term, change);
    if (!changes->empty()) show(*changes);
    forwarder_.resolve(batch->origins);
    news_.notify_all();
  }
}

rt::Task<> Front::keep_flushing() {
  for (;;) {
    while (!pipeline_.waiting()) co_await lazy_.wait();
    // The heartbeats of a single server's nodes wait for another entry, such as the next compaction.
    for (int round = 0; round < kHeartbeatRounds && pipeline_.waiting(); ++round) {
      const Index before = delivered_;
      co_await doors_.clock.sleep_for(options_.lazy_delay);
      if (std::exchange(lazy_is_new_, false) || raft_->status().members.size() > 1) break;
      if (delivered_ != before) round = 0;
    }
    flush();
  }
}

// Everything shown here up to `up_to` is in the log, and handed to the state machine.
rt::Task<Result<void>> Front::settle(Revision up_to) {
  const rt::MonoTime deadline = doors_.clock.mono() + kUnwrittenFor;
  while (unwritten_.any(up_to)) {
    if (failure_) co_return *failure_;
    if (doors_.clock.mono() > deadline)
      co_return Error(Reason::kServiceUnavailable, "recent changes cannot be written to the log");
    if (pipeline_.leading()) {
      flush();
      co_await rt::race(news_.wait(), doors_.clock.sleep_for(kAgain));
    } else if (stopping_) {
      break;
    } else {
      MK_CO_TRY(co_await reach_point(true));
    }
  }
  co_return ok();
}

// Everything acknowledged before this is shown here: also lazy changes, which only the memory of who leads
// has for certain. It led when it was asked, if the term is still the same after a read point.
rt::Task<Result<void>> Front::catch_up(bool into_log) {
  for (;;) {
    const Term term = raft_->status().term;
    Shown shown;
    if (!pipeline_.leading()) {
      MK_CO_ASSIGN(shown, co_await ask_leader(into_log));
    }
    MK_CO_TRY(co_await read_point());
    if (raft_->status().term != term) continue;
    into_log = !co_await wait_shown(shown);
    if (!into_log) co_return ok();
  }
}

// What who leads has shown; everything, when that is this server.
rt::Task<Result<Front::Shown>> Front::ask_leader(bool into_log) {
  ++question_;
  answer_.reset();
  for (int left = kTries; left > 0 && !answer_ && !pipeline_.leading(); --left) {
    const Status now = raft_->status();
    FrontMessage ask;
    ask.kind = FrontMessage::Kind::kAsk;
    ask.term = now.term;
    ask.request = question_;
    ask.into_log = into_log;
    if (now.leader != 0 && now.leader != options_.id) raft_->send_front(now.leader, encode(ask));
    const rt::MonoTime again = doors_.clock.mono() + kAgain;
    while (!answer_ && !pipeline_.leading() && doors_.clock.mono() < again)
      co_await rt::race(news_.wait(), doors_.clock.sleep_for(kAgain));
  }
  if (pipeline_.leading()) co_return Shown{delivered_, led_to_};
  if (!answer_)
    co_return Error(Reason::kServiceUnavailable,
                    "the cluster has no leader: more than half of its servers must run and reach each other");
  co_return *answer_;
}

rt::Task<> Front::serve_ask(ServerId from, FrontMessage message) {
  if (!pipeline_.leading()) co_return;
  const Revision shown = led_to_;
  if (message.into_log) {
    flush();
    const auto settled = co_await settle(shown);
    if (!settled.ok() || !pipeline_.leading()) co_return;
  }
  FrontMessage out;
  out.kind = FrontMessage::Kind::kShown;
  out.term = message.term;
  out.request = message.request;
  out.index = delivered_;
  out.revision = shown;
  raft_->send_front(from, encode(out));
}

// False: a preview must have been lost, or this server is far behind.
rt::Task<bool> Front::wait_shown(Shown shown) {
  const auto delivered = co_await wait_delivered(shown.index);
  if (!delivered.ok()) co_return false;
  const rt::MonoTime end = doors_.clock.mono() + kPreviewTakes;
  while (revision_ < shown.revision && doors_.clock.mono() < end)
    co_await rt::race(news_.wait(), doors_.clock.sleep_for(kPreviewTakes));
  co_return revision_ >= shown.revision;
}

// Who leads goes on with what it has shown. What else watchers here have seen the log will never have: it is
// offered to that leader. Whichever way that ends, a later change of the key comes to those watchers: this
// one under a new revision, or the one that was in its way. (Showing the committed value again is not
// possible: it would need a revision, and revisions are the leader's to give.) The log has everything of
// terms before `now`, and nothing else yet.
void Front::offer_lost(Term now) {
  for (auto& change : unwritten_.take_lost(now)) {
    const Revision base = ledger_->find_committed(change.key).revision;
    offers_.erase(change.key);
    if (change.removed && base == 0) continue;
    const auto kind = change.removed ? Operation::Kind::kRemove : Operation::Kind::kPut;
    offers_.emplace(change.key, Operation(kind, change.key, change.value, base));
  }
  if (offers_.empty() || std::exchange(offering_, true)) return;
  group_.spawn("offer lost changes", keep_offering());
}

rt::Task<> Front::keep_offering() {
  while (!offers_.empty() && !stopping_ && !failure_) {
    auto next = offers_.extract(offers_.begin());
    std::vector<Operation> operations;
    operations.push_back(next.mapped());
    const auto offered = co_await commit(std::move(operations), store::Durability::kLazy);
    // Unknown counts as not offered: if it did happen, the same offer is a conflict.
    if (offered.ok() || offered.error().is(Reason::kConflict)) continue;
    offers_.insert(std::move(next));
    co_await doors_.clock.sleep_for(kLook);
  }
  offering_ = false;
}

}  // namespace mk::quorum

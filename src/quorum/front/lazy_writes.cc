#include "front/lazy_writes.h"

#include "front/front_message.h"
#include "mk/store/packing.h"

namespace mk::quorum {
namespace {

using store::Operation;

constexpr auto kOfferAgain = std::chrono::milliseconds(50);
constexpr int kHeartbeatRounds = 20;  // of lazy_delay

}  // namespace

void LazyWrites::note_commit(const std::vector<Operation>& operations) {
  for (const auto& operation : operations) created_key_ |= ledger_.find(operation.key).revision == 0;
  submitted_.notify_all();
}

void LazyWrites::send_previews(Term term, std::vector<Preview::Batch> batches) {
  for (const auto& batch : batches)
    for (const auto& change : batch.changes) unwritten_.add(term, change);
  const Status status = hooks_.status();
  if (status.members.size() <= 1) return;
  for (auto& batch : batches) {
    for (auto& change : batch.changes) change.value = store::pack(change.value);
    FrontMessage message;
    message.kind = FrontMessage::Kind::kPreview;
    message.term = term;  // Raft may be in the next term already
    message.revision = batch.before;
    message.command.changes = std::move(batch.changes);
    message.command.origins = std::move(batch.origins);
    const SharedBytes frame = encode(message);
    for (const Member& member : status.members)
      if (member.peer.id != options_.id) hooks_.send(member.peer.id, frame);
  }
}

Result<std::optional<Preview::Batch>> LazyWrites::next_preview(store::Revision published, Term term) {
  auto batch = preview_.next(published, term);
  if (!batch) return batch;
  MK_ASSIGN(batch->changes, unpacked(std::move(batch->changes)));
  for (const auto& change : batch->changes) unwritten_.add(term, change);
  return batch;
}

rt::Task<> LazyWrites::keep_flushing() {
  for (;;) {
    while (!hooks_.waiting()) co_await submitted_.wait();
    // The heartbeats of a single server's nodes wait for another entry, such as the next compaction.
    for (int round = 0; round < kHeartbeatRounds && hooks_.waiting(); ++round) {
      const Index before = hooks_.status().applied;
      co_await clock_.sleep_for(options_.lazy_delay);
      const Status status = hooks_.status();
      if (std::exchange(created_key_, false) || status.members.size() > 1) break;
      if (status.applied != before) round = 0;
    }
    hooks_.flush();
  }
}

// The new leader continues from what it has published. Watchers of this server may have seen more, so those
// changes are offered to it. Either the offer commits under a new revision, or a later change of the key
// conflicts with it, and in both cases the watchers get a newer version. Publishing the committed value again
// is not possible, because only the leader assigns revisions.
void LazyWrites::offer_lost(Term now) {
  for (auto& change : unwritten_.take_lost(now)) {
    const store::Revision base = ledger_.find_committed(change.key).revision;
    offers_.erase(change.key);
    if (change.removed && base == 0) continue;
    const auto kind = change.removed ? Operation::Kind::kRemove : Operation::Kind::kPut;
    offers_.emplace(change.key, Operation(kind, change.key, change.value, base));
  }
  if (offers_.empty() || std::exchange(offering_, true)) return;
  tasks_.spawn("offer lost changes", keep_offering());
}

rt::Task<> LazyWrites::keep_offering() {
  while (!offers_.empty() && !hooks_.ending()) {
    auto next = offers_.extract(offers_.begin());
    std::vector<Operation> operations;
    operations.push_back(next.mapped());
    const auto offered = co_await hooks_.commit_lazily(std::move(operations));
    // An offer with an unknown outcome is repeated: if it was committed, the repetition is a conflict.
    if (offered.ok() || offered.error().is(Reason::kConflict)) continue;
    offers_.insert(std::move(next));
    co_await clock_.sleep_for(kOfferAgain);
  }
  offering_ = false;
}

}  // namespace mk::quorum

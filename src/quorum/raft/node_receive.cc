#include <algorithm>

#include "members.h"
#include "mk/base/log.h"
#include "mk/quorum/witness.h"
#include "node.h"

namespace mk::quorum {

namespace {
constexpr mk::Log kLog("raft");
constexpr std::size_t kQueueMax = 4096;  // frames waiting; more are dropped, their senders try again
}  // namespace

void Node::on_frame(ServerId from, SharedBytes frame) {
  if (closed_ || failed_ || frame.empty() || from == id()) return;
  heard_[from] = doors_.clock.mono();
  if (static_cast<Channel>(frame.view().front()) == Channel::kFront) {
    handlers_.front_frame(from, std::move(frame));
    return;
  }
  if (queue_.size() > kQueueMax) return;
  auto message = decode_message(frame.view());
  if (!message.ok()) {
    kLog.warn("dropped a malformed message from another server", "from", from, "bytes", frame.size());
    return;
  }
  enqueue([this, from, held = std::move(*message)]() mutable {
    std::visit([this, from](auto& it) { receive(from, it); }, held);
  });
}

void Node::on_lost(ServerId peer) {
  enqueue([this, peer] {
    carry_out(core_.lost(now_ms(), peer));
    wake();
  });
}

void Node::receive(ServerId from, VoteRequest& request) {
  // Not known to us is not yet removed (we may be behind): told, and answered by Raft's own rules, unless we
  // lead.
  if (tell_removed(from) && core_.role() == Core::Role::kLeader) return;
  if (request.term == kTermQuestion.term && !request.pre_vote && !core_.members_uncommitted() &&
      !members().empty())
    send(from, CommittedMembers{core_.members_index(), encode_members(members())});
  carry_out(core_.receive(now_ms(), from, request));
}

void Node::receive(ServerId, CommittedMembers& committed) {
  if (auto members = decode_members(committed.members.view()); members.ok())
    carry_out(core_.learn_members(now_ms(), committed.index, std::move(*members)));
}

void Node::receive(ServerId from, NoVote& answer) {
  carry_out(core_.receive(now_ms(), from, answer));
}

void Node::request_state() {
  const rt::MonoTime now = doors_.clock.mono();
  if (!lacks_state_ || snapshots_in_.installing() || now < next_state_request_) return;
  next_state_request_ = now + options_.timing.election;
  send(core_.leader(), StateRequest{});
}

void Node::receive(ServerId from, StateRequest&) {
  if (leading_ && find_member(members(), from) != nullptr) snapshots_out_.want(from);
}

// Entries from before a witness joined may hold Secrets in plain text. The leader forgets them, so that an
// empty witness begins with a snapshot. False: that is not possible yet.
bool Node::prepare_witness(ServerId witness) {
  const Index joined = core_.committed_members_index();
  if (find_member(core_.committed_members(), witness) == nullptr || lacks_state_ ||
      joined > std::min(delivered_, core_.stored_index()))
    return false;
  if (joined > core_.log().base()) core_.forget(joined);
  return true;
}

void Node::receive(ServerId from, Append& append) {
  for (const LogEntry& entry : append.entries)
    if (entry.kind == LogEntry::Kind::kMembership && !decode_members(entry.data.view()).ok()) {
      kLog.error("the leader sent a malformed list of servers", "from", from);
      return;
    }
  if (append.term >= core_.term()) removed_ = false;
  // A log without room would end the process. As a follower that stores nothing it can still vote.
  if (!append.entries.empty() && !log_->has_space()) append.entries.clear();
  carry_out(core_.receive(now_ms(), from, std::move(append)));
}

void Node::receive(ServerId from, AppendResult& result) {
  if (is_witness(from) && result.log_last == 0 && !prepare_witness(from)) return;
  if (result.term == core_.term() && result.log_last < core_.match_index(from))
    kLog.error("a server has lost log entries that it had stored; check its disk", "server", from, "has",
               result.log_last, "had", core_.match_index(from));
  if (result.rejected != 0 && !result.installing) snapshots_out_.refused(from);
  carry_out(core_.receive(now_ms(), from, result));
}

void Node::receive(ServerId from, TimeoutNow& timeout) {
  if (log_->has_space() && !lacks_state_) carry_out(core_.receive(now_ms(), from, timeout));
}

void Node::receive(ServerId from, ReadRequest& request) {
  if (!tell_removed(from)) reads_.receive(from, request);
}

// A server that was removed while it was away never gets the entry that says so.
bool Node::tell_removed(ServerId from) {
  const auto& committed = core_.committed_members();
  if (committed.empty() || find_member(committed, from) != nullptr || find_member(members(), from) != nullptr)
    return false;
  send(from, Removed{core_.committed_members_index()});
  return true;
}

void Node::receive(ServerId, Removed& removed) {
  // Only what is newer than all we know: a server that is behind may not have heard yet that we were added.
  const bool was_member =
      find_member(members(), id()) != nullptr || find_member(core_.rebuild_from(), id()) != nullptr;
  if (was_member && removed.members_index > std::max(core_.members_index(), core_.rebuild_index())) leave();
}

void Node::leave() {
  if (std::exchange(removed_, true)) return;
  kLog.warn("this server was removed from the cluster", "id", id());
  if (handlers_.removed) handlers_.removed();
}

rt::Task<> Node::run_ticks(std::shared_ptr<Node> node) {
  while (!node->closed_) {
    if (node->leads_alone() && node->members().size() == 1 && !node->changes_.busy())
      co_await node->wake_.wait();
    else
      co_await rt::race(node->wake_.wait(), node->clock().sleep_for(node->next_tick()));
    if (node->closed_) co_return;
    if (node->tick_queued_) continue;
    node->tick_queued_ = true;
    node->enqueue([raw = node.get()] { raw->tick(); });
  }
}

// How long nothing has to happen that no frame brings: an idle server sleeps.
rt::Duration Node::next_tick() const {
  const rt::Duration soon = options_.timing.heartbeat / 4;
  if (reads_.lately()) return 2 * soon;  // asks again if a frame was lost
  if (core_.role() == Core::Role::kLeader) return options_.timing.heartbeat;
  return std::max<rt::Duration>(soon, until_election());
}

rt::Duration Node::until_election() const {
  using std::chrono::milliseconds;
  return milliseconds(core_.next_timeout()) - milliseconds(now_ms()) + hand_over_.election_delay();
}

void Node::tick() {
  tick_queued_ = false;
  reads_.tick();
  changes_.tick();
  request_state();
  const bool leader = core_.role() == Core::Role::kLeader;
  // One that could not write what it would have to as a leader does not stand for it; nor one that was
  // removed.
  if (!leader && (removed_ || !log_->has_space() || until_election() > rt::Duration::zero())) return;
  const rt::MonoTime now = doors_.clock.mono();
  if (leader && now - heartbeat_ < options_.timing.heartbeat) return;
  heartbeat_ = now;
  hand_over_.tick();
  carry_out(core_.tick(now_ms()));
}

}  // namespace mk::quorum

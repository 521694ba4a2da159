#include "members.h"
#include "mk/base/advice.h"
#include "mk/base/log.h"
#include "node.h"

namespace mk::quorum {
namespace {

constexpr mk::Log kLog("raft");

// The term that `log` has at `index`; 0 when it does not say.
Term term_in(const LogContent& log, Index index) {
  if (index == log.base_index) return log.base_term;
  if (index < log.base_index || index > log.base_index + log.entries.size()) return 0;
  return log.entries[index - log.base_index - 1].term;
}

}  // namespace

// What the core is to start from. The log may contradict the state: a follower applies what the leader says
// is committed before its own log has it, so that a crash leaves a state that is ahead, or beside the tail of
// a log that was about to be replaced. The state is right (its entries were committed), and nothing after it
// in such a log was.
Result<Core::Start> Node::prepare(Raft::Start start) {
  LogContent& log = start.log;
  for (const LogEntry& entry : log.entries)
    if (entry.kind == LogEntry::Kind::kMembership) MK_TRY(decode_members(entry.data.view()));
  if (start.applied < log.base_index)
    return Error(Reason::kInternalError,
                 "log entries after the applied index are missing; restore a snapshot, or rejoin. " +
                     advice::rejoin());
  Core::Start from;
  from.term = log.term;
  from.vote = log.vote;
  from.rebuild_from = std::move(start.rebuild_from);
  from.rebuild_index = start.rebuild_index;
  if (from.term < start.applied_term) {
    if (from.term != 0 || !log.entries.empty())
      return Error(Reason::kInternalError,
                   "the log has lost its term: the disk lost data that it had reported as written. " +
                       advice::rejoin());
    from.term = start.applied_term;  // a state that was restored beside an empty log
  }
  if (start.applied == 0 && log.entries.empty()) {
    if (!start.members.empty() && from.rebuild_from.empty()) found(from, start.members);
    return from;
  }
  if (start.applied > 0) {
    from.applied = start.applied;
    from.members = std::move(start.members);
    from.members_index = start.members_index;
  }
  if (term_in(log, start.applied) == start.applied_term) {
    from.base = log.base_index;
    from.base_term = log.base_term;
    from.entries = std::move(log.entries);
    return from;
  }
  if (!log.entries.empty() || log.base_index > 0)
    kLog.warn("the log does not match the state, starting from the state", "state", start.applied,
              "log begins", log.base_index);
  from.base = start.applied;
  from.base_term = start.applied_term;
  log_->restart_at(from.base, from.base_term, [] {});
  return from;
}

// A new cluster: every founder begins with the same first entry, which is committed by being so.
void Node::found(Core::Start& from, const std::vector<Member>& founders) {
  LogEntry first;
  first.index = first.term = 1;
  first.kind = LogEntry::Kind::kMembership;
  first.data = encode_members(founders);
  from.term = std::max<Term>(from.term, 1);
  from.entries.push_back(first);
  log_->set_vote(from.term, from.vote, [] {});
  log_->append(from.entries, [] {});
}

Result<void> Node::boot(Raft::Start start) {
  lacks_state_ = start.lacks_state;
  MK_ASSIGN(Core::Start from, prepare(std::move(start)));
  delivered_ = lacks_state_ ? 0 : from.applied;
  trimmed_ = from.base;
  member_ = find_member(from.members, id()) != nullptr;
  auto first = std::make_shared<Update>(core_.start(now_ms(), std::move(from)));
  first->vote_changed = true;  // nothing happens before what was written just now is durable
  const auto weak = weak_from_this();
  doors_.links.set_received([weak](ServerId sender, SharedBytes frame) {
    if (const auto node = weak.lock()) node->on_frame(sender, std::move(frame));
  });
  doors_.links.set_lost([weak](ServerId peer) {
    if (const auto node = weak.lock()) node->on_lost(peer);
  });
  doors_.loop.post([weak, first] {
    const auto node = weak.lock();
    if (!node || node->closed_ || node->failed_) return;
    node->blocked_ = false;
    node->carry_out(std::move(*first));
    node->spawn("raft ticks", run_ticks(node));
    node->schedule();
  });
  return ok();
}

}  // namespace mk::quorum

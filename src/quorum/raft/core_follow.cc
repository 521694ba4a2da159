#include <algorithm>

#include "core.h"
#include "mk/base/advice.h"
#include "mk/base/assert.h"

namespace mk::quorum {

void Core::hear(ServerId leader, Term term) {
  if (term > term_) enter(term);
  follow(leader);
  heard_ = now_;
  restart_timer();
}

// What a quorum is counted from: durable here, and as the leader has it.
void Core::answer(ServerId leader) {
  const Index match = installing_ ? 0 : std::min(stored_, std::max(matched_, commit_));
  send(leader, AppendResult{term_, 0, match, log_.last(), installing_});
}

// With a hint where to try: no entry of a later term than the leader's can be one of its own.
void Core::refuse(ServerId leader, const Append& append) {
  Index hint = std::min(log_.last(), append.prev_index - 1);
  while (hint > commit_ && log_.term_of(hint) > append.prev_term) --hint;
  send(leader, AppendResult{term_, append.prev_index, hint, log_.last(), installing_});
}

bool Core::contradicts(Index index, Term term) const {
  const Term ours = log_.term_of(index);
  return index <= commit_ && ours != 0 && ours != term;
}

Result<Update> Core::receive(std::uint64_t now, ServerId from, Append append) {
  now_ = now;
  if (!knows_term()) {
    // All the servers that this one remembers may have been replaced.
    if (find_member(rebuild_from_, from) == nullptr) send(from, kTermQuestion);
    return take();
  }
  if (append.term < term_) {  // it will see that it leads no more
    send(from, AppendResult{term_, append.prev_index, append.prev_index == 0 ? 0 : append.prev_index - 1,
                            log_.last(), false});
    return take();
  }
  if (append.term == term_ && role_ == Role::kLeader)
    return Error(Reason::kInternalError,
                 "two leaders in one term: a server id was used twice, or a disk lost what was synced");
  hear(from, append.term);
  if (rebuilding() && matched_ == 0)
    rebuild_to_ = std::max<Index>({rebuild_to_, append.commit, append.prev_index + append.entries.size()});
  if (installing_) {  // it is still there, that is all
    answer(from);
    return take();
  }
  // What is committed here is in every later leader's log, though ours may have forgotten it.
  std::vector<LogEntry>& entries = append.entries;
  bool contradiction = contradicts(append.prev_index, append.prev_term);
  if (append.prev_index > commit_ && log_.term_of(append.prev_index) != append.prev_term) {
    refuse(from, append);
    return take();
  }
  matched_ = std::max<Index>(matched_, append.prev_index + entries.size());
  const auto fresh = std::find_if(entries.begin(), entries.end(), [&](const LogEntry& entry) {
    contradiction = contradiction || contradicts(entry.index, entry.term);
    return entry.index > commit_ && log_.term_of(entry.index) != entry.term;
  });
  if (contradiction)
    return Error(Reason::kInternalError, "this server's log contradicts its cluster's. " + advice::rejoin());
  entries.erase(entries.begin(), fresh);
  const bool stores = !entries.empty();
  if (stores) {
    const Index before = entries.front().index - 1;
    out_.replaces = before < log_.last();
    if (out_.replaces) truncate_after(before);
    for (const LogEntry& entry : entries) add(entry);
    writes_.push_back(log_.last());
    out_.entries = std::move(entries);
  }
  commit_ = std::max(commit_, std::min(append.commit, matched_));
  if (!stores) answer(from);  // else when it is durable
  return take();
}

Update Core::snapshot_received(std::uint64_t now, ServerId from, const SnapshotBegin& snapshot) {
  now_ = now;
  if (snapshot.term < term_ || role_ == Role::kLeader || installing_ || !knows_term()) return take();
  hear(from, snapshot.term);
  if (snapshot.index > commit_ && log_.term_of(snapshot.index) != snapshot.index_term) {
    installing_ = out_.install_snapshot = true;
    return take();
  }
  commit_ = std::max(commit_, snapshot.index);  // it holds nothing else
  answer(from);
  return take();
}

Update Core::snapshot_installed(std::uint64_t now, Index index, Term term, std::vector<Member> members,
                                Index members_index) {
  now_ = now;
  MK_INVARIANT(installing_ && role_ == Role::kFollower);
  installing_ = false;
  log_.reset(index, term);
  stored_ = commit_ = delivered_ = index;
  for (Index& write : writes_) write = 0;
  memberships_ = {Membership{members_index, std::move(members)}};
  out_.members_changed = true;
  if (leader_ != 0) answer(leader_);
  return take();
}

}  // namespace mk::quorum

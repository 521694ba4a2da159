#include <algorithm>

#include "core.h"
#include "mk/base/assert.h"

// What holds after every event. Development builds check all of it, so unit tests, the simulation and the
// system tests do. Releases check only the few conditions in Core::take(), because a mistake here would stop
// a cluster.
namespace mk::quorum {

void Core::check_invariants() {
#ifdef MK_RAFT_INVARIANTS
  const Index last = log_.last();
  const bool same_term = term_ == checked_.term;

  // Terms and votes.
  MK_INVARIANT(term_ >= checked_.term);
  MK_INVARIANT(same_term || out_.vote_changed || checked_.term == 0);
  MK_INVARIANT(!same_term || checked_.vote == 0 || vote_ == checked_.vote || out_.rebuilt);
  MK_INVARIANT(!same_term || vote_ == checked_.vote || out_.vote_changed || checked_.term == 0);
  MK_INVARIANT(!same_term || checked_.leader == 0 || leader_ == 0 || leader_ == checked_.leader);

  // The log.
  MK_INVARIANT(commit_ >= checked_.commit && delivered_ == commit_);
  MK_INVARIANT(log_.base() <= commit_ && commit_ <= last);
  MK_INVARIANT(log_.term_of(last) <= term_);
  MK_INVARIANT(std::ranges::is_sorted(writes_) && (writes_.empty() || writes_.back() <= last));
  for (const LogEntry& entry : out_.entries)
    MK_INVARIANT(entry.term == log_.term_of(entry.index) && entry.term >= log_.term_of(entry.index - 1));
  for (std::size_t i = 1; i < out_.committed.size(); ++i)
    MK_INVARIANT(out_.committed[i].index == out_.committed[i - 1].index + 1);

  // Memberships.
  MK_INVARIANT(memberships_.front().index <= commit_ && members_index() <= last);
  for (std::size_t i = 1; i < memberships_.size(); ++i)
    MK_INVARIANT(memberships_[i].index > std::max(commit_, memberships_[i - 1].index));

  // Roles.
  MK_INVARIANT(role_ == Role::kFollower || (!rebuilding() && !installing_));
  MK_INVARIANT(role_ != Role::kCandidate || leader_ == 0);
  MK_INVARIANT(votes_.empty() || vote_ == options_.id);
  MK_INVARIANT(role_ == Role::kLeader || (transferee_ == 0 && leader_ != options_.id));
  if (role_ == Role::kLeader) {
    MK_INVARIANT(vote_ == options_.id && opening_ <= last && !out_.replaces);
    MK_INVARIANT(!checked_.led || !same_term || last >= checked_.last);  // a leader only appends
    MK_INVARIANT(commit_ == checked_.commit || log_.term_of(commit_) == term_ ||
                 count_voters(committed_members()) == 1);
    MK_INVARIANT(followers_.size() + (find_member(members(), options_.id) != nullptr ? 1 : 0) ==
                 members().size());
    for (const Follower& each : followers_) MK_INVARIANT(each.told <= commit_);
  }

  // What leaves the server.
  for (const Outgoing& each : out_.messages) {
    if (const auto* append = std::get_if<Append>(&each.message))
      MK_INVARIANT(append->term == term_ && vote_ == options_.id && append->commit <= commit_);
    if (const auto* vote = std::get_if<VoteResult>(&each.message);
        vote != nullptr && vote->granted && !vote->pre_vote)
      MK_INVARIANT(vote->term == term_ && each.to == std::vector{vote_});
    if (const auto* answer = std::get_if<AppendResult>(&each.message);
        answer != nullptr && answer->rejected == 0)
      MK_INVARIANT(answer->last_index <= stored_);
  }

  const ServerId leader = leader_ != 0 || !same_term ? leader_ : checked_.leader;
  checked_ = {term_, vote_, leader, commit_, last, role_ == Role::kLeader};
#endif
}

}  // namespace mk::quorum

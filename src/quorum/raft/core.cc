#include "core.h"

#include <algorithm>

#include "mk/base/assert.h"

namespace mk::quorum {

Update Core::start(std::uint64_t now, Start from) {
  now_ = now;
  term_ = from.term;
  vote_ = from.vote;
  rebuild_from_ = std::move(from.rebuild_from);
  rebuild_index_ = from.rebuild_index;
  memberships_ = {Membership{from.members_index, std::move(from.members)}};
  log_.reset(from.base, from.base_term);
  out_.members_changed = true;
  for (const LogEntry& entry : from.entries) add(entry);
  stored_ = log_.last();
  commit_ = delivered_ = from.applied;
  // The founders are the first entry of every server, and committed by being so.
  if (commit_ == 0 && log_.base() == 0 && log_.last() > 0) commit_ = 1;
  MK_INVARIANT(log_.base() <= commit_ && commit_ <= log_.last());
  restart_timer();
  // In a new term: it may have led the last one, and lost in a crash what a learner has of it.
  if (alone() && !rebuilding()) campaign(false, false);
  return take();
}

Update Core::tick(std::uint64_t now) {
  now_ = now;
  if (role_ == Role::kLeader) {
    if (!hears_quorum()) {
      follow(0);
      return take();
    }
    if (now >= transfer_end_) transferee_ = 0;
    for (Follower& each : followers_) {
      if (each.heard + options_.election_ms <= now) each.streaming = false;
      probe(each);
    }
  } else if (now >= deadline_) {
    if (is_voter(members(), options_.id) && !installing_ && !rebuilding()) {
      campaign(true, false);
    } else {
      if (!knows_term() || (rebuilding() && leader_ == 0)) ask_for_terms();
      leader_ = 0;
      restart_timer();
    }
  }
  return take();
}

// Whoever has to, waits for no election timeout: but one server after another, so that they do not divide the
// votes. Who still hears from the leader grants none, so a mistake does no harm.
Update Core::lost(std::uint64_t now, ServerId peer) {
  now_ = now;
  if (role_ != Role::kFollower || leader_ != peer) return take();
  leader_ = 0;
  const auto before_us = std::count_if(members().begin(), members().end(), [&](const Member& member) {
    return member.peer.id < options_.id && member.peer.id != peer;
  });
  deadline_ = std::min(deadline_, now + static_cast<std::uint64_t>(before_us) * options_.heartbeat_ms / 4);
  return take();
}

Update Core::written(std::uint64_t now, std::size_t writes) {
  now_ = now;
  for (; writes > 0; --writes) {
    MK_INVARIANT(!writes_.empty());
    stored_ = std::max(stored_, writes_.front());
    writes_.pop_front();
  }
  if (role_ == Role::kLeader)
    commit();
  else if (leader_ != 0)
    answer(leader_);
  return take();
}

// Nobody heard of the election while the vote was written, and the other disks are probably as slow.
void Core::vote_written(std::uint64_t now) {
  const std::uint64_t took = now - std::exchange(now_, now);
  restart_timer();
  if (leader_ == 0) deadline_ += std::min(2 * took, kCampaignMaxMs / 2);
}

bool Core::alone() const {
  return count_voters(members()) == 1 && is_voter(members(), options_.id);
}

// What the event has led to.
Update Core::take() {
  if (rebuilding()) finish_rebuilding();
  MK_INVARIANT(delivered_ <= commit_);  // the commit index never decreases
  MK_INVARIANT(stored_ <= log_.last());
  MK_INVARIANT(role_ == Role::kLeader ? leader_ == options_.id : followers_.empty());
  for (const Follower& each : followers_) MK_INVARIANT(each.match < each.next && each.match <= log_.last());
  while (delivered_ < commit_) out_.committed.push_back(log_.at(++delivered_));
  while (memberships_.size() > 1 && memberships_[1].index <= commit_) {
    memberships_.erase(memberships_.begin());
    if (role_ == Role::kLeader && !is_voter(committed_members(), options_.id)) follow(0);
  }
  check_invariants();
  return std::exchange(out_, {});
}

void Core::add(const LogEntry& entry) {
  log_.append(entry);
  if (entry.kind != LogEntry::Kind::kMembership || entry.index <= members_index()) return;
  auto members = decode_members(entry.data.view());
  MK_INVARIANT(members.ok());  // checked when it was received, read or proposed
  memberships_.push_back({entry.index, std::move(*members)});
  out_.members_changed = true;
  if (role_ == Role::kLeader) meet_followers(entry.index);
}

void Core::truncate_after(Index last) {
  MK_INVARIANT(role_ == Role::kFollower);  // a leader only appends
  MK_INVARIANT(last >= commit_);
  log_.truncate_after(last);
  stored_ = std::min(stored_, last);
  for (Index& write : writes_) write = std::min(write, last);
  while (members_index() > last) {
    memberships_.pop_back();
    out_.members_changed = true;
  }
}

// Everybody's is another one: who is first wins the election.
void Core::restart_timer() {
  chance_ ^= chance_ << 13;
  chance_ ^= chance_ >> 7;
  chance_ ^= chance_ << 17;
  // Split votes widen the range, until it exceeds the delay of the links.
  const std::uint64_t range = options_.election_ms << (std::clamp(campaigns_, 1u, 5u) - 1);
  deadline_ = now_ + options_.election_ms + chance_ % range;
}

void Core::enter(Term term) {
  MK_INVARIANT(term > term_);
  term_ = term;
  vote_ = 0;
  matched_ = rebuild_to_ = 0;
  out_.vote_changed = true;
  follow(0);
}

void Core::follow(ServerId leader) {
  if (leader != 0) campaigns_ = 0;
  votes_.clear();
  if (role_ != Role::kFollower) restart_timer();
  role_ = Role::kFollower;
  leader_ = leader;
  transferee_ = 0;
  followers_.clear();
}

}  // namespace mk::quorum

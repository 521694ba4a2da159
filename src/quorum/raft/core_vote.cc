#include <algorithm>
#include <tuple>

#include "core.h"
#include "mk/base/assert.h"

namespace mk::quorum {

// A pre-vote asks who would vote, and changes nothing: a server that was cut off unseats nobody when it is
// back. `disrupt`: the leader wants it so.
void Core::campaign(bool pre_vote, bool disrupt) {
  MK_INVARIANT(role_ != Role::kLeader);
  MK_INVARIANT(!rebuilding());  // a server that lost its log may have voted already
  role_ = Role::kCandidate;
  leader_ = 0;
  pre_votes_.clear();
  if (!pre_vote) {
    votes_.clear();
    campaign_start_ = now_;
    ++campaigns_;
    ++term_;
    vote_ = options_.id;
    matched_ = 0;
    out_.vote_changed = true;
  }
  restart_timer();
  const Index last = log_.last();
  Outgoing request{{}, VoteRequest{term_ + (pre_vote ? 1 : 0), last, log_.term_of(last), disrupt, pre_vote}};
  for (const Member& member : members())
    if (member.role == Member::Role::kVoter && member.peer.id != options_.id)
      request.to.push_back(member.peer.id);
  if (!request.to.empty()) out_.messages.push_back(std::move(request));
  count_vote(options_.id, pre_vote);
}

void Core::count_vote(ServerId from, bool pre_vote) {
  std::vector<ServerId>& votes = pre_vote ? pre_votes_ : votes_;
  votes.push_back(from);
  const auto granted = [&](ServerId id) { return std::find(votes.begin(), votes.end(), id) != votes.end(); };
  if (!majority(members(), granted)) return;
  if (pre_vote) return campaign(false, false);
  lead();
}

// Asked is whoever has a vote in the candidate's log: we may not have heard yet that we have one.
Update Core::receive(std::uint64_t now, ServerId from, const VoteRequest& request) {
  now_ = now;
  const bool led = role_ == Role::kLeader || (leader_ != 0 && now < heard_ + options_.election_ms);
  bool granted = false;
  if (!led || request.disrupt) {
    if (request.term > term_ && !request.pre_vote) enter(request.term);
    const Index last = log_.last();
    granted = may_vote_for(from) && request.term >= term_ &&
              (request.pre_vote || vote_ == 0 || vote_ == from) &&
              std::tuple(request.last_term, request.last_index) >= std::tuple(log_.term_of(last), last);
  }
  if (granted && !request.pre_vote) {
    out_.vote_changed = out_.vote_changed || vote_ != from;
    vote_ = from;
    restart_timer();
  }
  if (request.term == kTermQuestion.term && !request.pre_vote && never_had_vote()) send(from, NoVote{});
  // A pre-vote is for the term that it asks about; who is further behind hears of ours.
  const Term term = request.pre_vote ? std::max(term_, request.term) : term_;
  send(from, VoteResult{term, granted, request.pre_vote});
  return take();
}

Update Core::receive(std::uint64_t now, ServerId from, const VoteResult& result) {
  now_ = now;
  if (rebuilding() && !result.pre_vote) note_term_of(from);
  if (result.term > term_ + (result.pre_vote ? 1 : 0)) {
    enter(result.term);
    return take();
  }
  // The vote of a server with a slow disk arrives when the next pre-vote has begun.
  const bool asked = result.pre_vote
                         ? !pre_votes_.empty() && result.term == term_ + 1
                         : !votes_.empty() && result.term == term_ && now < campaign_start_ + kCampaignMaxMs;
  if (role_ == Role::kCandidate && result.granted && asked) count_vote(from, result.pre_vote);
  return take();
}

Update Core::receive(std::uint64_t now, ServerId from, const TimeoutNow& timeout) {
  now_ = now;
  const bool ready = timeout.term == term_ && leader_ == from && role_ == Role::kFollower && !installing_ &&
                     timeout.last_index == log_.last() && timeout.last_term == log_.term_of(log_.last());
  if (ready && !rebuilding() && is_voter(members(), options_.id)) campaign(false, true);
  return take();
}

}  // namespace mk::quorum

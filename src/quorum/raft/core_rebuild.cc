#include <algorithm>

#include "core.h"

// A server that has lost its log has forgotten its promises. It follows no leader until its term is at least
// the one in which it last voted, and it does not vote until it again has all that it may have acknowledged.
namespace mk::quorum {

void Core::ask_for_terms() {
  if (first_asked_ == 0) first_asked_ = now_;
  for (const Member& member : rebuild_from_)
    if (member.peer.id != options_.id) send(member.peer.id, kTermQuestion);
}

// A server that is not in a committed membership can win no later election, and a majority of that membership
// knows a term at least as high as any that it won before. Its answer is therefore not needed.
Update Core::learn_members(std::uint64_t now, Index index, std::vector<Member> members) {
  now_ = now;
  if (!rebuilding() || knows_term() || index <= rebuild_index_ ||
      find_member(members, options_.id) == nullptr)
    return take();
  rebuild_from_ = std::move(members);
  rebuild_index_ = index;
  out_.members_changed = true;
  ask_for_terms();
  return take();
}

void Core::note_term_of(ServerId peer) {
  if (first_asked_ == 0) return;  // it answers the previous process
  if (std::find(told_term_.begin(), told_term_.end(), peer) == told_term_.end()) told_term_.push_back(peer);
}

// Whoever has our vote knows its term. Once that election is over, every majority has another who does.
bool Core::knows_term() const {
  const auto silent = [this](ServerId id) {
    return std::find(told_term_.begin(), told_term_.end(), id) == told_term_.end();
  };
  const auto missing = [&](const Member& member) {
    return member.peer.id != options_.id && silent(member.peer.id);
  };
  if (std::none_of(rebuild_from_.begin(), rebuild_from_.end(), missing)) return true;
  return first_asked_ != 0 && now_ > first_asked_ + 2 * kCampaignMaxMs && !majority(rebuild_from_, silent);
}

Update Core::receive(std::uint64_t now, ServerId from, const NoVote& /*answer*/) {
  now_ = now;
  if (rebuilding() && first_asked_ != 0 && std::ranges::count(without_vote_, from) == 0)
    without_vote_.push_back(from);
  return take();
}

bool Core::never_had_vote() const {
  return !rebuilding() && std::ranges::none_of(memberships_, [this](const Membership& each) {
    return is_voter(each.members, options_.id);
  });
}

// Of two voters, the other one has every committed entry. A learner may have been promoted without this
// server remembering it, and may have committed entries with this server alone, unless it says that it has no
// vote.
bool Core::may_vote_for(ServerId candidate) const {
  if (!rebuilding()) return true;
  if (!knows_term()) return false;
  if (rebuild_from_.size() == 2) return true;
  const auto is_known = [this](const Member& member) {
    return member.role == Member::Role::kVoter || std::ranges::count(without_vote_, member.peer.id) > 0;
  };
  return count_voters(rebuild_from_) == 2 && is_voter(rebuild_from_, options_.id) &&
         is_voter(rebuild_from_, candidate) && std::ranges::all_of(rebuild_from_, is_known);
}

// What earlier leaders committed precedes the first entry of this term.
void Core::finish_rebuilding() {
  const Index held = std::min(stored_, matched_);
  if (leader_ == 0 || installing_ || held < rebuild_to_ || log_.term_of(held) != term_) return;
  rebuild_from_.clear();
  vote_ = leader_;  // no second vote in this term
  out_.vote_changed = out_.members_changed = out_.rebuilt = true;
}

}  // namespace mk::quorum

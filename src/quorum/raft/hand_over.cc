#include "hand_over.h"

#include <tuple>

#include "mk/quorum/witness.h"
#include "node.h"

namespace mk::quorum {
namespace {

constexpr int kElectionsBetweenAttempts = 4;  // an attempt holds up writes for one election timeout

}  // namespace

bool HandOver::is_reluctant() const {
  return node_.lacks_state() || is_witness(node_.id());
}

rt::Duration HandOver::election_delay() const {
  return is_reluctant() ? node_.timing().election : rt::Duration::zero();
}

void HandOver::tick() {
  const rt::MonoTime now = node_.clock().mono();
  if (!is_reluctant() || now < next_attempt_ || !node_.core().leads()) return;
  const ServerId to = choose();
  if (to == 0) return;
  tried_[to] = now;
  next_attempt_ = now + kElectionsBetweenAttempts * node_.timing().election;
  node_.enqueue([&node = node_, to] {
    if (auto update = node.core().transfer(node.now_ms(), to); update.ok()) node.carry_out(std::move(update));
  });
}

// A server may refuse, for example because it lacks its state too, so the candidates take turns.
ServerId HandOver::choose() const {
  const auto rank = [this](ServerId id) {
    const auto found = tried_.find(id);
    return std::tuple(found == tried_.end() ? rt::MonoTime::min() : found->second, is_witness(id));
  };
  ServerId best = 0;
  for (const Member& member : node_.members()) {
    const ServerId id = member.peer.id;
    const bool caught_up = node_.heard_lately(id) && !node_.snapshots_out().sends_to(id) &&
                           node_.core().match_index(id) >= node_.core().commit_index();
    if (member.role != Member::Role::kVoter || !caught_up || (is_witness(id) && !node_.lacks_state()))
      continue;
    if (best == 0 || rank(id) < rank(best)) best = id;
  }
  return best;
}

}  // namespace mk::quorum

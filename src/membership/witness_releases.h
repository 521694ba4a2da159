#pragma once

#include <set>
#include <string>

#include "mk/base/problems.h"
#include "mk/quorum/peer_links.h"

namespace mk::membership {

// Reports the connected witnesses that run an earlier release than this server. A witness has no Node, so no
// Plan upgrades it.
class WitnessReleases {
 public:
  void check(const quorum::PeerLinks& links);

 private:
  ProblemReporter problems_;
  std::set<std::string> behind_;  // their ids
};

}  // namespace mk::membership

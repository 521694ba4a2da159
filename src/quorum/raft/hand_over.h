#pragma once

#include <map>

#include "mk/quorum/links.h"
#include "mk/rt/clock.h"

namespace mk::quorum {

class Node;

// A witness and a server without its state lead only when no other server has their log. They stand for
// election late, and as leaders they hand over to the first server that has caught up.
class HandOver {
 public:
  explicit HandOver(Node& node) : node_(node) {}

  // How much later than the core's timer this server stands for election.
  rt::Duration election_delay() const;
  // Call it at each heartbeat of a leader.
  void tick();

 private:
  bool is_reluctant() const;
  ServerId choose() const;

  Node& node_;
  std::map<ServerId, rt::MonoTime> tried_;
  rt::MonoTime next_attempt_;
};

}  // namespace mk::quorum

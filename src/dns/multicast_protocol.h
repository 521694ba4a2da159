#pragma once

#include <map>
#include <string>
#include <vector>

#include "link_responder.h"
#include "mk/rt/frames.h"
#include "multicast_links.h"

// What the node's process and `mk-mdns` send each other. The process gets a socket for each family of each
// link, in the order of its first plan, and later plans have the same links.
namespace mk::dns {

inline constexpr std::size_t kMulticastFrameMax = 16 << 20;

struct LinkPlan {
  MulticastLink link;
  std::vector<IpFamily> families;  // of its sockets
  LinkResponder::Claims claims;
};
using Conflicts = std::map<std::string, IpAddress>;

std::string plan_frame(const std::vector<LinkPlan>& plans);
Result<std::vector<LinkPlan>> read_plans(const rt::Frame& frame);
std::string conflicts_frame(const Conflicts& conflicts);
Result<Conflicts> read_conflicts(const rt::Frame& frame);

}  // namespace mk::dns

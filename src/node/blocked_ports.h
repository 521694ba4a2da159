#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "mk/base/problems.h"
#include "mk/preflight/open_ports.h"
#include "mk/rt/blocking.h"

namespace mk::node {

// A finding for each published port that the host's firewall blocks at all addresses, by a key. A node port
// counts only for a Service that has no other way in. Pure.
std::map<std::string, Finding> blocked_port_findings(const std::vector<preflight::OpenPort>& ports);

// Keeps those findings current.
class BlockedPorts {
 public:
  // The firewall is probed again only after its rules, the note of PortTable or an address has changed.
  rt::Task<> check(rt::BlockingPool& pool, std::uint64_t firewall_changes);

 private:
  std::string probed_;  // what the findings rest on
  std::set<std::string> reported_;
  ProblemReporter problems_;
};

}  // namespace mk::node

#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "mk/base/ip.h"

// Which connections the host's firewall admits. mk does not interpret its rules: it loads a copy of them and
// its own edge into an empty network namespace, and sends packets there. No packet leaves that namespace.
namespace mk::podnetwork {

struct ProbedPort {
  std::string device;
  IpRange address;       // of this machine, with its network
  std::string protocol;  // "tcp", "udp", "sctp"
  int port = 0;
  bool is_translated = false;  // a rule of mk leads it to a pod; otherwise a socket has it
  bool is_local = true;        // false: an external IP that other machines route to this one
};

struct PortAdmission {
  enum class Kind : std::uint8_t { kOpen, kLimited, kBlocked, kUnknown };

  Kind kind = Kind::kOpen;
  std::string detail = {};   // the admitted sources, or the reason for kUnknown
  std::string command = {};  // opens a port that is limited or blocked; "": mk knows none
  bool is_by_input = false;  // an input chain denies the port, and not only another chain
};

// One result for each port. Blocking; it starts no program beyond iptables-save on a host without a firewall.
std::vector<PortAdmission> probe_firewall(const std::vector<ProbedPort>& ports);

// Whether the kernel has the tc filter that lets forwarding rules see a packet's card. Blocking.
bool can_return_to_cards();

}  // namespace mk::podnetwork

#pragma once

#include <map>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "mk/firewall/firewall_copy.h"
#include "mk/netlink/devices.h"
#include "mk/podnetwork/firewall_probe.h"
#include "mk/podnetwork/netlink.h"

namespace mk::podnetwork {

// A model of this machine in an empty network namespace: its cards, a copy of its firewall, the rules of this
// release's edge, and one pod. Every call blocks, and must run in that namespace.
class FirewallModel {
 public:
  // Packets from this source port on are for a published port, and the others for a socket.
  static constexpr int kFirstTranslatedPort = 40000;

  explicit FirewallModel(IpFamily family) : family_(family) {}

  // `devices` are those of the real machine.
  Result<void> build(const firewall::FirewallCopy& copy, const std::vector<netlink::Device>& devices,
                     const std::vector<ProbedPort>& ports);
  // Sends the first packet of a connection to the port's card.
  Result<void> send(const IpAddress& source, int source_port, const ProbedPort& to);
  void wait_for_packets();

  // Whether a socket of the machine or the pod has received it.
  bool has_arrived(int source_port, const ProbedPort& to) const {
    return arrived_.contains({to.protocol == "tcp", source_port, to.port});
  }

 private:
  struct Cable {
    int device = 0, far_end = 0;
  };

  Result<Cable> add_cable(Netlink& netlink, const std::string& name);
  Result<void> add_edge(Netlink& netlink, const IpRange& pods);
  void receive();

  const IpFamily family_;
  std::map<std::string, Cable> cables_;
  int default_device_ = 0;
  UniqueFd sender_, tcp_, udp_, pod_;
  std::set<std::tuple<bool, int, int>> arrived_;  // whether it is TCP, and both ports
};

}  // namespace mk::podnetwork

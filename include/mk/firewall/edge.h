#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "mk/base/ip.h"
#include "mk/firewall/host_firewall.h"

// The rules that decide which packets enter the cluster at this node. They judge a packet by where it came
// from, before any translation. Pure. src/firewall/README.md follows a packet through them.
namespace mk::firewall {

// A node's place in the cluster, in one address family.
struct Edge {
  IpRange cluster, services;
  std::optional<IpRange> pods = {};           // of this node; none: a CNI plugin connects them
  std::vector<IpRange> routed_networks = {};  // the setting routed-networks
  std::vector<IpRange> routing_nodes = {};    // nodes and their pods that send to pods without a tunnel
  std::string routing_device = {};            // at which those arrive; "": any
  std::optional<IpAddress> address = {};      // by which those know this node, with mk's own network
  std::vector<IpAddress> tunnel_peers = {};   // the nodes that send through VXLAN
  bool relays = false;                        // the node forwards from WireGuard to WireGuard

  IpFamily family() const { return cluster.family(); }
  bool operator==(const Edge&) const = default;
};

// What the rules must know of the machine.
struct EdgeHost {
  struct Address {
    std::string device;
    IpAddress address;
    bool operator==(const Address&) const = default;
  };
  std::vector<Address> overlapping = {};  // its addresses in networks that overlap the cluster's ranges
  std::vector<std::string> bridges = {};  // of other programs, whose frames br_netfilter shows to iptables
  std::map<std::string, int> cards = {};  // the indexes of its devices that have addresses
  bool returns_to_cards = false;          // some of the gate's copies arrive at their cards again
  bool has_former_bridge = false;
  bool forwards_only_for_mk = false;  // no other program has turned forwarding on
  bool has_firewall = false;          // it denies connections to the machine by default
  bool uses_gate = false;             // the rules of gate_rules() are in force
  bool has_rpfilter = true, has_random_fully = true;

  bool operator==(const EdgeHost&) const = default;
};

// Input for iptables-restore, with the chains of Owner::kPods.
std::string edge_rules(const Edge& edge, const EdgeHost& host);

// The chains of Owner::kGate. A new connection from outside to a published port first passes the host's input
// chains untranslated, as if a socket had that port. If they admit its packet, the gate sends a copy through
// a veth pair or back to its card, and that copy is translated.
std::string gate_rules(IpFamily family, const HostFirewall& host);

// This rule precedes each translation of a published port, and holds a packet back for the gate.
inline constexpr const char* kHoldForGate = "-j MK-HOLD";
// These match a packet that was held, and a copy that has arrived at its card.
std::string is_held();
std::string is_returned();

}  // namespace mk::firewall

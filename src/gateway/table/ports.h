#pragma once

#include <compare>
#include <optional>
#include <string>
#include <vector>

#include "mk/base/ip.h"

namespace mk::gateway {

// Routes name the ports that clients use. The lower 16 bits are the number. The upper ones tell whose port
// it is, so that equal numbers of different owners share no routes.
enum PortSpace : int {
  kNodePorts = 0,  // of Ingresses, and of the Gateways that share the nodes' addresses
  kTcpEntryPoints = 1,
  kUdpEntryPoints = 2,
  kFirstOwnAddress = 3,  // each Gateway with its own address has one from here on
  kPortSpaces = 1 << 15,
};

inline constexpr int kHttpPort = 80, kHttpsPort = 443;  // those of Ingresses, whatever their sockets have

constexpr int port_in(int space, int number) {
  return space << 16 | number;
}
constexpr int space_of(int port) {
  return port >> 16;
}
constexpr int number_of(int port) {
  return port & 0xffff;
}
constexpr bool is_web_port(int port) {
  return port == kHttpPort || port == kHttpsPort;
}

// Of the port in the Service of a Gateway with its own address.
inline std::string own_port_name(int port) {
  return "port-" + std::to_string(number_of(port));
}

// Of mk itself, unless somebody has chosen others: whoever takes one first would keep a node from starting.
constexpr bool is_cluster_port(int number) {
  return number == 6443 || number == 2379 || number == 2380 || (number >= 10248 && number <= 10259);
}

struct Door {
  int port = kHttpPort;
  bool encrypted = false;

  auto operator<=>(const Door&) const = default;
};

struct ClientLimit {
  int port = kHttpPort;           // as routes name it
  std::vector<IpRange> admitted;  // all other clients are refused
};

// The socket of a door on this node.
struct Binding {
  Door door;
  // Of the port of the Service that leads here. Such a door gets a spare port if it cannot have `wanted`.
  std::string name = {};
  int wanted = 0;          // 0: any spare port
  int port = 0;            // 0: it has no socket
  std::string error = {};  // why it does not have the port that it wants
  // Present if the port is closed: besides the machine itself and the cluster's ranges, only these may
  // connect.
  std::optional<std::vector<IpRange>> only_for = {};

  bool is_udp() const { return space_of(door.port) == kUdpEntryPoints; }
};

}  // namespace mk::gateway

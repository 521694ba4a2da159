#pragma once

#include <string>
#include <vector>

#include "mk/api/json.h"
#include "mk/netlink/devices.h"
#include "mk/netlink/listeners.h"
#include "mk/podnetwork/firewall_probe.h"

// What answers at each address of this machine, and for whom. `mk status --ports`, `mk check` and the node's
// findings all use it.
namespace mk::preflight {

struct OpenPort : podnetwork::ProbedPort {
  std::string owner, cause, hides;

  podnetwork::PortAdmission firewall = {};

  std::string name() const { return std::to_string(port) + "/" + protocol; }
  bool is_for_other_machines() const;
};

// `note` is the node's account of its rules and sockets. Pure.
std::vector<OpenPort> open_ports(const api::Json& note, const std::vector<netlink::Device>& devices,
                                 const std::vector<netlink::Listener>& listeners,
                                 const netlink::SocketHolders& holders);

// Fills in what the host's firewall admits. Blocking.
void ask_firewall(std::vector<OpenPort>& ports);

api::JsonArray ports_json(const std::vector<OpenPort>& ports);
std::string ports_text(const std::vector<OpenPort>& ports);

}  // namespace mk::preflight

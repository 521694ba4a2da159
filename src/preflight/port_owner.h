#pragma once

#include <string>

namespace mk::preflight {

struct PortOwner {
  int pid = 0;
  std::string program;  // "k3s-server"
  std::string service;  // its unit of systemd; "": none
};

// Who listens on this TCP port of any address. pid 0: no process does; -1: one that this process may not see.
// Blocking.
PortOwner port_owner(int port);

// "0::/system.slice/k3s.service" -> "k3s.service". Pure.
std::string service_of(const std::string& cgroups);

}  // namespace mk::preflight

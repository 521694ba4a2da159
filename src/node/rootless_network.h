#pragma once

#include <memory>
#include <string>

#include "component_thread.h"
#include "mk/instance/options.h"
#include "mk/rt/group.h"

namespace mk::node {

class PortPublisher;

// --bind-address of a rootless server names an address of the host, and the server itself listens on all
// addresses of its namespace.
void move_bind_address_to_host(instance::Options& options);

// Connects a rootless server to its host: relays the published ports on a thread of its own, and keeps
// resolv.conf in place.
class RootlessNetwork {
 public:
  RootlessNetwork(instance::Process& process, client::Client& client, const std::string& bind_address);
  ~RootlessNetwork();

  rt::Task<Result<void>> start(int api_port);
  rt::Task<> stop();

 private:
  rt::Clock& clock_;
  ComponentThread thread_;
  std::unique_ptr<PortPublisher> publisher_;
  rt::Group tasks_;
};

}  // namespace mk::node

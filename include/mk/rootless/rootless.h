#pragma once

#include <memory>
#include <string>
#include <vector>

#include "mk/instance/component_thread.h"
#include "mk/instance/options.h"
#include "mk/rt/group.h"

namespace mk::rootless {

// Commands of a user who is not root. Each function runs `mk WORDS...` again as root of a new user namespace,
// and returns its exit code. The process must have no threads yet. Errors have been printed.
int run_rootless_server(const instance::Options& options, const std::vector<std::string>& words);
int run_rootless_check(const instance::Options& options, const std::vector<std::string>& words, bool is_json);
// For a command that changes the files of a rootless node, which belong to subordinate IDs.
int run_with_subordinate_ids(const std::vector<std::string>& words);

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
  instance::ComponentThread thread_;
  std::unique_ptr<PortPublisher> publisher_;
  rt::Group tasks_;
};

}  // namespace mk::rootless

#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "mk/client/any_server.h"
#include "mk/client/informer.h"
#include "mk/instance/process.h"
#include "mk/rt/event.h"
#include "mk/rt/group.h"

namespace mk::node {

// The servers that an agent may speak to: the one that it joined, and whoever the kubernetes Service names.
// Kept in a file, so that an agent that starts while its first server is away finds the others.
//
// An idle agent would notice a silent server only when a heartbeat times out. It therefore also watches the
// Service's endpoints through the other servers, and leaves its own when they report it as not ready.
class AgentServers {
 public:
  // `connection.base_url` is the server that was joined.
  static Result<std::unique_ptr<AgentServers>> open(instance::Process& process, net::ClientOptions connection,
                                                    std::string file);
  AgentServers(instance::Process& process, net::ClientOptions connection,
               std::unique_ptr<client::AnyServer> http, std::string file);

  client::AnyServer& http() { return *http_; }
  std::vector<std::string> urls() const;  // the one in use first
  // Follows the Service's endpoints through `client`, which speaks over http(). `told` hears of all servers.
  using Told = std::function<void(const std::vector<std::string>& urls)>;
  void follow(client::Client& client, int heartbeat_seconds, Told told);
  void set_certificates(pki::KeyPair client, std::string ca_pem);
  rt::Task<> stop();

 private:
  void learn(const api::Object& slice);
  void choose_standbys(const api::Object& slice);
  bool is_standby(const std::string& url) const;
  rt::Task<> keep_standby(std::string url);
  rt::Task<> until_changed(std::string url);
  rt::Task<> watch_always(std::string url);
  rt::Task<bool> watch_through(std::string url);
  void compare(const std::string& url, const api::Object& slice);

  instance::Process& process_;
  net::ClientOptions connection_;
  const std::unique_ptr<client::AnyServer> http_;
  const std::string file_, given_url_;
  int heartbeat_seconds_ = 0;
  Told told_;
  std::vector<std::string> listed_, ready_;  // sorted, and according to the server in use
  std::set<std::string> standbys_;           // the servers that have a keep_standby() task
  rt::Event servers_changed_;
  std::unique_ptr<client::Informer> slices_;
  rt::Group group_;
};

}  // namespace mk::node

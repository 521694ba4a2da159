#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "mk/client/any_server.h"
#include "mk/client/informer.h"
#include "mk/instance/process.h"
#include "mk/rt/group.h"

namespace mk::node {

// The servers that an agent may speak to: the one that it joined, and whoever the kubernetes Service names.
// Kept in a file, so that an agent that starts while its first server is away finds the others.
class AgentServers {
 public:
  // `connection.base_url` is the server that was joined.
  static Result<std::unique_ptr<AgentServers>> open(instance::Process& process, net::ClientOptions connection,
                                                    std::string file);
  AgentServers(instance::Process& process, std::unique_ptr<client::AnyServer> http, std::string file);

  client::AnyServer& http() { return *http_; }
  // Follows the Service's endpoints through `client`, which speaks over http(). `told` hears of all servers.
  using Told = std::function<void(const std::vector<std::string>& urls)>;
  void follow(client::Client& client, Told told);
  rt::Task<> stop();

 private:
  void learn(const api::Object& slice);

  instance::Process& process_;
  const std::unique_ptr<client::AnyServer> http_;
  const std::string file_, given_url_;
  Told told_;
  std::unique_ptr<client::Informer> slices_;
  rt::Group group_;
};

}  // namespace mk::node

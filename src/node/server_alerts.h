#pragma once

#include <functional>

#include "mk/alerts/service.h"
#include "mk/apiserver/operations.h"
#include "mk/apiserver/servers.h"
#include "mk/instance/options.h"
#include "mk/instance/process.h"
#include "mk/instance/server_files.h"

namespace mk::node {

alerts::Settings alert_settings(const instance::Options& options);

// Runs the alerts in a server, from before it has a quorum. A copy of a cluster sends none, and does not
// request the heartbeat URL of the original.
class ServerAlerts : private alerts::Server {
 public:
  using Health = std::function<rt::Task<Result<api::Json>>()>;

  ServerAlerts(instance::Process& process, const instance::Options& options,
               const instance::ServerFiles& files, const apiserver::Servers& servers, Health health)
      : process_(process), options_(options), files_(files), servers_(servers), health_(std::move(health)) {}

  Result<void> start();
  rt::Task<> stop();
  void api_started() { has_api_ = true; }
  rt::Task<Result<api::Json>> operate(apiserver::OperationCall call);
  // It is set once the server applies manifests.
  std::function<rt::Task<std::string>()> describe_manifests;

 private:
  std::uint64_t id() const override { return files_.server_id; }
  std::vector<Peer> peers() const override;
  bool works() const override;
  net::ClientOptions connection() const override;
  rt::Task<Result<api::Json>> health() override { return health_(); }
  rt::Task<std::string> revision() override;

  instance::Process& process_;
  const instance::Options& options_;
  const instance::ServerFiles& files_;
  const apiserver::Servers& servers_;
  const Health health_;
  bool has_api_ = false;
  std::unique_ptr<alerts::Service> service_;
};

}  // namespace mk::node

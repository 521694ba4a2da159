#pragma once

#include <string>
#include <vector>

#include "mk/client/client.h"
#include "mk/doctor/doctor.h"
#include "mk/instance/cluster_secrets.h"
#include "mk/instance/network_settings.h"

namespace mk::node {

// Keeps a server's settings in agreement with its cluster, and tells `mk doctor` where they are not.
class ServerSettings {
 public:
  // All references outlive this object.
  ServerSettings(instance::Options& options, const instance::NetworkSettings& network,
                 const instance::ServerFiles& files)
      : options_(options), network_(network), files_(files) {}

  // Applies the stored settings to the options, or refuses a flag that contradicts them.
  Result<void> recall();
  // Stores the settings once the API has accepted them. A cluster without stored settings may already run
  // with changed ranges; then nothing is stored, so that the flags can be changed back.
  rt::Task<> store(client::Client& admin);
  // Logs and reports a change that the running server could not apply.
  void require_restart(const std::string& what, const Error& why);
  rt::Task<std::vector<Finding>> findings();

 private:
  rt::Task<Result<std::vector<std::string>>> range_mismatches();
  rt::Task<std::vector<Finding>> invalid_ranges();

  instance::Options& options_;
  const instance::NetworkSettings& network_;
  const instance::ServerFiles& files_;
  instance::RecalledSettings recalled_;
  client::Client* admin_ = nullptr;
  std::string restart_reason_;
};

// Records in the API whether the nodes with `--mdns auto` announce names. A new cluster has them on, and an
// existing one keeps its state unless this server's settings decide.
rt::Task<> publish_mdns_setting(client::Client& admin, const instance::Options& options, bool is_new_cluster);

}  // namespace mk::node

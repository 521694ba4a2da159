#pragma once

#include <functional>
#include <memory>
#include <string>

#include "health/safe_mode.h"
#include "mk/apiserver/server.h"
#include "mk/base/retried_work.h"
#include "mk/client/informer.h"
#include "mk/instance/component_thread.h"
#include "mk/instance/own_addresses.h"
#include "mk/instance/server_files.h"
#include "worker.h"

namespace mk::node {

// The worker of a server. It runs on `thread`; these functions belong to the main loop.
class ServerNode {
 public:
  using ClaimName = std::function<rt::Task<Result<void>>()>;

  // All references outlive the node.
  ServerNode(instance::Process& process, instance::ComponentThread& thread, const instance::Options& options,
             const instance::ServerFiles& files, const instance::NetworkSettings& network,
             const instance::OwnAddresses& own, std::string name, offline::Saving saving,
             const SafeMode& safe_mode, const apiserver::AdmissionOptions& admission);

  // Starts the node from its saved state unless quorum_found() is called in time.
  void start_without_quorum() { tasks_.spawn("start the node offline", start_node_offline()); }
  void quorum_found() { has_quorum_ = true; }
  // Starts what does not run yet, and connects the rest to the API.
  rt::Task<Result<void>> start(apiserver::ApiServer& api, ClaimName claim_name);
  rt::Task<> stop();                // may be called twice
  Result<void> use_certificates();  // after `files` has changed

 private:
  Result<pki::KeyPair> node_certificate(pki::Usage usage) const;
  Result<net::TlsIdentity> kubelet_identity() const;
  std::unique_ptr<Worker> make_worker();
  rt::Task<Result<void>> start_node();
  rt::Task<> start_node_later();
  rt::Task<> start_node_in_background();
  rt::Task<> start_node_offline();
  void connect_node();
  rt::Task<Result<int>> dial_kubelet();
  void keep_role();
  rt::Task<> mark_control_plane();

  instance::Process& process_;
  instance::ComponentThread& node_thread_;
  const instance::Options& options_;
  const instance::ServerFiles& files_;
  const instance::NetworkSettings& network_;
  const instance::OwnAddresses& own_;
  const SafeMode& safe_mode_;
  const apiserver::AdmissionOptions& admission_;
  const std::string node_name_;
  apiserver::ApiServer* api_ = nullptr;
  ClaimName claim_name_;
  bool has_quorum_ = false, node_connected_ = false, stopped_ = false;
  std::unique_ptr<offline::NodeState> node_state_;
  std::unique_ptr<Worker> worker_;
  std::unique_ptr<client::Informer> own_node_;
  rt::Group tasks_{process_.loop.executor()};
  RetriedWork name_claim_{"node", "NodeRegistrationFailed", "cannot start the node on this server"};
};

}  // namespace mk::node

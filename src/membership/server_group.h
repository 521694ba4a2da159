#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "health_monitor.h"
#include "mk/apiserver/servers.h"
#include "mk/instance/component_thread.h"
#include "mk/instance/options.h"
#include "mk/instance/process.h"
#include "mk/instance/server_files.h"
#include "mk/membership/membership.h"
#include "mk/membership/quorum_check.h"
#include "mk/quorum/peer_links.h"
#include "mk/quorum/replicated_store.h"
#include "mk/rt/event.h"
#include "mk/rt/group.h"
#include "peer_finder.h"

namespace mk::membership {

// This server among the others: its links, which open when there is somebody to speak to, and what its API
// says of the servers and does with them. The links live on the thread of the consensus, which alone calls
// the functions of quorum::Links.
class ServerGroup : public apiserver::Servers, public quorum::Links {
 public:
  ServerGroup(instance::Process& process, instance::ComponentThread& consensus,
              const instance::Options& options, const instance::ServerFiles& files, std::string host);

  quorum::Peer self() const;
  Result<void> listen();
  // Announces another address of this server to the others and in the kubernetes Service.
  Result<void> set_host(std::string host);
  // Those of the files may have changed.
  Result<void> use_certificates();
  // Opens this server's store on the consensus thread, and returns the main loop's form of it. From here on
  // the store answers for the members; before, only the links work. The directory and the ids are added to
  // `store`.
  Result<std::unique_ptr<quorum::ReplicatedStore>> open_store(quorum::Options store, store::Disk& disk,
                                                              std::function<bool()> in_safe_mode);
  // A witness is added only when `prepare` succeeds.
  void set_witness_check(std::function<rt::Task<Result<void>>()> prepare) {
    prepare_witness_ = std::move(prepare);
  }
  void api_started();
  rt::Task<> stop();

  // quorum::Links
  void set_received(Received received) override;
  void set_lost(Lost lost) override;
  void set_peers(std::vector<quorum::Peer> peers) override;
  void send(quorum::ServerId to, SharedBytes frame) override;
  std::size_t queued(quorum::ServerId to) const override;

  // apiserver::Servers
  Result<std::string> secrets() override;
  std::vector<apiserver::ServerInfo> list() const override;
  void set_changed(std::function<void()> changed) override { changed_ = std::move(changed); }
  void set_health_changed(std::function<void()> changed) override { *health_changed_ = std::move(changed); }
  Result<void> check_serving() const override;
  bool has_other_voters() const { return has_other_voters_; }  // any thread may ask
  bool is_member() const;
  std::vector<ServerVersion> server_versions() const;
  bool is_leading() const { return store_->status().leading; }
  std::optional<apiserver::ServerInfo> find(std::uint64_t id) const;
  rt::Task<> changed() { return members_changed_.wait(); }  // who the members are, or who leads
  // By id: what the servers' flags say for the cluster (secrets/cluster_settings.h).
  void set_flags(std::map<std::uint64_t, api::Json> flags) { flags_ = std::move(flags); }
  // To be called when the leadership comes or goes.
  void leading_changed() { members_changed_.notify_all(); }
  rt::Task<Result<void>> add(apiserver::ServerInfo server) override;
  rt::Task<Result<void>> remove(std::uint64_t id) override;
  rt::Task<Result<void>> lead(std::uint64_t id) override;

 private:
  void attach(quorum::ReplicatedStore& store);
  void monitor_health(quorum::ReplicatedStore& store, store::Disk& disk, std::function<bool()> in_safe_mode);
  rt::Task<Result<void>> admit_witness();
  Result<void> open_links();
  void start_finder();
  rt::Task<> stop_links();
  rt::Task<> promote_learners();
  rt::Task<> keep_address_known();
  std::vector<std::string> other_flags(std::uint64_t id, std::uint64_t leader) const;
  quorum::PeerIdentity identity() const;
  std::string api_address(const quorum::Peer& peer) const;

  instance::Process& process_;
  instance::ComponentThread& consensus_;
  const instance::Options& options_;
  const instance::ServerFiles& files_;
  std::string host_;  // how others reach this server
  // The consensus thread owns these.
  quorum::PeerIdentity identity_;
  Received received_;
  Lost lost_;
  std::vector<quorum::Peer> peers_;
  std::unique_ptr<quorum::PeerLinks> links_;
  std::unique_ptr<HealthMonitor> health_;
  quorum::ReplicatedStore* consensus_store_ = nullptr;
  std::unique_ptr<PeerFinder> finder_;  // exists once there are links and a store

  quorum::ReplicatedStore* store_ = nullptr;
  std::function<void()> changed_;
  std::function<rt::Task<Result<void>>()> prepare_witness_;
  const std::shared_ptr<std::function<void()>> health_changed_ = std::make_shared<std::function<void()>>();
  std::map<std::uint64_t, api::Json> flags_;
  rt::Event members_changed_;
  std::atomic<bool> has_other_voters_ = false;
  rt::Group group_;
};

}  // namespace mk::membership

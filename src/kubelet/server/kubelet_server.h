#pragma once

#include <memory>

#include "context/context.h"
#include "mk/net/server.h"
#include "mk/rt/group.h"
#include "pods/pod_manager.h"
#include "server/access.h"
#include "server/disk_meter.h"
#include "stats/stats.h"
#include "stats/usage_history.h"

namespace mk::kubelet {

// The kubelet's own API: logs, exec, attach, pods and health, for whom `Access` lets in.
class KubeletServer {
 public:
  KubeletServer(Context& context, PodManager& pods);
  Result<void> start();
  rt::Task<> stop();
  Result<void> set_identity(net::TlsIdentity identity) {
    return server_ ? server_->set_identity(std::move(identity)) : ok();
  }
  Result<UniqueFd> connect_api_server();
  // Serves the jobs of backups, restores and moves.
  std::function<rt::Task<Result<void>>(std::shared_ptr<net::Exchange>)> serve_volume_job;
  std::function<rt::Task<Result<void>>(std::shared_ptr<net::Exchange>)> serve_prefetch;
  int port() const { return server_ ? server_->port() : 0; }

 private:
  using Parts = std::vector<std::string>;

  rt::Task<> handle(std::shared_ptr<net::Exchange> exchange);
  rt::Task<Result<void>> route(std::shared_ptr<net::Exchange> exchange);
  rt::Task<Result<void>> serve_logs(std::shared_ptr<net::Exchange> exchange, Parts parts);
  rt::Task<Result<void>> serve_streams(std::shared_ptr<net::Exchange> exchange, Parts parts, bool attach);
  rt::Task<Result<void>> serve_ports(std::shared_ptr<net::Exchange> exchange, Parts parts);
  Result<const PodWorker*> owner_of_container(const Parts& parts) const;
  Result<ContainerStatus> logged_container(const Parts& parts, bool previous) const;
  Result<ContainerStatus> running_container(const Parts& parts) const;
  bool closes_input_once(const Parts& parts) const;
  bool is_running(const std::string& pod_uid, const std::string& id) const;
  std::string pods_json() const;
  rt::Task<std::string> stats_text(std::string which);
  rt::Task<std::string> diagnosis();
  rt::Task<Result<void>> serve_claim_usage(std::shared_ptr<net::Exchange> exchange, Parts parts);
  rt::Task<Result<void>> serve_disks(std::shared_ptr<net::Exchange> exchange);
  std::string history();
  rt::Task<> remember_usage();
  std::string metrics() const;
  std::string volume_counts() const;
  std::string probe_metrics() const;
  static std::string health_metrics();

  Context& context_;
  PodManager& pods_;
  Access access_;
  std::unique_ptr<net::HttpServer> server_;
  CpuRates rates_;
  ContainerFilesMeter container_files_;
  DiskMeter disk_meter_;
  UsageHistory history_;
  bool remembers_ = false;
  rt::MonoTime history_asked_at_;
  rt::Group tasks_;
};

}  // namespace mk::kubelet

#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "containers/capabilities.h"
#include "containers/records.h"
#include "containers/selinux.h"
#include "images/image_layers.h"
#include "mk/podnetwork/attachments.h"
#include "mk/rt/blocking.h"
#include "mk/rt/clock.h"
#include "mk/rt/group.h"
#include "mk/runtime/cgroups.h"
#include "mk/runtime/node_runtime.h"
#include "names/runtime.h"

namespace mk::runtime {

// ContainerRuntime with runc, overlayfs and one supervisor per pod. All state lives in the supervisors and
// under <run dir>/pods, so that this object can die at any instant and another one finds everything again:
//   <run dir>/boot_id, runc/ (runc's state)
//   <run dir>/pods/<sandbox id>/{sandbox.json, supervisor.pid, s, shm/}
//   <run dir>/pods/<sandbox id>/containers/<id>/{container.json, config.json, pid, exit, runc.log}
//   <data dir>/containers/<id>/{upper, work, rootfs}
//   <data dir>/bin/mk-supervisor-<hash>; below the run dir where the data may not hold programs that run
// Lives on the loop's thread.
class RuncRuntime final : public ContainerRuntime {
 public:
  struct Settings {
    NodeRuntimeOptions options;
    std::string runc;                             // absolute
    std::map<std::string, std::string> handlers;  // those of --runtime-handler, by handler
    Cgroups cgroups;
    std::int64_t log_size = 10 << 20;
    int log_files = 5;
    bool load_modules = true;  // of the kernel, at start
    std::vector<std::string> program_dirs =
        {};  // for the supervisor; {}: below the data and the run directory
    std::optional<ContainerPolicy> selinux = {};  // nullopt: containers get no labels
  };
  // `images` and `network` (may be nullptr: pods get no address) outlive it.
  RuncRuntime(rt::Loop& loop, rt::Clock& clock, rt::BlockingPool& pool, ImageLayers& images,
              PodAttachments* network, Settings settings);
  ~RuncRuntime() override;

  rt::Task<Result<void>> start() override;
  void limit_logs(std::int64_t size, int files) override {
    settings_.log_size = size;
    settings_.log_files = files;
  }
  rt::Task<std::vector<PodSnapshot>> snapshot() override;
  rt::Task<std::optional<PodSnapshot>> pod(std::string pod_uid) override;
  void on_change(std::function<void(const std::string&)> handler) override { changed_ = std::move(handler); }

  rt::Task<Result<SandboxStatus>> run_sandbox(SandboxConfig config) override;
  rt::Task<Result<void>> stop_sandbox(std::string sandbox_id) override;
  rt::Task<Result<void>> remove_sandbox(std::string sandbox_id) override;

  rt::Task<Result<std::string>> create_container(std::string sandbox_id, ContainerConfig config) override;
  rt::Task<Result<void>> start_container(std::string id) override;
  void finish_post_start(const std::string& id) override;
  rt::Task<Result<void>> stop_container(std::string id, rt::Duration grace) override;
  rt::Task<Result<void>> remove_container(std::string id) override;
  rt::Task<> reclaim() override;
  rt::Task<Result<void>> update_resources(std::string id, LinuxResources resources) override;
  rt::Task<Result<void>> update_sandbox_resources(std::string sandbox_id, LinuxResources resources) override;
  rt::Task<Result<void>> update_group(std::string cgroup, LinuxResources resources) override;
  rt::Task<Result<void>> set_cpus(std::string id, std::string cpus) override;
  rt::Task<Result<void>> deny_device(std::string id, std::string number) override;

  rt::Task<Result<void>> reopen_log(std::string id) override;
  rt::Task<Result<ExecResult>> exec_sync(std::string id, std::vector<std::string> argv, rt::Duration timeout,
                                         std::size_t output_max) override;
  rt::Task<Result<std::unique_ptr<ExecSession>>> exec(std::string id, ExecOptions options) override;
  rt::Task<Result<std::unique_ptr<ExecSession>>> attach(std::string id, ExecOptions options) override;
  rt::Task<std::vector<PodUsage>> usage(UsageDetail detail) override;
  rt::Task<Result<rt::AsyncFd>> dial(std::string sandbox_id, int port) override;

 private:
  using Sandbox = std::shared_ptr<SandboxRecord>;
  using Container = std::shared_ptr<ContainerRecord>;
  struct Found {
    Sandbox sandbox;
    Container container;
  };

  // adopt.cc
  rt::Task<> adopt(std::string folder);
  bool is_connected(const SandboxRecord& sandbox) const;
  void sweep_rootfs();

  // supervision.cc
  // Ends when the supervisor has told the states of all containers, or has turned out to be dead.
  rt::Task<> connect(Sandbox sandbox);
  rt::Task<> reconnect(Sandbox sandbox);
  rt::Task<> forget_exited(Sandbox sandbox);
  // Repeats the request on the next connection if one closes. kServiceUnavailable: the supervisor is gone.
  static rt::Task<Result<PodLink::Answer>> ask(Sandbox sandbox, std::vector<std::string> request);
  void on_event(const Sandbox& sandbox, const std::vector<std::string>& fields);
  rt::Task<> supervisor_lost(Sandbox sandbox);
  void record_lost(const SandboxRecord& sandbox, ContainerRecord& container) const;

  // sandbox.cc
  rt::Task<Result<void>> make_sandbox(Sandbox sandbox);
  rt::Task<Result<void>> kill_containers(Sandbox sandbox);
  std::vector<HostPort> host_ports() const;

  // oci_runtimes.cc
  // Fails for a handler that this node does not have, also for its default handler.
  Result<std::string> runtime_for_new_pod(const std::string& requested) const;
  std::vector<std::string> runtime_environment() const;
  // A path by which the runtime that created the pod can be run. kNotFound: it has been removed.
  static Result<std::string> runtime_of(const SandboxRecord& sandbox);

  Found find(const std::string& id) const;
  Sandbox latest(const std::string& pod_uid) const;
  PodSnapshot snapshot_of(const SandboxRecord& sandbox) const;
  void notify(const SandboxRecord& sandbox) const;
  std::string container_folder(const SandboxRecord& sandbox, const std::string& id) const;
  // Gives the pod its SELinux level if it has none yet.
  Result<void> assign_level(SandboxRecord& sandbox) const;
  // Counts what mk and the OCI runtime have stored for a container against its namespace's share.
  void count_files(const SandboxRecord& sandbox, const ContainerRecord& container) const;
  std::string rootfs_folder(const std::string& id) const;
  Error runc_error(const Error& error, const std::string& log_file) const;
  rt::Task<Result<void>> build_bundle(Sandbox sandbox, Container container, ContainerConfig config);
  static rt::Task<> forget(Sandbox sandbox, std::string id);
  // Removes the OCI runtime's state, the root file system and `path`.
  rt::Task<> remove_files(Sandbox sandbox, Container container, std::string path);
  rt::Task<> drop_container(Sandbox sandbox, Container container);
  rt::Task<> send_signal(Sandbox sandbox, Container container, int number);
  // False when it has not exited within the time.
  rt::Task<bool> wait_exit(Container container, rt::Duration limit);

  rt::Loop& loop_;
  rt::Clock& clock_;
  rt::BlockingPool& pool_;
  ImageLayers& images_;
  PodAttachments* network_;
  Settings settings_;
  HostLimits host_;
  std::string supervisor_;                    // path of its program
  std::map<std::string, Sandbox> sandboxes_;  // by id
  std::function<void(const std::string&)> changed_;
  std::uint64_t next_exec_ = 1;
  rt::Group group_;
};

}  // namespace mk::runtime

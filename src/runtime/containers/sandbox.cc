#include <fcntl.h>

#include "containers/run_directory.h"
#include "containers/runtime.h"
#include "images/rootfs.h"
#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/base/user_namespace.h"
#include "mk/host/fs.h"
#include "mk/rt/process.h"

namespace mk::runtime {
namespace {

constexpr Log kLog("kubelet");

// What of a sandbox is made on a thread; owns all it needs.
struct SandboxWork {
  SandboxConfig config;
  std::string folder, program, runc, root;
  std::int64_t log_size;
  int log_files;
  Cgroups cgroups;
  std::vector<std::string> environment;

  std::vector<std::string> arguments() const {
    std::vector<std::string> out = {program,
                                    "--folder=" + folder,
                                    "--runc=" + runc,
                                    "--root=" + root,
                                    "--log-size=" + std::to_string(log_size),
                                    "--log-files=" + std::to_string(log_files)};
    if (!config.host_network) {
      out.insert(out.end(), {"--net", "--uts", "--hostname=" + config.hostname});
      // As containerd does: no capability is needed for low ports and for ping.
      if (file_exists("/proc/sys/net/ipv4/ip_unprivileged_port_start"))  // Linux 4.11
        out.push_back("--sysctl=net.ipv4.ip_unprivileged_port_start=0");
      const std::int64_t last_group =
          config.first_user == 0 && !in_user_namespace() ? 2147483647 : kPodUsers - 1;
      out.push_back("--sysctl=net.ipv4.ping_group_range=0 " + std::to_string(last_group));
    }
    if (config.first_user != 0) out.push_back("--first-user=" + std::to_string(config.first_user));
    if (!config.host_ipc) out.push_back("--ipc");
    if (config.share_processes) out.push_back("--pid");
    for (const auto& [name, value] : config.sysctls) out.push_back("--sysctl=" + name + "=" + value);
    return out;
  }

  Result<void> operator()() const {
    MK_TRY(make_dirs(folder + "/containers", 0700));
    MK_TRY(cgroups.make_pod(config.cgroup_parent, config.resources));
    if (!config.host_ipc) MK_TRY(mount_shm(folder + "/shm", config.first_user));
    rt::Command command(arguments());
    command.env = environment;
    command.timeout = std::chrono::seconds(20);
    MK_ASSIGN(const auto result, rt::run_process_blocking(command));
    if (!result.success())
      return Error(Reason::kInternalError,
                   "the pod's supervisor did not start: " + std::string(trim(result.err)));
    return ok();
  }
};

// Namespaced sysctls only: any other would change the whole node.
Result<void> check_sysctls(const SandboxConfig& config) {
  for (const auto& [name, value] : config.sysctls) {
    const bool net = name.starts_with("net.");
    const bool ipc = name.starts_with("kernel.shm") || name.starts_with("kernel.msg") ||
                     name == "kernel.sem" || name.starts_with("fs.mqueue.");
    if (!net && !ipc) return Error(Reason::kInvalid, "sysctl \"" + name + "\" is not separate for each pod");
    if ((net && config.host_network) || (ipc && config.host_ipc))
      return Error(Reason::kInvalid, "sysctl \"" + name + "\" is not allowed with the host's namespace");
  }
  return ok();
}

Result<void> read_pids(SandboxRecord& sandbox) {
  MK_ASSIGN(const std::string text, read_file(sandbox.folder + "/supervisor.pid"));
  const auto fields = split(trim(text), ' ');
  sandbox.supervisor = static_cast<int>(parse_int(fields[0]).value_or(0));
  sandbox.pid_namespace = fields.size() > 1 ? static_cast<int>(parse_int(fields[1]).value_or(0)) : 0;
  return ok();
}

AttachedPod attached_pod(const SandboxConfig& pod) {
  return {pod.pod_uid,     pod.pod_ns,      pod.pod_name,    pod.ports,
          pod.resolv_conf, pod.annotations, pod.preferred_ip};
}

}  // namespace

std::vector<HostPort> RuncRuntime::host_ports() const {
  std::vector<HostPort> out;
  for (const auto& [id, sandbox] : sandboxes_)
    if (sandbox->networked)
      for (const auto& port : sandbox->config.ports)
        for (const auto& ip : sandbox->status.ips) out.push_back({port, ip});
  return out;
}

rt::Task<Result<void>> RuncRuntime::make_sandbox(Sandbox sandbox) {
  const auto& options = settings_.options;
  // Beside the supervisor's folder, because programs may run from there.
  auto prepare = [runtime = sandbox->runtime,
                  folder = supervisor_.substr(0, supervisor_.rfind('/')) + "-copies"] {
    return without_transition(runtime, folder);
  };
  MK_CO_ASSIGN(sandbox->runtime, co_await pool_.run(std::move(prepare)));
  SandboxWork work{sandbox->config,     sandbox->folder,           supervisor_,
                   sandbox->runtime,    options.run_dir + "/runc", settings_.log_size,
                   settings_.log_files, settings_.cgroups,         runtime_environment()};
  // The record first: whatever is made from here on is found again after a crash.
  MK_CO_TRY(RunDirectory(options).create_pod(sandbox->status.id));
  const std::int64_t bytes = record_bytes(sandbox->config.labels, sandbox->config.annotations);
  sandbox->room = new_grant(*sandbox);
  MK_CO_TRY(sandbox->room->request(bytes));
  MK_CO_TRY(save(*sandbox));
  sandbox->room->force(0, bytes);
  auto made = co_await pool_.run(std::move(work));
  if (!made.ok()) co_return made;
  MK_CO_TRY(read_pids(*sandbox));
  co_await connect(sandbox);
  if (!sandbox->link) co_return Error(Reason::kServiceUnavailable, "the pod's supervisor has died");
  if (!sandbox->config.host_network && network_ != nullptr) {
    sandbox->networked = true;
    MK_CO_TRY(save(*sandbox));
    MK_CO_ASSIGN(sandbox->status.ips, co_await network_->attach(sandbox->status.id, sandbox->supervisor,
                                                                attached_pod(sandbox->config)));
    if (!sandbox->config.ports.empty()) MK_CO_TRY(co_await network_->set_host_ports(host_ports()));
  }
  MK_CO_TRY(save(*sandbox));
  if (!sandbox->link) co_return Error(Reason::kServiceUnavailable, "the pod's supervisor has died");
  sandbox->status.ready = true;
  co_return ok();
}

rt::Task<Result<SandboxStatus>> RuncRuntime::run_sandbox(SandboxConfig config) {
  MK_CO_TRY(check_sysctls(config));
  MK_CO_ASSIGN(const std::string runtime, runtime_for_new_pod(config.handler));
  if (config.first_user != 0 && (config.host_network || config.host_pid || config.host_ipc))
    co_return Error(Reason::kInvalid, "a pod with hostUsers: false cannot use the host's namespaces");
  if (config.cgroup_parent.empty() || config.pod_uid.empty() || config.pod_uid.find('/') != std::string::npos)
    co_return Error(Reason::kInvalid, "a sandbox needs a pod uid and a cgroup");
  const auto previous = latest(config.pod_uid);
  if (previous && previous->status.ready)
    co_return Error(Reason::kAlreadyExists, "pod " + config.pod_uid + " has a running sandbox");
  auto sandbox = std::make_shared<SandboxRecord>();
  auto& status = sandbox->status;
  status.attempt = previous ? previous->status.attempt + 1 : 0;
  status.id = config.pod_uid + "-" + std::to_string(status.attempt);
  status.pod_uid = config.pod_uid;
  status.pod_ns = config.pod_ns;
  status.pod_name = config.pod_name;
  status.handler = config.handler;
  status.labels = config.labels;
  status.annotations = config.annotations;
  status.created_at = clock_.now();
  sandbox->config = std::move(config);
  sandbox->runtime = runtime;
  sandbox->folder = settings_.options.run_dir + "/pods/" + status.id;
  sandboxes_[status.id] = sandbox;
  auto made = co_await make_sandbox(sandbox);
  if (!made.ok()) {
    auto removed = co_await remove_sandbox(status.id);
    if (!removed.ok())
      kLog.warn("cannot remove a failed sandbox completely", "sandbox", status.id, "error",
                removed.error().message());
    if (made.error().is(Failure::kDiskFull)) co_await reclaim();  // for the next attempt
    co_return std::move(made).error().wrap("run sandbox of " + status.pod_ns + "/" + status.pod_name);
  }
  co_return sandbox->status;
}

rt::Task<Result<void>> RuncRuntime::kill_containers(Sandbox sandbox) {
  std::vector<std::string> ids;
  for (const auto& [id, container] : sandbox->containers) ids.push_back(id);
  for (const auto& id : ids) {
    auto stopped = co_await stop_container(id, rt::Duration::zero());
    if (!stopped.ok()) co_return stopped;
  }
  co_return ok();
}

rt::Task<Result<void>> RuncRuntime::stop_sandbox(std::string sandbox_id) {
  const auto found = sandboxes_.find(sandbox_id);
  if (found == sandboxes_.end()) co_return ok();
  const Sandbox sandbox = found->second;
  sandbox->status.ready = false;
  auto killed = co_await kill_containers(sandbox);
  if (!killed.ok()) co_return killed;
  if (sandbox->networked && network_ != nullptr) {
    auto detached = co_await network_->detach(sandbox_id);
    if (!detached.ok()) co_return detached;
    sandbox->networked = false;
    MK_CO_TRY(save(*sandbox));
    if (!sandbox->config.ports.empty()) MK_CO_TRY(co_await network_->set_host_ports(host_ports()));
  }
  std::vector<std::string> request = {"quit"};
  (void)co_await ask(sandbox, std::move(request));
  sandbox->link.reset();
  sandbox->link_changed.notify_all();
  auto work = [folder = sandbox->folder] { unmount(folder + "/shm"); };
  co_await pool_.run(std::move(work));
  co_return ok();
}

rt::Task<Result<void>> RuncRuntime::remove_sandbox(std::string sandbox_id) {
  auto stopped = co_await stop_sandbox(sandbox_id);
  if (!stopped.ok()) co_return stopped;
  const auto found = sandboxes_.find(sandbox_id);
  if (found == sandboxes_.end()) co_return ok();
  const Sandbox sandbox = found->second;
  std::vector<Container> containers;
  for (const auto& [id, container] : sandbox->containers) containers.push_back(container);
  for (const auto& container : containers) co_await drop_container(sandbox, container);
  bool shared = false;  // the pod's next sandbox uses the same groups
  for (const auto& [id, other] : sandboxes_)
    shared |= other != sandbox && other->config.cgroup_parent == sandbox->config.cgroup_parent;
  auto work = [cgroups = settings_.cgroups, parent = sandbox->config.cgroup_parent,
               directory = RunDirectory(settings_.options), sandbox_id, shared]() -> Result<void> {
    if (!shared) cgroups.kill_all(cgroups.path(parent));
    if (!shared) MK_TRY(cgroups.remove_pod(parent));
    return directory.remove_pod(sandbox_id);
  };
  auto removed = co_await pool_.run(std::move(work));
  if (!removed.ok()) co_return removed;
  sandboxes_.erase(sandbox_id);
  co_return ok();
}

}  // namespace mk::runtime

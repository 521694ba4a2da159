#include "containers/run_directory.h"
#include "containers/runtime.h"
#include "images/rootfs.h"
#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/host/fs.h"
#include "mk/host/kernel_modules.h"
#include "supervisor/image.h"

namespace mk::runtime {
namespace {

constexpr Log kLog("kubelet");

}  // namespace

rt::Task<Result<void>> RuncRuntime::start() {
  if (settings_.load_modules) co_await pool_.run(load_kernel_modules);
  auto prepare = [directory = RunDirectory(settings_.options)] { return directory.prepare(); };
  MK_CO_ASSIGN(const auto runtime_state, co_await pool_.run(std::move(prepare)));
  // Not from the run directory if it can be helped: many systems mount /run noexec.
  const auto& options = settings_.options;
  std::vector<std::string> programs = settings_.program_dirs;
  if (programs.empty()) programs = {options.data_dir + "/bin", options.run_dir + "/bin"};
  MK_CO_ASSIGN(supervisor_, place_supervisor(programs));
  for (const auto& name : names_in(settings_.options.run_dir + "/pods"))
    co_await adopt(settings_.options.run_dir + "/pods/" + name);
  // A container that has not started waits at a FIFO, which a copy cannot replace. The kubelet creates
  // another.
  if (runtime_state == RunDirectory::RuntimeState::kMoved)
    for (const auto& pod : co_await snapshot())
      for (const auto& container : pod.containers)
        if (container.state == ContainerState::kCreated) MK_CO_TRY(co_await remove_container(container.id));
  sweep_rootfs();
  std::vector<std::string> ids;
  ids.reserve(sandboxes_.size());
  for (const auto& [id, sandbox] : sandboxes_) ids.push_back(id);
  if (network_ != nullptr) co_await network_->keep_only(std::move(ids));
  // What the pods of an earlier life had may be in the kernel still, though they have ended meanwhile.
  bool any_ports = false;
  for (const auto& [id, sandbox] : sandboxes_) any_ports |= !sandbox->config.ports.empty();
  if (network_ != nullptr && any_ports)
    if (auto put = co_await network_->set_host_ports(host_ports()); !put.ok())
      kLog.warn("cannot update host ports", "error", put.error().message());
  co_return ok();
}

bool RuncRuntime::is_connected(const SandboxRecord& sandbox) const {
  return !sandbox.status.ips.empty() && (network_ == nullptr || network_->connects(sandbox.status.id));
}

rt::Task<> RuncRuntime::adopt(std::string folder) {
  auto loaded = load_sandbox(folder);
  if (!loaded.ok()) {  // made so far only that nothing can be running in it
    unmount(folder + "/shm");
    if (auto removed = RunDirectory(settings_.options).remove_pod(folder.substr(folder.rfind('/') + 1));
        !removed.ok())
      kLog.warn("cannot delete", "path", folder, "error", removed.error().message());
    co_return;
  }
  auto sandbox = std::make_shared<SandboxRecord>(std::move(*loaded));
  sandboxes_[sandbox->status.id] = sandbox;
  sandbox->room = new_grant(*sandbox);
  sandbox->room->force(0, record_bytes(sandbox->config.labels, sandbox->config.annotations));
  for (const auto& id : names_in(folder + "/containers")) {
    auto container = load_container(folder + "/containers/" + id);
    if (!container.ok()) continue;
    (*container)->status.state = ContainerState::kUnknown;
    for (const auto& name : names_in(folder + "/containers/" + id))  // of commands that were starting
      if (name.starts_with('e') && name.find_first_of("0123456789") == 1)
        sys::unlink(folder + "/containers/" + id + "/" + name);
    read_exit_record(folder + "/containers/" + id, (*container)->status);
    (*container)->memory = MemoryCharge(MemoryUse::kVolumes, namespace_account(sandbox->status.pod_ns));
    if (struct stat info{}; sys::stat(folder + "/containers/" + id + "/config.json", &info) == 0 &&
                            std::cmp_greater(info.st_size, kLargeConfiguration))
      (*container)->memory.force(static_cast<std::size_t>(info.st_size));
    (*container)->room = new_grant(*sandbox);
    count_files(*sandbox, **container);
    sandbox->containers[(*container)->status.id] = *container;
  }
  co_await connect(sandbox);
  if (!sandbox->link) co_return;
  // A crash while it was made or stopped left it without the supervisor's pid, or without its network.
  const bool needs_network = !sandbox->config.host_network && network_ != nullptr;
  sandbox->status.ready =
      sandbox->supervisor != 0 && (sandbox->networked ? is_connected(*sandbox) : !needs_network);
  std::vector<Container> unknown;
  for (const auto& [id, container] : sandbox->containers)
    if (container->status.state == ContainerState::kUnknown) unknown.push_back(container);
  for (const auto& container : unknown)
    co_await drop_container(sandbox, container);  // never got as far as runc
}

// Root file systems of containers that no record claims: a crash came between.
void RuncRuntime::sweep_rootfs() {
  for (const auto& id : names_in(settings_.options.data_dir + "/containers")) {
    if (find(id).container) continue;
    if (auto removed = remove_rootfs(rootfs_folder(id)); !removed.ok())
      kLog.warn("cannot delete an orphaned container", "container", id, "error", removed.error().message());
  }
}

}  // namespace mk::runtime

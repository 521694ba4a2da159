#include "containers/runtime.h"

#include <signal.h>
#include <unistd.h>

#include <algorithm>

#include "cdi/injection.h"
#include "containers/image_volumes.h"
#include "containers/spec.h"
#include "images/rootfs.h"
#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/host/digest.h"
#include "mk/host/disk_use.h"
#include "mk/rt/process.h"
#include "mk/runtime/mount_points.h"
#include "supervisor/protocol.h"

namespace mk::runtime {
namespace {

constexpr Log kLog("kubelet");

Error no_container(const std::string& id) {
  return Error(Reason::kNotFound, "no container " + id);
}

// "msg" of the last error in runc's JSON log.
std::string last_message(const std::string& log_file) {
  std::string out;
  const auto text = read_file(log_file);
  if (!text.ok()) return out;
  for (const auto line : split(*text, '\n')) {
    const auto json = api::parse_json(line, own_data());
    if (json.ok() && api::str(*json, "level") == "error") out = api::str(*json, "msg");
  }
  return out;
}

// What of a bundle is built on a thread; owns all it needs.
struct BundleWork {
  ContainerConfig config;
  SandboxConfig pod;
  HostLimits host;
  std::string layers_dir, rootfs, bundle, cgroup, shm;
  std::vector<std::string> layers, volumes, cdi_folders;
  int supervisor = 0, pid_namespace = 0;
  bool cgroup_v2 = false, nonroot_devices = false;
  std::optional<ContainerPolicy> selinux;
  std::string level;
  std::shared_ptr<DiskGrant> room;

  Result<void> relabel(const std::vector<Mount>& mounts, const std::string& label) const {
    if (label.empty()) return ok();
    for (const Mount& mount : mounts)
      if (mount.relabel) MK_TRY(relabel_tree(mount.host_path, label));
    return pod.host_ipc ? ok() : relabel_tree(shm, label);
  }

  Result<ContainerUser> operator()() const {
    SeLinuxLabels labels;
    if (selinux) {
      MK_ASSIGN(labels, selinux->labels(config.security.selinux, level));
    }
    MK_TRY(make_dirs(bundle, 0700));
    MK_TRY(mount_rootfs(rootfs, layers_dir, layers, pod.first_user, labels.file));
    ContainerConfig seen = config;
    MK_ASSIGN(const auto cdi_devices, cdi::wanted_devices(config));
    MK_ASSIGN(const cdi::Edits edits, cdi::find_devices(cdi_folders, cdi_devices));
    cdi::edit_config(edits, pod, seen);
    MK_TRY(add_image_volumes(rootfs, volumes, pod.first_user, seen.mounts));
    MK_TRY(check_mount_points(rootfs + "/rootfs", seen.mounts));
    MK_TRY(fill_mounts(rootfs + "/rootfs", seen.mounts));
    MK_TRY(relabel(seen.mounts, labels.file));
    if (pod.first_user != 0) MK_TRY(map_mounts(rootfs, seen.mounts, pod.first_user));
    SpecInputs inputs(seen, pod);
    inputs.host = host;
    inputs.selinux = labels;
    inputs.rootfs = rootfs + "/rootfs";
    if (pod.first_user != 0) {
      MK_ASSIGN(inputs.rootfs, open_rootfs(rootfs, pod.first_user));
    }
    inputs.cgroup = cgroup;
    inputs.shm = shm;
    inputs.supervisor = supervisor;
    inputs.pid_namespace = pid_namespace;
    inputs.cgroup_v2 = cgroup_v2;
    inputs.nonroot_devices = nonroot_devices;
    MK_ASSIGN(const std::string passwd, read_in_root(inputs.rootfs, "/etc/passwd"));
    MK_ASSIGN(const std::string group, read_in_root(inputs.rootfs, "/etc/group"));
    MK_ASSIGN(inputs.user, resolve_user(seen.security, passwd, group));
    MK_ASSIGN(api::Json spec, build_spec(inputs));
    MK_TRY(cdi::edit_oci_spec(edits, pod, spec));
    MK_ASSIGN(const std::string text, runtime_file_text(spec));
    // The OCI runtime's state repeats the configuration without the variables.
    MK_TRY(room->request(2 * std::ssize(text) + record_bytes(config.labels, config.annotations)));
    MK_TRY(replace_file(bundle + "/config.json", text));
    return inputs.user;
  }
};

}  // namespace

RuncRuntime::RuncRuntime(rt::Loop& loop, rt::Clock& clock, rt::BlockingPool& pool, ImageLayers& images,
                         PodAttachments* network, Settings settings)
    : loop_(loop),
      clock_(clock),
      pool_(pool),
      images_(images),
      network_(network),
      settings_(std::move(settings)),
      host_(read_host_limits()),
      group_(loop.executor()) {
  images_.in_use = [this](const std::string& image) {
    for (const auto& [id, sandbox] : sandboxes_)
      for (const auto& [container_id, container] : sandbox->containers)
        if (container->status.image_id == image) return true;
    return false;
  };
}

RuncRuntime::~RuncRuntime() {
  images_.in_use = nullptr;
  for (auto& [id, sandbox] : sandboxes_) sandbox->link.reset();
}

// --- looking

RuncRuntime::Found RuncRuntime::find(const std::string& id) const {
  for (const auto& [sandbox_id, sandbox] : sandboxes_)
    if (const auto found = sandbox->containers.find(id); found != sandbox->containers.end())
      return {sandbox, found->second};
  return {};
}

RuncRuntime::Sandbox RuncRuntime::latest(const std::string& pod_uid) const {
  Sandbox out;
  for (const auto& [id, sandbox] : sandboxes_)
    if (sandbox->status.pod_uid == pod_uid && (!out || sandbox->status.attempt > out->status.attempt))
      out = sandbox;
  return out;
}

// The latest sandbox, with the containers of earlier ones too: their exit codes and logs still matter.
PodSnapshot RuncRuntime::snapshot_of(const SandboxRecord& newest) const {
  PodSnapshot out{newest.status, {}, {}};
  for (const auto& [id, sandbox] : sandboxes_) {
    if (sandbox->status.pod_uid != newest.status.pod_uid) continue;
    if (sandbox.get() != &newest) out.older.push_back(id);
    for (const auto& [container_id, container] : sandbox->containers) {
      out.containers.push_back(container->status);
      out.containers.back().pid = container->running() ? container->pid : 0;
      out.containers.back().writable_layer = rootfs_folder(container_id) + "/upper";
    }
  }
  return out;
}

rt::Task<std::vector<PodSnapshot>> RuncRuntime::snapshot() {
  std::vector<PodSnapshot> out;
  for (const auto& [id, sandbox] : sandboxes_)
    if (latest(sandbox->status.pod_uid) == sandbox) out.push_back(snapshot_of(*sandbox));
  co_return out;
}

rt::Task<std::optional<PodSnapshot>> RuncRuntime::pod(std::string pod_uid) {
  const auto sandbox = latest(pod_uid);
  if (!sandbox) co_return std::nullopt;
  co_return snapshot_of(*sandbox);
}

void RuncRuntime::notify(const SandboxRecord& sandbox) const {
  if (changed_) changed_(sandbox.status.pod_uid);
}

std::string RuncRuntime::container_folder(const SandboxRecord& sandbox, const std::string& id) const {
  return sandbox.folder + "/containers/" + id;
}

void RuncRuntime::count_files(const SandboxRecord& sandbox, const ContainerRecord& container) const {
  const std::string& id = container.status.id;
  container.room->force(0, host::disk_use(container_folder(sandbox, id)).bytes +
                               host::disk_use(settings_.options.run_dir + "/runc/" + id).bytes);
}

std::string RuncRuntime::rootfs_folder(const std::string& id) const {
  return settings_.options.data_dir + "/containers/" + id;
}

Result<void> RuncRuntime::assign_level(SandboxRecord& sandbox) const {
  if (!sandbox.level.empty()) return ok();
  std::set<std::string> taken;
  for (const auto& [id, other] : sandboxes_) {
    if (other->status.pod_uid == sandbox.status.pod_uid) continue;
    taken.insert(other->level);
    for (const auto& [container_id, container] : other->containers) taken.insert(container->level);
  }
  sandbox.level = choose_level(sandbox.status.pod_uid, taken);
  auto saved = save(sandbox);
  if (!saved.ok()) sandbox.level.clear();
  return saved;
}

Error RuncRuntime::runc_error(const Error& error, const std::string& log_file) const {
  if (error.is(Reason::kServiceUnavailable)) return error;
  const std::string said = last_message(log_file);
  return Error(Reason::kInternalError, said.empty() ? error.message() : said);
}

// --- containers

rt::Task<Result<void>> RuncRuntime::build_bundle(Sandbox sandbox, Container container,
                                                 ContainerConfig config) {
  const auto layers = images_.layer_folders(config.image_id);
  if (!layers) co_return Error(Reason::kNotFound, "image " + config.image_id + " is not on this node");
  if (settings_.selinux) MK_CO_TRY(assign_level(*sandbox));
  BundleWork work;
  work.selinux = settings_.selinux;
  work.level = sandbox->level;
  work.room = container->room = new_grant(*sandbox);
  work.config = std::move(config);
  work.config.resources = settings_.cgroups.possible(work.config.resources, sandbox->config.cgroup_parent);
  work.pod = sandbox->config;
  work.host = host_;
  work.layers_dir = images_.layers_dir();
  work.layers = *layers;
  work.volumes = images_.volumes(work.config.image_id);
  work.rootfs = rootfs_folder(container->status.id);
  work.bundle = container_folder(*sandbox, container->status.id);
  work.cgroup = container->cgroup;
  work.cgroup_v2 = settings_.cgroups.v2();
  work.nonroot_devices = settings_.options.nonroot_devices;
  work.shm = sandbox->config.host_ipc ? "/dev/shm" : sandbox->folder + "/shm";
  work.supervisor = sandbox->supervisor;
  work.cdi_folders = settings_.options.cdi_folders;
  work.pid_namespace = sandbox->pid_namespace;
  if (work.config.own_processes) work.pid_namespace = 0;
  if (!work.config.pid_target.empty()) {
    const auto target = sandbox->containers.find(work.config.pid_target);
    if (target == sandbox->containers.end() || target->second->pid <= 0)
      co_return Error(Reason::kConflict, "the container whose processes are to be shared does not run");
    work.pid_namespace = target->second->pid;
  }
  MK_CO_ASSIGN(const ContainerUser user, co_await pool_.run(std::move(work)));
  container->status.uid = user.uid;
  container->status.gid = user.gid;
  container->status.groups = user.groups;
  co_return ok();
}

rt::Task<Result<std::string>> RuncRuntime::create_container(std::string sandbox_id, ContainerConfig config) {
  const auto found = sandboxes_.find(sandbox_id);
  if (found == sandboxes_.end()) co_return Error(Reason::kNotFound, "no sandbox " + sandbox_id);
  const Sandbox sandbox = found->second;
  if (!sandbox->link)
    co_return Error(Reason::kServiceUnavailable, "sandbox " + sandbox_id + " is not running");
  MK_CO_TRY(runtime_of(*sandbox));
  auto container = std::make_shared<ContainerRecord>();
  auto& status = container->status;
  status.id = std::string(
      digest_hex(sha256_digest(sandbox_id + "/" + config.name + "/" + std::to_string(config.attempt))));
  if (sandbox->containers.count(status.id) != 0)
    co_return Error(Reason::kAlreadyExists,
                    "container " + config.name + " attempt " + std::to_string(config.attempt) + " exists");
  const std::size_t bytes = charged_bytes(config.env) + charged_bytes(config.argv);
  container->memory = MemoryCharge(MemoryUse::kVolumes, namespace_account(sandbox->status.pod_ns));
  MK_CO_TRY(container->memory.resize(kConfigurationCopies * bytes));
  status.sandbox_id = sandbox_id;
  status.pod_uid = sandbox->status.pod_uid;
  status.name = config.name;
  status.image_id = config.image_id;
  status.attempt = config.attempt;
  status.state = ContainerState::kCreated;
  status.created_at = clock_.now();
  status.log_path = config.log_path;
  status.labels = config.labels;
  status.annotations = config.annotations;
  status.awaits_post_start = config.has_post_start;
  container->cgroup = settings_.cgroups.path(sandbox->config.cgroup_parent, status.id);
  container->level = config.security.selinux.level;
  container->tty = config.tty;
  container->has_stdin = config.stdin;
  container->stop_signal = config.stop_signal;
  sandbox->containers[status.id] = container;  // from now on its image is in use
  const std::string id = status.id, folder = container_folder(*sandbox, id);
  std::string flags;
  if (config.stdin) flags += config.stdin_once ? "io" : "i";
  if (config.tty) flags += "t";
  // Other runtimes need not have the command `run`, and NVIDIA's adds its devices only in `create`.
  if (config.may_start_early && (sandbox->runtime.ends_with("/runc") || sandbox->runtime.ends_with("/crun")))
    flags += "r";
  std::vector<std::string> create = {"create",        id,    folder,
                                     config.log_path, flags, settings_.cgroups.oom_file(container->cgroup)};
  auto result = co_await build_bundle(sandbox, container, std::move(config));
  if (result.ok()) result = save(*sandbox, *container);
  if (result.ok()) {
    auto answer = co_await ask(sandbox, std::move(create));
    // A repeated request finds the container of the first one.
    if (!answer.ok() && answer.error().message() != supervisor::kExists) {
      const bool asked = !answer.error().is(Reason::kServiceUnavailable);
      const std::string said = asked ? last_message(folder + "/runc.log") : "";
      result = said.empty() ? answer.error() : start_error(said);
    } else if (answer.ok() && !answer->results.empty() && status.state != ContainerState::kExited) {
      container->pid = static_cast<int>(parse_int(answer->results[0]).value_or(0));
    }
  }
  if (!result.ok()) {
    co_await drop_container(sandbox, container);
    if (result.error().is(Failure::kDiskFull)) co_await reclaim();  // for the next attempt
    co_return std::move(result).error().wrap("create container " + container->status.name);
  }
  container->memory.force(bytes);
  count_files(*sandbox, *container);
  auto release = [rootfs = rootfs_folder(id)] { release_mounts(rootfs); };
  if (sandbox->config.first_user != 0) co_await pool_.run(std::move(release));
  co_return id;
}

rt::Task<Result<void>> RuncRuntime::start_container(std::string id) {
  const auto [sandbox, container] = find(id);
  if (!container) co_return no_container(id);
  std::vector<std::string> request = {"start", id};
  auto answer = co_await ask(sandbox, std::move(request));
  if (!answer.ok())
    co_return runc_error(answer.error(), container_folder(*sandbox, id) + "/runc.log")
        .wrap("start container " + container->status.name);
  co_return ok();
}

void RuncRuntime::finish_post_start(const std::string& id) {
  const auto [sandbox, container] = find(id);
  if (!container) return;
  container->status.awaits_post_start = false;
  if (const auto saved = save(*sandbox, *container); !saved.ok())
    kLog.warn("cannot record the end of a postStart hook, so a restart of mk will repeat it", "container", id,
              "error", saved.error().message());
}

rt::Task<Result<void>> RuncRuntime::reopen_log(std::string id) {
  const auto [sandbox, container] = find(id);
  if (!container) co_return no_container(id);
  if (!container->running() || !sandbox->link)
    co_return Error(Reason::kConflict, "container " + id + " is not running");
  std::vector<std::string> request = {"reopen", id};
  auto answer = co_await ask(sandbox, std::move(request));
  if (!answer.ok()) co_return std::move(answer).error();
  co_return ok();
}

rt::Task<bool> RuncRuntime::wait_exit(Container container, rt::Duration limit) {
  const auto deadline = clock_.mono() + limit;
  while (container->running()) {
    if (clock_.mono() >= deadline) co_return false;
    co_await rt::race(container->changed.wait(), clock_.sleep_until(deadline));
  }
  co_return true;
}

rt::Task<> RuncRuntime::send_signal(Sandbox sandbox, Container container, int number) {
  std::vector<std::string> request = {"kill", container->status.id, std::to_string(number)};
  const auto answer = co_await ask(sandbox, std::move(request));
  // The supervisor does not know a container whose creation has failed since an earlier mk asked for it.
  if (!answer.ok() && answer.error().is(Reason::kInternalError)) record_lost(*sandbox, *container);
}

rt::Task<Result<void>> RuncRuntime::stop_container(std::string id, rt::Duration grace) {
  const auto [sandbox, container] = find(id);
  if (!container || !container->running()) co_return ok();
  bool gone = false;
  if (grace > rt::Duration::zero() && sandbox->link) {
    co_await send_signal(sandbox, container, container->stop_signal);
    gone = co_await wait_exit(container, grace);
  }
  if (!gone) co_await send_signal(sandbox, container, SIGKILL);
  // What of it lives in a shared pid namespace does not go with its main process.
  auto work = [cgroups = settings_.cgroups, group = container->cgroup] { cgroups.kill_all(group); };
  if (!gone || sandbox->config.share_processes || sandbox->config.host_pid)
    co_await pool_.run(std::move(work));
  if (!co_await wait_exit(container, std::chrono::seconds(30)))
    co_return Error(Reason::kTimeout, "container " + id + " still runs after SIGKILL");
  co_return ok();
}

// Removes what there is of a container that does not run (any more).
rt::Task<> RuncRuntime::forget(Sandbox sandbox, std::string id) {
  std::vector<std::string> request = {"forget", std::move(id)};
  (void)co_await ask(sandbox, std::move(request));
}

rt::Task<> RuncRuntime::remove_files(Sandbox sandbox, Container container, std::string path) {
  const std::string id = container->status.id;
  auto work = [runc = runtime_of(*sandbox).value_or(""), root = settings_.options.run_dir + "/runc", id,
               rootfs = rootfs_folder(id), path, cgroups = settings_.cgroups, group = container->cgroup,
               environment = runtime_environment()]() -> Result<void> {
    if (file_exists(root + "/" + id)) {
      cgroups.kill_all(group);
      rt::Command command({runc, "--root", root, "delete", "--force", id});
      command.env = environment;
      if (!runc.empty()) MK_TRY(rt::run_process_blocking(command));
      MK_TRY(remove_tree(root + "/" + id));  // the runtime may have been removed, or may have failed
    }
    MK_TRY(remove_rootfs(rootfs));
    return remove_tree(path);
  };
  const auto removed = co_await pool_.run(std::move(work));
  if (!removed.ok())
    kLog.warn("cannot remove a container completely", "container", id, "error", removed.error().message());
}

rt::Task<> RuncRuntime::drop_container(Sandbox sandbox, Container container) {
  const std::string id = container->status.id;
  container->is_reclaimed = true;
  // First, as it ends a runc that is making the container right now; and last, when it runs no longer.
  co_await forget(sandbox, id);
  co_await remove_files(sandbox, container, container_folder(*sandbox, id));
  co_await forget(sandbox, id);
  sandbox->containers.erase(id);
}

rt::Task<> RuncRuntime::reclaim() {
  std::vector<Found> exited;
  for (const auto& [sandbox_id, sandbox] : sandboxes_)
    for (const auto& [id, container] : sandbox->containers)
      if (container->status.state == ContainerState::kExited) exited.push_back({sandbox, container});
  for (const Found& each : exited) {
    if (std::exchange(each.container->is_reclaimed, true)) continue;
    const std::string config = container_folder(*each.sandbox, each.container->status.id) + "/config.json";
    co_await remove_files(each.sandbox, each.container, config);
    each.container->memory.force(0);
    count_files(*each.sandbox, *each.container);
  }
}

rt::Task<Result<void>> RuncRuntime::remove_container(std::string id) {
  const auto [sandbox, container] = find(id);
  if (!container) co_return ok();
  if (container->running()) {
    auto stopped = co_await stop_container(id, rt::Duration::zero());
    if (!stopped.ok()) co_return stopped;
  }
  co_await drop_container(sandbox, container);
  co_return ok();
}

rt::Task<Result<void>> RuncRuntime::update_resources(std::string id, LinuxResources resources) {
  const auto [sandbox, container] = find(id);
  if (!container) co_return no_container(id);
  MK_CO_ASSIGN(const std::string runc, runtime_of(*sandbox));
  rt::Command command(
      {runc, "--root", settings_.options.run_dir + "/runc", "update", "--resources", "-", id});
  resources = settings_.cgroups.possible(resources, sandbox->config.cgroup_parent);
  command.env = runtime_environment();
  command.input = api::to_json(resources_json(resources, settings_.cgroups.v2()));
  auto result = co_await rt::run_process(pool_, std::move(command));
  if (!result.ok()) co_return std::move(result).error();
  if (!result->success())
    co_return Error(Reason::kInvalid,
                    "change the resources of container " + id + ": " + std::string(trim(result->err)));
  co_return ok();
}

rt::Task<Result<void>> RuncRuntime::update_sandbox_resources(std::string sandbox_id,
                                                             LinuxResources resources) {
  const auto found = sandboxes_.find(sandbox_id);
  if (found == sandboxes_.end()) co_return Error(Reason::kNotFound, "no sandbox " + sandbox_id);
  std::vector<std::string> exited;
  for (const auto& [id, container] : found->second->containers)
    if (container->status.state == ContainerState::kExited && !container->cgroup.empty())
      exited.push_back(container->cgroup);
  auto work = [cgroups = settings_.cgroups, parent = found->second->config.cgroup_parent, resources, exited] {
    for (const auto& group : exited) cgroups.lift_cpu_quota(group);
    return cgroups.update_pod(parent, resources);
  };
  co_return co_await pool_.run(std::move(work));
}

rt::Task<Result<void>> RuncRuntime::update_group(std::string cgroup, LinuxResources resources) {
  auto work = [cgroups = settings_.cgroups, cgroup, resources] {
    return cgroups.update_group(cgroup, resources);
  };
  co_return co_await pool_.run(std::move(work));
}

rt::Task<Result<void>> RuncRuntime::set_cpus(std::string id, std::string cpus) {
  const auto container = find(id).container;
  if (!container) co_return no_container(id);
  auto work = [cgroups = settings_.cgroups, group = container->cgroup, cpus] {
    return cgroups.set_cpus(group, cpus);
  };
  co_return co_await pool_.run(std::move(work));
}

// This does not use the pool, where it could wait for slow work.
rt::Task<Result<void>> RuncRuntime::deny_device(std::string id, std::string number) {
  const auto [sandbox, container] = find(id);
  if (!container || !container->running()) co_return ok();
  auto& denied = container->status.denied_devices;
  if (std::ranges::count(denied, number) != 0) co_return ok();
  MK_CO_TRY(settings_.cgroups.deny_device(container->cgroup, number));
  denied.push_back(std::move(number));
  co_return save(*sandbox, *container);
}

}  // namespace mk::runtime

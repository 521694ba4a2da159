#include "volumes/pod_volumes.h"

#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>

#include "context/retry.h"
#include "devices/device_plugins.h"
#include "machine/resolver.h"
#include "mk/api/volume_matching.h"
#include "mk/base/c_string.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/host/mounter.h"
#include "mk/host/plain_file.h"
#include "mk/runtime/mount_points.h"
#include "volumes/csi/csi_volumes.h"
#include "volumes/etc_files.h"
#include "volumes/loop_device.h"
#include "volumes/mount_measures.h"
#include "volumes/nested_mounts.h"
#include "volumes/sub_path.h"
#include "volumes/user_ids.h"

namespace mk::kubelet {

namespace {

constexpr long kMeasurementsMax = 2;
constexpr auto kMeasurementTime = std::chrono::seconds(5);

// Others are left out, as upstream does: a pod does not wait for a Secret that none of its containers sees.
std::set<std::string_view> used_volumes(corev1::Pod pod) {
  std::set<std::string_view> out;
  for (const auto& container : all_containers(pod)) {
    for (const auto mount : container.spec.volume_mounts()) out.insert(mount.name());
    for (const auto device : container.spec.volume_devices()) out.insert(device.name());
  }
  return out;
}

Result<void> write_hostname_and_resolver(corev1::Pod pod, const KubeletOptions& options,
                                         const std::string& etc) {
  MK_TRY(make_dirs(etc));
  MK_TRY(write_plain_file(etc + "/hostname", kernel_hostname(pod, options) + "\n", 0644));
  const std::string node_resolv = read_node_resolver(options.resolv_conf, options.cluster_dns);
  return write_plain_file(etc + "/resolv.conf", make_resolv_conf(pod, options, node_resolv), 0644);
}

}  // namespace

PodVolumes::PodVolumes(VolumeContext& context, corev1::Pod pod, std::function<void()> changed)
    : site_{context, PodPaths(context.options, pod), std::move(changed)} {}

rt::Task<SetUp> PodVolumes::sync(api::Object pod, std::vector<std::string> pod_ips) {
  VolumeContext& context = site_.context;
  if (context.options.admit_to_copy)
    MK_CO_TRY(co_await context.pool.run([admit = context.options.admit_to_copy, pod] { return admit(pod); }));
  if (site_.first_user == 0 && !corev1::Pod(pod).spec().host_users().value_or(true)) {
    auto take = [pods = context.options.data_dir + "/pods", uid = paths().uid] {
      return take_user_ids(pods, uid);
    };
    MK_CO_ASSIGN(site_.first_user, co_await context.pool.run(std::move(take)));
  }
  SetUp worst = ok();
  const auto used = used_volumes(pod);
  for (const auto spec : corev1::Pod(pod).spec().volumes()) {
    const std::string name(spec.name());
    if (!used.contains(name)) continue;
    Volume& volume = volumes_[name];
    const bool was_there = !volume.path.empty();
    const rt::MonoTime start = context.clock.mono();
    VolumeSource source{pod, spec, pod_ips};
    auto result = co_await sync_one(volume, std::move(source));
    if (context.options.metrics != nullptr && !was_there && result.state != SetUp::kAwaitsWatch)
      measure_mount(*context.options.metrics, volume_plugin(spec), context.clock.mono() - start,
                    result.done());
    if (result.state > worst.state)
      worst = {result.state,
               fmt::format("MountVolume.SetUp failed for volume \"{}\": {}", name, result.message)};
  }
  co_return worst;
}

rt::Task<SetUp> PodVolumes::sync_one(Volume& volume, VolumeSource source) {
  MK_CO_ASSIGN(const VolumeType* type, type_of_volume(source.spec));
  const bool again = volume.look_again && retry_is_due(*volume.look_again, site_.context.clock.now());
  if (!volume.path.empty() && !type->changes && !again) co_return ok();
  co_return co_await type->sync(site_, volume, std::move(source));
}

bool PodVolumes::has_image(const std::string& volume) const {
  const auto found = volumes_.find(volume);
  return found != volumes_.end() && !found->second.image.empty();
}

std::set<std::string> PodVolumes::images_in_use() const {
  std::set<std::string> out;
  for (const auto& [name, volume] : volumes_)
    if (!volume.image.empty()) out.insert(volume.image);
  return out;
}

std::set<std::int64_t> PodVolumes::groups() const {
  std::set<std::int64_t> out;
  for (const auto& [name, volume] : volumes_)
    if (volume.group) out.insert(*volume.group);
  return out;
}

bool PodVolumes::has_persistent(std::string_view name) const {
  return std::ranges::any_of(volumes_, [name](const auto& each) { return each.second.persistent == name; });
}

bool PodVolumes::has_project_quota() const {
  return std::ranges::any_of(volumes_, [](const auto& entry) { return entry.second.has_quota; });
}

const Volume* PodVolumes::mounted(const std::string& name) const {
  const auto found = volumes_.find(name);
  return found == volumes_.end() || found->second.path.empty() ? nullptr : &found->second;
}

std::optional<rt::WallTime> PodVolumes::next_refresh() const {
  std::optional<rt::WallTime> out;
  const auto now = site_.context.clock.now();
  const auto add = [&out](rt::WallTime when) { out = out ? std::min(*out, when) : when; };
  for (const auto& [name, volume] : volumes_) {
    for (const auto& [path, token] : volume.tokens) add(token.due(now) ? rt::WallTime() : token.refresh);
    for (const auto& [index, certificate] : volume.certificates)
      if (certificate.answer == nullptr) add(certificate.refresh);
    if (volume.look_again) add(retry_is_due(*volume.look_again, now) ? rt::WallTime() : *volume.look_again);
  }
  return out;
}

rt::Task<Result<std::string>> PodVolumes::bind_sub_path(std::string root, RelativePath sub_path,
                                                        std::string target, bool bidirectional) {
  const auto propagation =
      bidirectional ? Mounter::Propagation::kBothWays : Mounter::Propagation::kFromSource;
  auto work = [root, sub_path, target, propagation,
               &mounter = site_.context.mounter]() -> Result<std::string> {
    MK_ASSIGN(const UniqueFd source, open_sub_path(root, sub_path));
    struct stat info;
    const bool directory = ::fstat(source.get(), &info) == 0 && S_ISDIR(info.st_mode);
    MK_TRY(mounter.unmount_below(target));
    MK_TRY(make_dirs(directory ? target : target.substr(0, target.rfind('/'))));
    if (!directory) MK_TRY(write_plain_file(target, "", 0644));
    MK_TRY(mounter.bind_fd(source.get(), target, propagation));
    return target;
  };
  co_return co_await site_.context.pool.run(std::move(work));
}

rt::Task<Result<void>> PodVolumes::write_sandbox_files(api::Object pod) {
  auto work = [pod, options = site_.context.options, etc = paths().etc] {
    return write_hostname_and_resolver(pod, options, etc);
  };
  co_return co_await site_.context.pool.run(std::move(work));
}

rt::Task<Result<void>> PodVolumes::write_hosts(api::Object pod, std::vector<std::string> pod_ips) {
  auto work = [pod, options = site_.context.options, pod_ips, etc = paths().etc]() -> Result<void> {
    // A sandbox of an earlier release has no files before its first container.
    if (!file_exists(etc + "/resolv.conf")) MK_TRY(write_hostname_and_resolver(pod, options, etc));
    const auto node_hosts = read_file("/etc/hosts");
    return write_plain_file(etc + "/hosts", make_hosts(pod, options, pod_ips, node_hosts.value_or("")), 0644);
  };
  co_return co_await site_.context.pool.run(std::move(work));
}

rt::Task<Result<std::vector<Mount>>> PodVolumes::container_mounts(api::Object pod, std::string container,
                                                                  std::vector<std::string> pod_ips,
                                                                  Variables variables) {
  MK_CO_TRY(co_await write_hosts(pod, std::move(pod_ips)));
  std::vector<Mount> out;
  const auto spec = find_container_spec(pod, container);
  MK_ASSERT(spec);
  ByteBudget sub_paths("the container's subPathExpr values", 1);
  int index = -1;
  for (const auto mount : spec.volume_mounts()) {
    ++index;
    const std::string name(mount.name());
    const Volume* volume = mounted(name);
    if (volume == nullptr)
      co_return Error(Reason::kInvalid, fmt::format("volume \"{}\" is not set up", name));
    if (volume->device)
      co_return Error(Reason::kInvalid,
                      fmt::format("volume {} has volumeMode Block, but is specified in volumeMounts", name));
    std::string source = volume->path;
    std::string sub_path(mount.sub_path());
    if (const auto expression = mount.sub_path_expr(); !expression.empty()) {
      MK_CO_ASSIGN(sub_path, expand(expression, variables, sub_paths));
      if (sub_path.find("$(") != std::string::npos)
        co_return Error(Reason::kInvalid, fmt::format("missing value for subPathExpr \"{}\"", expression));
    }
    if (!sub_path.empty()) {
      const auto checked = parse_sub_path(sub_path);
      if (!checked.ok())
        co_return Error(Reason::kInvalid, fmt::format("volume \"{}\": subPath \"{}\" {}", name, sub_path,
                                                      checked.error().message()));
      const std::string target = fmt::format("{}/volume-subpaths/{}/{}/{}", paths().root,
                                             path_component(name), path_component(container), index);
      const bool bidirectional = mount.mount_propagation() == corev1::MountPropagationMode::kBidirectional;
      MK_CO_ASSIGN(source, co_await bind_sub_path(source, *checked, target, bidirectional));
    }
    MK_CO_TRY(check_mount_point(mount.mount_path(), source));
    // What the node writes, from an image or from the API, is not the container's to change.
    const bool is_image = !volume->image.empty(), node_writes = is_image || volume->written;
    const bool read_only = mount.read_only() || volume->read_only || node_writes;
    out.emplace_back(source, std::string(mount.mount_path()), read_only);
    out.back().recursive_read_only = read_only && wants_recursive_read_only(mount);
    out.back().propagation = std::string(mount.mount_propagation().text());
    if (out.back().propagation == "None") out.back().propagation.clear();
    out.back().has_pod_ids = is_image;
    out.back().relabel = volume->written || (volume->relabel && !volume->read_only);
  }
  for (const auto& nested : nested_mounts(spec)) {
    const Volume* outer = mounted(nested.outer_volume);
    if (outer == nullptr || !outer->written) continue;
    auto make = [root = outer->path, path = nested.path, source = out[nested.index].host_path] {
      return make_mount_point(root, path, source);
    };
    MK_CO_TRY(co_await site_.context.pool.run(std::move(make)));
  }
  for (const char* file : {"hosts", "resolv.conf", "hostname"}) {
    const std::string path = std::string("/etc/") + file;
    const bool own =
        std::any_of(out.begin(), out.end(), [&](const Mount& mount) { return mount.container_path == path; });
    if (own) continue;
    out.emplace_back(paths().etc + "/" + file, path,
                     spec.security_context().read_only_root_filesystem().is_true());
    out.back().relabel = true;
  }
  co_return out;
}

std::string PodVolumes::place(const std::string& volume) const {
  const Volume* found = mounted(volume);
  return found == nullptr ? "" : found->path;
}

Result<std::vector<Device>> PodVolumes::container_devices(corev1::Container container) const {
  std::vector<Device> out;
  for (const auto device : container.volume_devices()) {
    const std::string name(device.name());
    const Volume* volume = mounted(name);
    if (volume == nullptr) return Error(Reason::kInvalid, fmt::format("volume \"{}\" is not set up", name));
    if (!volume->device)
      return Error(
          Reason::kInvalid,
          fmt::format("volume {} has volumeMode Filesystem, but is specified in volumeDevices", name));
    out.push_back({volume->path, std::string(device.device_path()), volume->read_only ? "r" : "rwm"});
  }
  return out;
}

rt::Task<std::vector<VolumeReport>> PodVolumes::usage(api::Object pod) const {
  VolumeContext& context = site_.context;
  std::vector<VolumeReport> out;
  for (const auto spec : corev1::Pod(pod).spec().volumes()) {
    const std::string name(spec.name());
    const Volume* volume = mounted(name);
    if (volume == nullptr || !volume->counted || volume->device || volume->remote) continue;
    const bool claimed = !volume->persistent.empty();
    VolumeReport report{name, claimed ? api::volume::claim_of_volume(pod.name(), spec) : "", {}};
    report.path = volume->path;
    const bool own = claimed || !spec.empty_dir().medium().text().empty();
    if (volume->measured.use_count() > kMeasurementsMax) continue;  // its file system hangs
    auto look = [path = volume->path, own, copy = volume->measured] { return volume_use(path, own); };
    std::optional<VolumeUse> use;
    if (claimed && context.csi != nullptr) use = co_await context.csi->usage(paths().uid, volume->persistent);
    if (!use) {
      rt::Task<VolumeUse> measuring = context.pool.run(std::move(look));
      use = claimed ? co_await rt::with_timeout(context.clock, kMeasurementTime, std::move(measuring))
                    : std::optional(co_await std::move(measuring));
    }
    if (!use) continue;
    report.use = *use;
    report.is_ephemeral_storage = !own;
    out.push_back(std::move(report));
  }
  co_return out;
}

rt::Task<Result<void>> PodVolumes::tear_down() {
  site_.leases.clear();
  for (auto& [name, volume] : volumes_) {
    volume.path.clear();
    volume.written.reset();
    volume.tokens.clear();
    volume.certificates.clear();
    volume.look_again.reset();
    volume.hold.reset();
  }
  MK_CO_TRY(co_await remove_pod_dir(site_.context, paths().uid));
  for (auto& [name, volume] : volumes_) volume.tmpfs.force(0);
  co_return ok();
}

rt::Task<Result<void>> remove_pod_dir(VolumeContext& context, std::string uid) {
  if (uid.empty() || uid.find('/') != std::string::npos)
    co_return Error(Reason::kInvalid, "not a pod's uid: \"" + uid + "\"");
  const std::string dir = context.options.data_dir + "/pods/" + path_component(uid);
  // A subPath keeps its file system mounted, so it goes before the driver releases the device.
  auto release = [sub_paths = dir + "/volume-subpaths", &mounter = context.mounter] {
    return file_exists(sub_paths) ? mounter.unmount_below(sub_paths) : ok();
  };
  MK_CO_TRY(co_await context.pool.run(std::move(release)));
  // Drivers unmount what they have mounted, before anybody else does.
  if (context.csi != nullptr) MK_CO_TRY(co_await context.csi->tear_down(uid));
  if (context.devices != nullptr) context.devices->release(uid);
  auto work = [dir, &mounter = context.mounter]() -> Result<void> {
    if (!file_exists(dir)) return ok();
    detach_loop_devices(dir.substr(0, dir.rfind('/')), dir.substr(dir.rfind('/') + 1));
    MK_TRY(mounter.unmount_below(dir));
    return remove_tree(dir);
  };
  co_return co_await context.pool.run(std::move(work));
}

}  // namespace mk::kubelet

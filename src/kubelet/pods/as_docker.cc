#include "pods/as_docker.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "mk/api/editors/corev1.h"
#include "mk/api/places.h"
#include "mk/base/strings.h"
#include "mk/netlink/listeners.h"
#include "pods/container_config.h"
#include "probes/action.h"

namespace mk::kubelet {
namespace {

namespace docker = api::docker;

Error refuse_option(std::string_view why) {
  return Error(Reason::kInvalid, fmt::format("the annotation {} is refused: {}", docker::kOptions, why));
}

// The volume that the container mounts at the path; an absent one if there is none.
corev1::Volume volume_mounted_at(corev1::Pod pod, corev1::Container container, std::string_view path) {
  const auto mount =
      container.volume_mounts().find_if([path](auto each) { return each.mount_path() == path; });
  return pod.spec().volumes().find_if([mount](auto each) { return mount && each.name() == mount.name(); });
}

Mount* find_mount_at(ContainerConfig& config, const std::string& path) {
  const auto found = std::ranges::find(config.mounts, path, &Mount::container_path);
  return found == config.mounts.end() ? nullptr : &*found;
}

// Only a hostPath gives a device, so whatever forbids those volumes forbids this too.
Result<void> turn_into_devices(corev1::Pod pod, corev1::Container container, const docker::Options& options,
                               ContainerConfig& config) {
  for (const auto& [path, permissions] : options.devices) {
    const Mount* mount = find_mount_at(config, path);
    const auto source = volume_mounted_at(pod, container, path).host_path();
    const std::string device = mount == nullptr ? "" : api::places::normal_path(mount->host_path);
    if (!source || !device.starts_with("/dev/") || api::places::lies_within(device, "/dev/shm"))
      return refuse_option(fmt::format("{} is no hostPath below /dev", path));
    config.devices.push_back({mount->host_path, path, mount->read_only ? "r" : permissions});
    config.mounts.erase(config.mounts.begin() + (mount - config.mounts.data()));
  }
  return ok();
}

Result<void> turn_into_tmpfs(corev1::Pod pod, corev1::Container container, const docker::Options& options,
                             ContainerConfig& config) {
  for (const auto& [path, given] : options.tmpfs) {
    Mount* mount = find_mount_at(config, path);
    const auto source = volume_mounted_at(pod, container, path).empty_dir();
    if (mount == nullptr || source.medium().text() != "Memory" || source.size_limit())
      return refuse_option(fmt::format("{} is no emptyDir in memory without a sizeLimit", path));
    *mount = Mount("tmpfs", path, false);
    mount->type = "tmpfs";
    mount->options = {"noexec", "nosuid", "nodev"};
    for (const std::string_view option : split(given, ','))
      if (!option.empty()) mount->options.emplace_back(option);
  }
  return ok();
}

// The files of an image may belong to root, so a pod that must not act as root gets none.
Result<void> mark_filled(corev1::Pod pod, corev1::Container container, const docker::Options& options,
                         ContainerConfig& config) {
  const bool is_non_root = container.security_context().run_as_non_root().value_or(
      pod.spec().security_context().run_as_non_root().is_true());
  for (const std::string& path : options.filled) {
    Mount* mount = find_mount_at(config, path);
    const corev1::Volume volume = volume_mounted_at(pod, container, path);
    const auto claim = volume.persistent_volume_claim();
    const bool is_own = volume.empty_dir() || volume.host_path() || (claim && !claim.read_only());
    if (mount == nullptr || !is_own) return refuse_option(fmt::format("{} is no writable volume", path));
    // A read-only hostPath may be all that a policy grants.
    if (volume.host_path() && mount->read_only) continue;
    if (is_non_root || pod.spec().host_users().is_false())
      return refuse_option("a pod with runAsNonRoot or without hostUsers cannot have its volumes filled");
    mount->is_filled_from_image = true;
  }
  return ok();
}

// Unlike in Kubernetes, the command may refer to the values of Secrets.
Result<std::vector<std::string>> health_command(const PodContext& context, corev1::ExecAction exec,
                                                const std::string& image, const Variables& variables) {
  if (exec.command().front() == docker::kImageHealthCheck) return context.runtime.images->health_check(image);
  ByteBudget budget("the probe's command", 1);
  std::vector<std::string> out;
  for (const std::string_view word : exec.command()) {
    MK_ASSIGN(out.emplace_back(), expand(word, variables, budget));
  }
  return out;
}

}  // namespace

api::Object with_image_volumes(const api::Object& pod, std::string_view container,
                               const std::vector<std::string>& paths, docker::Options& options) {
  const auto mounts = find_container_spec(pod, container).volume_mounts();
  const auto base = mounts.find_if([](auto each) { return each.mount_path() == docker::kImageVolumesPath; });
  if (!base) return pod;
  std::set<std::string> taken{"/"};
  for (const auto mount : mounts) taken.insert(api::places::normal_path(mount.mount_path()));
  api::Draft<corev1::Pod> draft(pod);
  draft.spec().containers().for_each([&](corev1::Container each, auto editor) {
    if (each.name() != container) return;
    editor.volume_mounts().for_each([](corev1::VolumeMount mount, auto entry) {
      if (mount.mount_path() == docker::kImageVolumesPath) entry.erase();
    });
    // Replicas have no directory of their own, so they get the temporary volumes of any container.
    if (base.sub_path().empty()) return;
    for (const std::string& written : paths) {
      const std::string path = api::places::normal_path("/" + written);
      if (!taken.insert(path).second) continue;
      const auto mount = editor.volume_mounts().append();
      mount.name().set(base.name());
      mount.mount_path().set(path);
      if (base.read_only()) mount.read_only().set(true);
      mount.sub_path().set(fmt::format("{}/{}", base.sub_path(), docker::image_volume_name(path)));
      if (!base.read_only()) options.filled.push_back(path);
    }
  });
  return draft.finish();
}

Result<void> apply_docker_options(const PodContext& context, corev1::Pod pod, const docker::Options& options,
                                  const Variables& variables, ContainerConfig& config) {
  const corev1::Container container = find_container_spec(pod, config.name);
  // The options name a mount by its path, which must not lead to two volumes.
  std::set<std::string> paths;
  for (const auto mount : container.volume_mounts())
    if (!paths.insert(api::places::normal_path(fmt::format("/{}", mount.mount_path()))).second)
      return refuse_option(fmt::format("two volumes are mounted at {}", mount.mount_path()));
  MK_TRY(turn_into_devices(pod, container, options, config));
  MK_TRY(turn_into_tmpfs(pod, container, options, config));
  MK_TRY(mark_filled(pod, container, options, config));
  std::erase_if(config.env, [](const std::string& each) { return each.starts_with(docker::kHiddenPrefix); });
  if (config.security.only_these_groups && !options.groups.empty())
    return refuse_option("the policy Strict allows no groups of the image");
  config.security.supplemental_group_names = options.groups;
  if (!options.stop_signal.empty()) config.stop_signal = signal_number(options.stop_signal);
  if (config.stop_signal == 0) return refuse_option("Linux has no such stop signal");
  if (options.pids_limit > 0) config.resources.pids_limit = options.pids_limit;
  for (const auto& [name, soft, hard] : options.ulimits) config.rlimits.push_back({name, soft, hard});
  if (const auto exec = container.readiness_probe().exec()) {
    MK_ASSIGN(const auto command, health_command(context, exec, config.image_id, variables));
    config.annotations[kReadinessCommandAnnotation] = api::to_json(api::texts(command));
  }
  return ok();
}

Result<void> check_ports_free(const std::vector<PortMapping>& ports,
                              const std::vector<std::string>& cluster_dns) {
  if (ports.empty()) return ok();
  MK_ASSIGN(const auto listeners, netlink::listeners());
  for (const netlink::Listener& listener : listeners) {
    if (std::ranges::count(cluster_dns, listener.address.str()) > 0) continue;
    for (const auto& [protocol, host_ip, host_port, container_port] : ports) {
      if (protocol != listener.protocol || host_port != listener.port) continue;
      const auto address = IpAddress::parse(host_ip);
      const bool is_everywhere = !address || *address == address->first_of(0);
      if (!is_everywhere && !listener.answers_at(*address)) continue;
      const std::string program = netlink::socket_holders()[listener.inode].program;
      return Error(Reason::kConflict,
                   fmt::format("the port {}/{} is in use by {} on the node; stop that program, or publish "
                               "another port or address",
                               host_port, protocol, program.empty() ? "another program" : program));
    }
  }
  return ok();
}

}  // namespace mk::kubelet

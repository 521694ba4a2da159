#include <fmt/core.h>

#include <algorithm>
#include <filesystem>

#include "mk/api/host_path_marks.h"
#include "mk/api/mirror.h"
#include "mk/api/places.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/strings.h"

// What counts as a place, and how its owner opts it out.
namespace mk::api::places {
namespace {

constexpr std::string_view kExcept = "except ";

// Agents mount these as a whole, but an application may have a directory in them.
constexpr std::string_view kSystemRoots[] = {"/",        "/etc", "/opt",        "/tmp",           "/usr",
                                             "/var/lib", "/var", "/var/lib/mk", "/var/lib/docker"};
// Longhorn's directory has the replicas of claims, which are places themselves.
constexpr std::string_view kSystemTrees =
    "/bin /boot /dev /lib /lib64 /proc /run /sbin /sys /opt/cni /tmp/.X11-unix "
    "/etc/ca-certificates /etc/cni /etc/group /etc/hostname /etc/hosts /etc/iscsi /etc/kubernetes "
    "/etc/localtime "
    "/etc/machine-id /etc/mk /etc/modprobe.d /etc/os-release /etc/passwd /etc/pki /etc/rancher "
    "/etc/resolv.conf "
    "/etc/ssl /etc/sysctl.d /etc/systemd /etc/timezone "
    "/usr/bin /usr/lib /usr/lib64 /usr/libexec /usr/local/bin /usr/sbin /usr/share/ca-certificates "
    "/usr/share/zoneinfo /usr/src "
    "/var/lock /var/log /var/run /var/lib/calico /var/lib/cni /var/lib/containerd /var/lib/dbus "
    "/var/lib/docker/containers /var/lib/iscsi /var/lib/kubelet /var/lib/longhorn /var/lib/mk/agent "
    "/var/lib/mk/server /var/lib/rancher/k3s/agent /var/lib/rancher/k3s/data /var/lib/rancher/k3s/server";

bool is_special_file(corev1::HostPathVolumeSource source) {
  const std::string_view type = source.type().text();
  return type == "Socket" || type.ends_with("Device");
}

}  // namespace

bool is_adopted(const Object& volume) {
  const std::string_view path = volume.annotation(kAdopted);
  return !path.empty() && path == corev1::PersistentVolume(volume).spec().host_path().path();
}

std::string_view recorded_path(std::string_view record) {
  return record.substr(record.find(':') + 1);
}

std::set<std::string> recorded_paths(const Object& node) {
  std::set<std::string> out;
  for (const auto& [key, value] : corev1::Node(node).metadata().annotations())
    if (key.starts_with(kHostPathRecord) && !key.ends_with(kReadSuffix) && !value.starts_with(kLostMachine))
      out.emplace(recorded_path(value));
  return out;
}

std::string normal_path(std::string_view path) {
  std::string out = std::filesystem::path(path).lexically_normal().string();
  while (out.size() > 1 && out.ends_with('/')) out.pop_back();
  return out;
}

bool lies_within(std::string_view path, std::string_view directory) {
  return !directory.empty() && path.starts_with(directory) &&
         (path.size() == directory.size() || directory == "/" || path[directory.size()] == '/');
}

bool is_system_path(std::string_view path) {
  static const std::vector<std::string_view> kTrees = split(kSystemTrees, ' ');
  const std::string normal = normal_path(path);
  if (lies_within(normal, "/run/media")) return false;  // udisks mounts disks there
  return normal.ends_with(".sock") || std::ranges::count(kSystemRoots, normal) > 0 ||
         std::ranges::any_of(kTrees, [&normal](std::string_view tree) { return lies_within(normal, tree); });
}

bool may_hold_data(corev1::HostPathVolumeSource source) {
  return !is_special_file(source) && !is_system_path(source.path());
}

bool differs_by_node(const Object& volume) {
  const auto spec = corev1::PersistentVolume(volume).spec();
  const auto names_one_host = [](corev1::NodeSelectorRequirement each) {
    return (each.key() == "kubernetes.io/hostname" || each.key() == "metadata.name") &&
           each.op().text() == "In" && each.values().size() == 1;
  };
  const auto terms = spec.node_affinity().required().node_selector_terms();
  const bool is_tied =
      terms.size() == 1 && (std::ranges::any_of((*terms.begin()).match_expressions(), names_one_host) ||
                            std::ranges::any_of((*terms.begin()).match_fields(), names_one_host));
  return volume::is_host_directory(volume) && !is_tied && volume.label(volume::kLocalPathNode).empty() &&
         volume.annotation(mirror::kRecord).empty() &&
         (spec.local() ? !is_system_path(spec.local().path()) : may_hold_data(spec.host_path()));
}

bool opts_out(const Object& object) {
  return object && to_lower(object.annotation(volume::kBackup)) == "false";
}

bool excepts(const Object& object, std::string_view place) {
  const std::string_view value = object ? object.annotation(volume::kBackup) : "";
  return value.starts_with(kExcept) &&
         std::ranges::any_of(split(value.substr(kExcept.size()), ','), [place](std::string_view each) {
           return normal_path(trim(each)) == normal_path(place);
         });
}

std::string with_exception(const Object& object, std::string_view place) {
  const std::string_view value = object ? object.annotation(volume::kBackup) : "";
  return value.starts_with(kExcept) ? fmt::format("{},{}", value, place)
                                    : fmt::format("{}{}", kExcept, place);
}

std::string Place::text() const {
  constexpr std::array kWords{"claim", "hostPath", "NFS share", "emptyDir"};
  return fmt::format("{} {}", kWords.at(static_cast<std::size_t>(kind)), name);
}

std::vector<Place> places_of(corev1::Pod pod, corev1::Volume volume) {
  using enum Place::Kind;
  std::vector<Place> out;
  if (std::string claim = volume::claim_of_volume(pod.metadata().name(), volume); !claim.empty())
    return {{kClaim, std::move(claim), !volume.persistent_volume_claim().read_only()}};
  const bool is_on_disk = volume.empty_dir() && volume.empty_dir().medium().text().empty();
  if (!is_on_disk && !volume.nfs() && (!volume.host_path() || is_special_file(volume.host_path())))
    return out;
  for (const auto containers : {pod.spec().init_containers(), pod.spec().containers()})
    for (const auto container : containers)
      for (const auto mount : container.volume_mounts()) {
        if (mount.name() != volume.name()) continue;
        if (is_on_disk) {
          out.push_back({kEmptyDir, std::string(volume.name()), !mount.read_only()});
        } else if (const auto share = volume.nfs()) {
          out.push_back({kShare, fmt::format("{}:{}", share.server(), share.path()),
                         !mount.read_only() && !share.read_only()});
        } else if (std::string path =
                       normal_path(fmt::format("{}/{}", volume.host_path().path(), mount.sub_path()));
                   // Only the node can expand an expression, so the directory around it stands for it.
                   !is_system_path(mount.sub_path_expr().empty()
                                       ? path
                                       : fmt::format("{}/{}", path, mount.sub_path_expr()))) {
          out.push_back({kHostPath, std::move(path), !mount.read_only()});
        }
      }
  return out;
}

}  // namespace mk::api::places

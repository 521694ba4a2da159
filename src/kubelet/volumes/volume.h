#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "context/object_watcher.h"
#include "env/byte_budget.h"
#include "mk/base/memory_charge.h"
#include "volumes/atomic_writer.h"
#include "volumes/set_up.h"
#include "volumes/volume_context.h"

namespace mk::kubelet {

// Where a pod's files lie on the node.
struct PodPaths {
  PodPaths(const KubeletOptions& options, corev1::Pod pod);
  std::string uid, root, etc, logs;  // <data>/pods/<uid>, root/etc, <log_dir>/<ns>_<name>_<uid>
  std::string volume(std::string_view plugin, std::string_view name) const;
  std::string container(std::string_view name) const;
  std::string log(std::string_view container, std::uint32_t attempt) const;
  std::string termination(std::string_view container, std::uint32_t attempt) const;
};

// What the volumes of one pod share.
struct PodSite {
  VolumeContext& context;
  const PodPaths paths;
  const std::function<void()> changed;  // runs when a ConfigMap or Secret of the pod was delivered
  std::int64_t first_user = 0;          // of a pod with users of its own, as in SandboxConfig
  std::map<std::string, std::unique_ptr<ObjectWatcher::Lease>> leases = {};  // by kind and name
  ByteBudget files = {"the pod's configMap, secret, downwardAPI and projected volumes", 64};
};

// A token that was written into a volume.
struct VolumeToken {
  std::string value;
  rt::WallTime received, refresh;
  bool due(rt::WallTime now) const;
};

// A certificate that a signer gave the pod, and the one that is to follow it.
struct PodCertificate {
  std::string key_pem, chain;  // "": none yet
  rt::WallTime refresh;        // when to ask for the next one
  std::string next_key_pem;    // that was asked for
  rt::WallTime asked;
  std::unique_ptr<ObjectWatcher::Lease> answer;  // nullptr: nothing was asked
};

// One volume of a pod, as it is on the node.
struct Volume {
  std::string path;                           // directory, file or device; "": it is not set up
  std::string persistent;                     // the name of the PersistentVolume behind it
  std::string image;                          // the id of the image that it shows
  bool counted = false;                       // what is in it counts as the pod's
  bool device = false;                        // for containers' volumeDevices
  bool read_only = false;                     // for every container, whatever its mount says
  bool relabel = false;                       // with SELinux, its files get the label of the container
  bool has_quota = false;                     // a project quota holds it to its size
  bool remote = false;                        // its server may stop answering
  bool republished = false;                   // its driver wants to be asked again and again
  std::int64_t size = 0;                      // in bytes, as far as the node has grown it; 0: unknown
  std::optional<std::int64_t> group;          // that its PersistentVolume grants to the pod's containers
  std::optional<std::string> written;         // the digest of the files that the node wrote
  MemoryCharge tmpfs;                         // for those files
  std::size_t file_bytes = 0;                 // its part of PodSite::files
  std::map<std::string, VolumeToken> tokens;  // by their place in the volume
  std::map<std::size_t, PodCertificate> certificates;  // by their place among the sources
  std::optional<rt::WallTime> look_again;
  std::shared_ptr<void> hold;  // on a mirrored volume
  // A thread that measures its file system holds a copy.
  std::shared_ptr<int> measured = std::make_shared<int>();
};

// What a volume is made from.
struct VolumeSource {
  api::Object pod;
  corev1::Volume spec;  // in `pod`
  std::vector<std::string> pod_ips;
  api::Object persistent = {}, claim = {};  // what stands behind it; empty for a volume of the pod's own
};

// A type of volume. sync() is level-triggered: it sets up what is missing and rewrites what changed since.
struct VolumeType {
  rt::Task<SetUp> (*sync)(PodSite& site, Volume& volume, VolumeSource source);
  bool changes = false;  // what is in it follows the API: sync() has something to do once it is there, too
};

// kInvalid: mk mounts no such volumes.
Result<const VolumeType*> type_of_volume(corev1::Volume volume);
Result<const VolumeType*> type_of_persistent(const api::Object& persistent);

// The types, one file each.
rt::Task<SetUp> sync_api_files(PodSite& site, Volume& volume, VolumeSource source);
rt::Task<SetUp> sync_empty_dir(PodSite& site, Volume& volume, VolumeSource source);
rt::Task<SetUp> sync_host_path(PodSite& site, Volume& volume, VolumeSource source);
rt::Task<SetUp> sync_image(PodSite& site, Volume& volume, VolumeSource source);
rt::Task<SetUp> sync_nfs(PodSite& site, Volume& volume, VolumeSource source);
rt::Task<SetUp> sync_csi(PodSite& site, Volume& volume, VolumeSource source);
rt::Task<SetUp> sync_claim(PodSite& site, Volume& volume, VolumeSource source);
rt::Task<SetUp> sync_node_storage(PodSite& site, Volume& volume, VolumeSource source);

// What they have in common.
std::vector<std::string> mount_options(const api::Object& persistent);
// Where the pod's mount of a volume is. Backup tools such as Velero expect the name of the PersistentVolume.
rt::Task<std::string> mount_directory(PodSite& site, const char* plugin, VolumeSource source);
// A container of the pod has been created with its volumes, so they must not be initialized again. Blocking.
bool has_started(const std::string& pod_root);

}  // namespace mk::kubelet

#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "context/context.h"
#include "mk/rt/event.h"
#include "mk/rt/group.h"
#include "plugins/message.h"
#include "plugins/registry.h"
#include "stats/volume_use.h"

namespace mk::kubelet {

// A volume as a CSI driver is asked for it; made from a PersistentVolume or from a pod's inline volume.
struct CsiVolume {
  std::string name;  // of the PersistentVolume, or of the pod's volume
  std::string driver, handle, fs_type;
  bool inline_volume = false, read_only = false, block = false;
  std::string access_mode = "ReadWriteOnce";
  std::vector<std::string> mount_options;
  std::map<std::string, std::string> attributes;
  std::string stage_secret, publish_secret, expand_secret;  // "namespace/name"; "" none
};
// kInvalid: it is none. Pure.
Result<CsiVolume> csi_volume(const api::Object& pod, const Json& volume, const api::Object& persistent);

// csi.v1.VolumeCapability. Pure.
Message volume_capability(const CsiVolume& volume, bool single_node_multi_writer, const std::string& group);

// The node's side of CSI: drivers that register through plugins_registry, the CSINode that tells of them, and
// the mounts they make. What was asked of a driver for a pod is on the disk (vol_data.json) before it is
// asked, so that any later life of the kubelet can take it back; all calls are idempotent by the
// specification.
class CsiVolumes {
 public:
  // `shown_dir`: the path under which drivers see the kubelet's data directory ("/var/lib/kubelet").
  CsiVolumes(Context& context, PluginRegistry& registry, std::string shown_dir);

  // `ready` runs when a driver has registered: pods may wait for it.
  void on_driver(std::function<void()> ready) { ready_ = std::move(ready); }
  // Makes the CSINode, so that everybody knows that this node has no drivers yet. Calls that change a
  // volume run in `group`.
  rt::Task<Result<void>> start(rt::Group& group);

  // Finds the volumes that the kubelet mounted before its restart. `changed` runs when in_use() may differ.
  rt::Task<> track_use(std::function<void()> changed);
  // For status.volumesInUse: the attached volumes that are mounted or about to be.
  std::set<std::string> in_use() const;

  struct Mounted {
    std::string path;        // of the file system, or of the block device
    bool republish = false;  // the driver wants to be asked again from time to time
  };
  rt::Task<Result<Mounted>> set_up(api::Object pod, CsiVolume volume);
  // Lets the driver make a mounted volume (or its file system) as big as `bytes`, where it has a part in that
  // on the node.
  rt::Task<Result<void>> expand(std::string pod_uid, CsiVolume volume, std::int64_t bytes);
  bool expands(const std::string& driver) const;
  // What the driver says of a mounted volume; nullopt when it says nothing.
  rt::Task<std::optional<VolumeUse>> usage(std::string pod_uid, std::string volume);
  // Takes back all mounts of a pod; the last pod of a volume on this node also unstages it.
  rt::Task<Result<void>> tear_down(std::string pod_uid);

 private:
  struct Driver {
    std::string socket;
    bool stages = false, mount_group = false, single_node_multi_writer = false, expands = false,
         has_usage = false, sees_own = false;
  };
  struct Lock;
  using Held = std::shared_ptr<Lock>;

  rt::Task<Result<void>> add(PluginInfo info);
  rt::Task<> remove(PluginInfo info);
  rt::Task<Result<void>> write_csi_node(std::string driver, std::optional<Json> entry);
  rt::Task<Result<void>> label_node(std::string driver, std::string id,
                                    std::map<std::string, std::string> topology);
  rt::Task<Result<std::map<std::string, std::string>>> publish_context(CsiVolume volume);
  rt::Task<Result<std::map<std::string, std::string>>> secret(std::string name);
  rt::Task<Result<std::string>> tokens(api::Object pod, const Json& driver);
  rt::Task<Result<void>> stage(Held lock, CsiVolume volume, Driver driver,
                               std::map<std::string, std::string> context, std::string group);
  rt::Task<Result<void>> check_alone(CsiVolume volume, std::string folder);
  rt::Task<Result<void>> take_back(std::string folder);
  rt::Task<Result<std::string>> call(std::string socket, std::string method, Message request);
  rt::Task<Result<void>> change(Held lock, std::string socket, std::string method, Message request);
  rt::Task<> finish(Held lock, rt::Task<Result<std::string>> asking);
  bool is_below_own(const std::string& socket) const;
  std::string shown(const Driver& driver, const std::string& path) const;
  std::string staging_folder(const std::string& driver, const std::string& handle) const;

  Context& context_;
  std::string shown_dir_;
  rt::Group* group_ = nullptr;
  std::function<void()> ready_, use_changed_ = [] {};
  std::map<std::string, std::string> in_use_;  // unique volume names, by the folder of the pod's mount
  std::map<std::string, Driver> drivers_;
  std::set<std::string> staged_;  // volumes, in this life of the kubelet
  std::set<std::string> busy_;    // volumes that somebody sets up or takes back
  rt::Event freed_;
};

}  // namespace mk::kubelet

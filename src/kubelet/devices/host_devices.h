#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "devices/device_plugins.h"
#include "devices/device_scan.h"
#include "mk/base/unique_fd.h"

namespace mk::kubelet {

// A container's annotation with the devices that it was created with.
inline constexpr const char* kHostDevicesAnnotation = "mk.io/devices";

// The devices of the setting `device`. DevicePlugins counts and allocates them like those of a plugin. This
// class follows what is attached, and takes the number of a removed device from each container that has it,
// because the kernel gives that number to the next device.
class HostDevices {
 public:
  // `root` has the machine's /dev and /sys.
  HostDevices(Context& context, DevicePlugins& plugins, std::string root = "");

  // Returns after the first scan. Without the setting it starts no task.
  rt::Task<Result<void>> start(rt::Group& group);

  // Says which device of the container is not attached; "": all are.
  std::string missing(const std::string& pod_uid, const std::string& container) const;
  // Adds the devices, their groups and the annotation. It fails if one is missing.
  Result<void> add_to(ContainerConfig& config, const std::string& pod_uid) const;
  // Checks on the file system that the devices of the annotation were not replaced since the last scan.
  bool are_attached(const std::string& annotation) const;
  // The container has lost a device, and a new container would have all.
  bool have_returned(const ContainerStatus& container) const;

 private:
  using Nodes = std::map<std::string, OfferedNode>;  // by the entry in the annotation

  std::vector<const OfferedNode*> nodes_of(const std::string& pod_uid, const std::string& container) const;
  const OfferedNode* find(const std::string& resource, const std::string& id) const;
  Result<void> record_settings() const;
  rt::Task<> follow();
  rt::Task<> scan();
  void report_changes(const Nodes& before) const;
  void offer() const;
  rt::Task<> revoke_removed();
  rt::Task<> kill_container(std::string id);

  Context& context_;
  DevicePlugins& plugins_;
  const std::string root_;
  rt::Group* group_ = nullptr;
  std::vector<DeviceRule> rules_;
  Nodes attached_;
  std::shared_ptr<UniqueFd> notify_;  // of inotify; a scan may outlive this object
  bool watches_all_ = true;           // false: inotify has refused a folder, so the scan is periodic
};

}  // namespace mk::kubelet

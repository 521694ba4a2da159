#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "devices/device_rule.h"

// Finds device nodes, and reads from sysfs which USB device each belongs to. It opens no device. Blocking.
namespace mk::kubelet {

struct UsbFunction {
  std::string id, serial, port;  // as in DeviceRule
  std::string description;
  std::optional<std::int64_t> interface, index;
  bool is_hub = false;
};

struct HostNode {
  std::string path;    // as it matched a pattern, so it may be a link
  std::string number;  // "c 188:0", as the devices cgroup writes it
  // Starts with `number`, and differs for a device that has got the same number later.
  std::string instance;
  // "IDENTITY" or "IDENTITY@PORT". The identity stays when the device is plugged in again.
  std::string id;
  std::int64_t group = 0;
  std::optional<UsbFunction> usb;
};

struct OfferedNode {
  HostNode node;
  DeviceRule rule;
};

class DeviceScan {
 public:
  using Watch = std::function<void(const std::string& folder)>;

  // `root` has the machine's /dev and /sys. `watch` is called for each folder before the folder is read.
  explicit DeviceScan(
      std::string root, Watch watch = [](const std::string&) {})
      : root_(std::move(root)), watch_(std::move(watch)) {}

  std::vector<HostNode> find(const std::string& pattern) const;
  // A device belongs to the first rule that matches it.
  std::vector<OfferedNode> match(const std::vector<DeviceRule>& rules) const;
  // HostNode::instance of what is at the path now, or "". It does not block.
  std::string instance_at(const std::string& path) const;
  // An attribute of the device in sysfs, or "".
  std::string attribute(const HostNode& node, const std::string& name) const;

 private:
  std::string sysfs_folder(const std::string& number) const;
  std::optional<HostNode> look_at(const std::string& path) const;
  std::optional<UsbFunction> usb_function(const HostNode& node) const;

  std::string root_;
  Watch watch_;
};

}  // namespace mk::kubelet

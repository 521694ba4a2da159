#pragma once

#include <string>
#include <vector>

#include "mk/base/result.h"

// The devices that a node offers without a plugin: the setting `device`, and `mk devices list`.
namespace mk::kubelet {

// kInvalid names the entry and its mistake.
Result<void> check_device_settings(const std::vector<std::string>& settings);

struct DeviceReport {
  std::string path;                      // empty: a pod has the device, but it is not attached
  std::string id;                        // as in a pod's allocatedResourcesStatus
  std::string usb, serial, description;  // empty unless it is a USB device
  std::string resource;                  // empty: the node does not offer it
  std::vector<std::string> pods;         // "namespace/name"
  std::string setting;                   // an entry of `device` that would offer it; empty if one does
};

// Lists the usual kinds of devices, and all that the node with this data directory offers. `root` has the
// machine's /dev and /sys. Blocking.
std::vector<DeviceReport> list_devices(const std::string& data_dir, const std::string& root = "");

}  // namespace mk::kubelet

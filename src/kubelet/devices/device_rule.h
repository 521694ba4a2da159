#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "mk/base/result.h"

namespace mk::kubelet {

inline constexpr std::string_view kHostDevicePrefix = "devices.mk.io/";
inline constexpr std::string_view kDefaultUsbPattern = "/dev/tty*";

inline bool is_host_device(std::string_view resource) {
  return resource.starts_with(kHostDevicePrefix);
}

// One entry of the setting `device`. A device node must match all selectors that are not empty.
struct DeviceRule {
  std::string name;
  std::string pattern;  // of paths, as in the shell
  std::string usb;      // "0403:6001"
  std::string serial;   // after printable_token()
  std::string port;     // "1-1.2"
  std::optional<std::int64_t> interface, index;
  std::int64_t shared = 1;     // how many containers can have one device at the same time
  std::string container_path;  // empty: the path that matched on the node

  std::string resource() const { return std::string(kHostDevicePrefix) + name; }
};

// Each setting has one entry, or several that are separated by semicolons or lines. Pure.
Result<std::vector<DeviceRule>> parse_device_rules(const std::vector<std::string>& settings);

// Replaces each byte that could not stand in a setting or in the ID of a device by '_'.
std::string printable_token(std::string_view text);

// The file with the settings of the node's last start. It exists only if there were any.
inline std::string device_settings_file(const std::string& data_dir) {
  return data_dir + "/device-settings";
}

}  // namespace mk::kubelet

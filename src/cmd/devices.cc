#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>

#include "json_output.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/cmd/verbs.h"
#include "mk/kubelet/devices.h"
#include "node_flags.h"
#include "usage.h"

// `mk devices`: the devices of this machine, and how to offer them to pods.
namespace mk::cmd {
namespace {

using DeviceRow = std::array<std::string, 6>;

DeviceRow device_row(const kubelet::DeviceReport& device) {
  const bool is_attached = !device.path.empty();
  DeviceRow row{is_attached ? device.path : "<not attached>",
                device.usb,
                device.serial,
                device.resource,
                join(device.pods, ","),
                is_attached ? device.description : device.id};
  std::ranges::replace(row, std::string(), std::string("-"));
  return row;
}

void print_device_table(const std::vector<kubelet::DeviceReport>& devices) {
  std::vector<DeviceRow> rows{{"DEVICE", "USB", "SERIAL", "RESOURCE", "PODS", "DESCRIPTION"}};
  std::ranges::transform(devices, std::back_inserter(rows), device_row);
  std::array<std::size_t, std::tuple_size_v<DeviceRow>> widths{};
  for (const DeviceRow& row : rows)
    for (std::size_t i = 0; i < row.size(); ++i) widths.at(i) = std::max(widths.at(i), row.at(i).size());
  for (const DeviceRow& row : rows) {
    for (std::size_t i = 0; i + 1 < row.size(); ++i) fmt::print("{:<{}}   ", row.at(i), widths.at(i));
    fmt::print("{}\n", row.back());
  }
}

void print_device_settings(const std::vector<kubelet::DeviceReport>& devices,
                           const std::string& config_file) {
  std::string lines;
  for (const auto& device : devices)
    if (!device.setting.empty()) lines += fmt::format("  - {}   # {}\n", device.setting, device.path);
  if (lines.empty()) return;
  fmt::print("\nTo offer a device to pods, add its line to {} and restart mk:\n\ndevice:\n{}", config_file,
             lines);
}

void print_devices_json(const std::vector<kubelet::DeviceReport>& devices) {
  api::JsonArray items;
  for (const auto& each : devices)
    items.emplace_back(api::JsonObject{{"path", api::text(each.path)},
                                       {"id", api::text(each.id)},
                                       {"usb", api::text(each.usb)},
                                       {"serial", api::text(each.serial)},
                                       {"description", api::text(each.description)},
                                       {"resource", api::text(each.resource)},
                                       {"pods", api::texts(each.pods)},
                                       {"setting", api::text(each.setting)}});
  print_json_items(std::move(items));
}

}  // namespace

int devices(std::vector<std::string> arguments) {
  NodeFlags flags;
  const Invocation call = read_invocation("devices", flags, std::move(arguments));
  if (call.exit_code) return *call.exit_code;
  const std::string data_dir = flags.options().paths().agent();
  if (sys::access(data_dir + "/pods", R_OK) != 0 && errno == EACCES)
    fmt::print(stderr, "mk devices: only root can see which devices are offered and used\n");
  const auto found = kubelet::list_devices(data_dir);
  if (call.is_json) {
    print_devices_json(found);
  } else {
    print_device_table(found);
    print_device_settings(found, flags.config_file());
  }
  return 0;
}

}  // namespace mk::cmd

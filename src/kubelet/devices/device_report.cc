#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <set>

#include "devices/allotment.h"
#include "devices/device_scan.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/kubelet/devices.h"

namespace mk::kubelet {
namespace {

constexpr std::size_t kSuggestedNameMax = 40;
constexpr std::string_view kRawUsbPattern = "/dev/bus/usb/*/*";
// Each of these can also be the `path` of a suggested setting. The raw USB devices must come last.
constexpr auto kListedPatterns = std::to_array<std::string_view>(
    {kDefaultUsbPattern, "/dev/video*", "/dev/hidraw*", "/dev/usb/lp*", "/dev/gpiochip*", "/dev/i2c-*",
     "/dev/spidev*", "/dev/dri/renderD*", "/dev/apex_*", "/dev/hailo*", kRawUsbPattern});

struct ListedNode {
  HostNode node;
  std::string_view pattern;
};

// Virtual terminals have no hardware, and the kernel also creates serial ports that have none.
bool is_serial_port(const DeviceScan& scan, const HostNode& node) {
  const std::string type = scan.attribute(node, "type");
  return node.usb || (!type.empty() && type != "0");
}

std::vector<ListedNode> usual_nodes(const DeviceScan& scan) {
  std::vector<ListedNode> out;
  std::set<std::string> ports;  // of the USB devices that are listed
  for (const auto pattern : kListedPatterns) {
    for (HostNode& node : scan.find(std::string(pattern))) {
      if (pattern == kDefaultUsbPattern && !is_serial_port(scan, node)) continue;
      const bool is_first_of_device = node.usb && ports.insert(node.usb->port).second;
      if (pattern == kRawUsbPattern && (!is_first_of_device || node.usb->is_hub)) continue;
      out.push_back({std::move(node), pattern});
    }
  }
  return out;
}

std::string suggested_name(const HostNode& node, std::set<std::string>& taken) {
  std::string source = node.path.substr(node.path.rfind('/') + 1);
  if (node.usb) source = node.usb->description.empty() ? "usb-" + node.usb->id : node.usb->description;
  std::string stem;
  for (const char c : to_lower(source.substr(0, kSuggestedNameMax))) {
    const bool is_allowed = (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9');
    if (is_allowed || (!stem.empty() && stem.back() != '-')) stem.push_back(is_allowed ? c : '-');
  }
  if (stem.ends_with('-')) stem.pop_back();
  if (!parse_device_rules({"path=/dev/null,name=" + stem}).ok()) stem = "device";
  std::string name = stem;
  for (int i = 2; !taken.insert(name).second; ++i) name = fmt::format("{}-{}", stem, i);
  return name;
}

// Has only the selectors that tell the node from the others that are attached.
std::string suggested_selectors(const ListedNode& listed, const std::vector<ListedNode>& all) {
  if (!listed.node.usb) return "path=" + listed.node.path + ",container-path=host";
  const UsbFunction& usb = *listed.node.usb;
  const auto has_twin = [&](auto differs) {
    return std::ranges::any_of(all, [&](const ListedNode& other) {
      return other.pattern == listed.pattern && other.node.usb && other.node.usb->id == usb.id &&
             (usb.serial.empty() || other.node.usb->serial == usb.serial) && differs(*other.node.usb);
    });
  };
  std::string out = "usb=" + usb.id;
  if (!usb.serial.empty()) out += ",serial=" + usb.serial;
  if (has_twin([&](const UsbFunction& other) { return other.port != usb.port; })) out += ",port=" + usb.port;
  if (usb.interface && has_twin([&](const UsbFunction& other) { return other.interface != usb.interface; }))
    out += fmt::format(",interface={}", *usb.interface);
  if (usb.index && has_twin([&](const UsbFunction& other) { return other.index != usb.index; }))
    out += fmt::format(",index={}", *usb.index);
  if (listed.pattern != kDefaultUsbPattern) out += fmt::format(",path={}", listed.pattern);
  if (listed.pattern == kRawUsbPattern) out += ",container-path=host";  // libusb looks for it there
  return out;
}

DeviceReport report_of_node(const HostNode& node) {
  const UsbFunction usb = node.usb.value_or(UsbFunction());
  return {node.path, node.id, usb.id, usb.serial, usb.description, "", {}, ""};
}

void add_user(std::vector<DeviceReport>& reports, const std::string& resource, const std::string& id,
              const std::string& pod) {
  auto report = std::ranges::find_if(
      reports, [&](const DeviceReport& each) { return each.resource == resource && each.id == id; });
  if (report == reports.end()) report = reports.insert(report, {"", id, "", "", "", resource, {}, ""});
  if (std::ranges::count(report->pods, pod) == 0) report->pods.push_back(pod);
  std::ranges::sort(report->pods);
}

void add_users(std::vector<DeviceReport>& reports, const std::string& data_dir) {
  const std::string pods = data_dir + "/pods/";
  for (const auto& uid : names_in(pods))
    for (const auto& [container, given] : load_allotment(pods + uid))
      for (const auto& [resource, ids] : given.ids)
        for (const auto& id : ids)
          if (is_host_device(resource)) add_user(reports, resource, without_share(id), given.pod);
}

}  // namespace

std::vector<DeviceReport> list_devices(const std::string& data_dir, const std::string& root) {
  const DeviceScan scan(root);
  const auto rules = parse_device_rules({read_file(device_settings_file(data_dir)).value_or("")})
                         .value_or(std::vector<DeviceRule>());
  std::vector<DeviceReport> out;
  std::set<std::string> offered_numbers, names;
  for (const DeviceRule& rule : rules) names.insert(rule.name);
  for (const OfferedNode& offered : scan.match(rules)) {
    offered_numbers.insert(offered.node.number);
    out.push_back(report_of_node(offered.node));
    out.back().resource = offered.rule.resource();
  }
  add_users(out, data_dir);
  const auto usual = usual_nodes(scan);
  for (const ListedNode& listed : usual) {
    if (offered_numbers.contains(listed.node.number)) continue;
    out.push_back(report_of_node(listed.node));
    out.back().setting =
        fmt::format("name={},{}", suggested_name(listed.node, names), suggested_selectors(listed, usual));
  }
  return out;
}

}  // namespace mk::kubelet

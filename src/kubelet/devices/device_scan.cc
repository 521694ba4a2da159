#include "devices/device_scan.h"

#include <fmt/core.h>
#include <glob.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <charconv>
#include <map>
#include <set>

#include "mk/base/files.h"
#include "mk/base/real_path.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"

namespace mk::kubelet {
namespace {

constexpr std::string_view kUsbHubClass = "09";

std::vector<std::string> paths_matching(const std::string& pattern) {
  std::vector<std::string> out;
  glob_t found{};
  if (!has_nul(pattern) && ::glob(c_string(pattern), 0, nullptr, &found) == 0)
    out.assign(found.gl_pathv, found.gl_pathv + found.gl_pathc);
  ::globfree(&found);
  return out;
}

std::string folder_above(const std::string& path) {
  return path.substr(0, path.rfind('/'));
}

std::string sysfs_value(const std::string& path) {
  return std::string(trim(read_file(path).value_or("")));
}

std::optional<std::int64_t> parse_hexadecimal(const std::string& text) {
  constexpr int kBase = 16;
  std::int64_t number = 0;
  const auto parsed = std::from_chars(text.data(), text.data() + text.size(), number, kBase);
  return parsed.ec == std::errc() ? std::optional(number) : std::nullopt;
}

// A device chooses its own strings, and they reach a terminal.
std::string usb_description(const std::string& folder) {
  std::vector<std::string> words;
  const std::string text = sysfs_value(folder + "/manufacturer") + " " + sysfs_value(folder + "/product");
  for (const auto word : split(text, ' '))
    if (!word.empty()) words.push_back(printable_token(word));
  return join(words, " ");
}

std::string identity_of_node(const HostNode& node) {
  if (!node.usb) return printable_token(node.path);
  std::string out = "usb-" + node.usb->id;
  if (!node.usb->serial.empty()) out += "-" + node.usb->serial;
  if (node.usb->interface) out += fmt::format("-if{}", *node.usb->interface);
  if (node.usb->index) out += fmt::format("-index{}", *node.usb->index);
  return out;
}

bool matches_usb(const DeviceRule& rule, const std::optional<UsbFunction>& usb) {
  if (rule.usb.empty()) return true;
  return usb && usb->id == rule.usb && (rule.serial.empty() || usb->serial == rule.serial) &&
         (rule.port.empty() || usb->port == rule.port) &&
         (!rule.interface || usb->interface == rule.interface) && (!rule.index || usb->index == rule.index);
}

}  // namespace

std::string DeviceScan::sysfs_folder(const std::string& number) const {
  return fmt::format("{}/sys/dev/{}/{}", root_, number.starts_with('c') ? "char" : "block", number.substr(2));
}

std::string DeviceScan::attribute(const HostNode& node, const std::string& name) const {
  return sysfs_value(sysfs_folder(node.number) + "/" + name);
}

std::optional<HostNode> DeviceScan::look_at(const std::string& path) const {
  struct stat node {};
  struct stat folder {};
  if (sys::stat(root_ + path, &node) != 0 || (!S_ISCHR(node.st_mode) && !S_ISBLK(node.st_mode)))
    return std::nullopt;
  HostNode out;
  out.path = path;
  out.number = fmt::format("{} {}:{}", S_ISCHR(node.st_mode) ? 'c' : 'b', ::major(node.st_rdev),
                           ::minor(node.st_rdev));
  out.group = node.st_gid;
  // devtmpfs and sysfs give each new file a new inode number. Some drivers have no entry in sysfs.
  const bool is_in_sysfs = sys::stat(sysfs_folder(out.number), &folder) == 0;
  out.instance = fmt::format("{} {} {}", out.number, node.st_ino, is_in_sysfs ? folder.st_ino : 0);
  return out;
}

std::string DeviceScan::instance_at(const std::string& path) const {
  const auto node = look_at(path);
  return node ? node->instance : "";
}

std::optional<UsbFunction> DeviceScan::usb_function(const HostNode& node) const {
  UsbFunction out;
  std::string folder = real_path(sysfs_folder(node.number));
  for (; !file_exists(folder + "/idVendor"); folder = folder_above(folder)) {
    if (folder.empty()) return std::nullopt;
    if (!out.interface) out.interface = parse_hexadecimal(sysfs_value(folder + "/bInterfaceNumber"));
  }
  out.id = printable_token(sysfs_value(folder + "/idVendor") + ":" + sysfs_value(folder + "/idProduct"));
  out.serial = printable_token(sysfs_value(folder + "/serial"));
  out.port = folder.substr(folder.rfind('/') + 1);
  out.description = usb_description(folder);
  out.is_hub = sysfs_value(folder + "/bDeviceClass") == kUsbHubClass;
  // These tell the nodes of one interface apart: of a camera, of a serial adapter, and of a disk.
  for (const char* name : {"index", "device/port_number", "partition"})
    if (!out.index) out.index = parse_int(attribute(node, name));
  return out;
}

std::vector<HostNode> DeviceScan::find(const std::string& pattern) const {
  // From the top, because udev creates and removes folders such as /dev/serial/by-id with their devices.
  for (auto end = pattern.find('/'); end != std::string::npos; end = pattern.find('/', end + 1))
    for (const auto& folder : paths_matching(root_ + pattern.substr(0, end + 1))) watch_(folder);
  std::vector<HostNode> out;
  for (const auto& path : paths_matching(root_ + pattern)) {
    watch_(folder_above(real_path(path)));
    auto node = look_at(path.substr(root_.size()));
    if (!node) continue;
    node->usb = usb_function(*node);
    node->id = identity_of_node(*node) + (node->usb ? "@" + node->usb->port : "");
    // A device that was unplugged in the meantime has left incomplete attributes.
    if (instance_at(node->path) == node->instance) out.push_back(std::move(*node));
  }
  return out;
}

std::vector<OfferedNode> DeviceScan::match(const std::vector<DeviceRule>& rules) const {
  std::vector<OfferedNode> out;
  std::set<std::string> numbers;
  std::map<std::string, int> namesakes;  // by resource and ID
  for (const DeviceRule& rule : rules) {
    for (HostNode& node : find(rule.pattern)) {
      if (!matches_usb(rule, node.usb) || !numbers.insert(node.number).second) continue;
      // The nodes of a sound card have no index.
      if (const int count = ++namesakes[rule.name + " " + node.id]; count > 1)
        node.id.insert(std::min(node.id.find('@'), node.id.size()), fmt::format("-{}", count));
      out.push_back({std::move(node), rule});
    }
  }
  return out;
}

}  // namespace mk::kubelet

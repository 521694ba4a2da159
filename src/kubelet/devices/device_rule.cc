#include "devices/device_rule.h"

#include <fmt/core.h>
#include <re2/re2.h>

#include <algorithm>
#include <array>
#include <set>

#include "mk/api/validation.h"
#include "mk/base/strings.h"
#include "mk/kubelet/devices.h"

namespace mk::kubelet {
namespace {

constexpr std::int64_t kSharedMax = 1000, kIndexMax = 255;
constexpr std::string_view kPathOfHost = "host";
// Every container has these names in /dev.
constexpr auto kStandardDevices = std::to_array<std::string_view>(
    {"console", "core", "fd", "full", "mqueue", "null", "ptmx", "pts", "random", "shm", "stderr", "stdin",
     "stdout", "termination-log", "tty", "urandom", "zero"});

Error bad_rule(std::string message) {
  return {Reason::kInvalid, std::move(message)};
}

bool is_clean_path(std::string_view path) {
  const auto is_odd = [](std::string_view part) { return part.empty() || part == "." || part == ".."; };
  return path.starts_with('/') && std::ranges::none_of(split(path.substr(1), '/'), is_odd);
}

Result<std::int64_t> number_between(std::string_view key, std::string_view value, std::int64_t least,
                                    std::int64_t most) {
  const auto number = parse_int(value);
  if (number && *number >= least && *number <= most) return *number;
  return bad_rule(fmt::format("{} must be a number from {} to {}", key, least, most));
}

Result<void> set_rule_key(DeviceRule& rule, std::string_view key, std::string_view value) {
  if (key == "name") {
    rule.name = value;
  } else if (key == "path") {
    rule.pattern = value;
  } else if (key == "usb") {
    rule.usb = to_lower(value);
  } else if (key == "serial") {
    rule.serial = printable_token(value);
  } else if (key == "port") {
    rule.port = value;
  } else if (key == "container-path") {
    rule.container_path = value;
  } else if (key == "interface") {
    MK_ASSIGN(rule.interface, number_between(key, value, 0, kIndexMax));
  } else if (key == "index") {
    MK_ASSIGN(rule.index, number_between(key, value, 0, kIndexMax));
  } else if (key == "shared") {
    MK_ASSIGN(rule.shared, number_between(key, value, 1, kSharedMax));
  } else {
    return bad_rule(
        fmt::format("\"{}\" is none of the keys name, path, usb, serial, port, interface, index, shared and "
                    "container-path",
                    key));
  }
  return ok();
}

Result<void> check_selectors(const DeviceRule& rule) {
  if (rule.pattern.empty() && rule.usb.empty()) return bad_rule("it needs path or usb");
  if (!rule.pattern.empty() && !is_clean_path(rule.pattern))
    return bad_rule("path must be absolute, like /dev/ttyUSB*");
  if (rule.usb.empty() && (!rule.serial.empty() || !rule.port.empty() || rule.interface || rule.index))
    return bad_rule("serial, port, interface and index need usb");
  if (!rule.usb.empty() && !RE2::FullMatch(rule.usb, "[0-9a-f]{4}:[0-9a-f]{4}"))
    return bad_rule("usb must be a vendor and a product, like 0403:6001");
  if (!rule.port.empty() && !RE2::FullMatch(rule.port, R"(\d+-\d+(\.\d+)*)"))
    return bad_rule("port must be a bus and its ports, like 1-1.2");
  return ok();
}

Result<void> check_container_path(std::string_view path) {
  if (!is_clean_path(path) || !path.starts_with("/dev/"))
    return bad_rule("container-path must be a path below /dev, or \"host\"");
  if (std::ranges::count(kStandardDevices, split(path, '/')[2]) == 0) return ok();
  return bad_rule(fmt::format("{} belongs to every container; choose another container-path", path));
}

Result<DeviceRule> parse_rule(std::string_view entry) {
  DeviceRule rule;
  std::set<std::string_view> keys;
  for (const auto part : split(entry, ',')) {
    const auto mark = part.find('=');
    const auto key = trim(part.substr(0, mark));
    const auto value = mark == std::string_view::npos ? std::string_view() : trim(part.substr(mark + 1));
    if (value.empty()) return bad_rule(fmt::format("\"{}\" does not have the form key=value", part));
    if (!keys.insert(key).second) return bad_rule(fmt::format("it has {} twice", key));
    MK_TRY(set_rule_key(rule, key, value));
  }
  if (!api::check_dns1123_label(rule.name).empty())
    return bad_rule("it needs a name of at most 63 lower-case letters, digits and dashes");
  MK_TRY(check_selectors(rule));
  if (rule.pattern.empty()) rule.pattern = kDefaultUsbPattern;
  if (rule.container_path.empty()) rule.container_path = "/dev/" + rule.name;
  if (rule.container_path == kPathOfHost)
    rule.container_path.clear();
  else
    MK_TRY(check_container_path(rule.container_path));
  return rule;
}

}  // namespace

Result<std::vector<DeviceRule>> parse_device_rules(const std::vector<std::string>& settings) {
  std::vector<DeviceRule> out;
  const std::string entries = replace_all(join(settings, ";"), "\n", ";");
  for (const auto entry : split(entries, ';')) {
    if (trim(entry).empty()) continue;
    auto rule = parse_rule(trim(entry));
    if (!rule.ok()) return std::move(rule).error().wrap(fmt::format("--device \"{}\"", trim(entry)));
    out.push_back(std::move(*rule));
  }
  return out;
}

Result<void> check_device_settings(const std::vector<std::string>& settings) {
  MK_TRY(parse_device_rules(settings));
  return ok();
}

std::string printable_token(std::string_view text) {
  const auto is_unfit = [](char c) {
    const bool is_alphanumeric = (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z');
    return !is_alphanumeric && std::string_view("._:+/-").find(c) == std::string_view::npos;
  };
  std::string out(text);
  std::ranges::replace_if(out, is_unfit, '_');
  return out;
}

}  // namespace mk::kubelet

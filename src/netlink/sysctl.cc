#include "mk/netlink/sysctl.h"

#include <fcntl.h>
#include <fmt/core.h>

#include <cstring>
#include <mutex>

#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/base/unique_fd.h"

namespace mk::netlink {
namespace {

// The settings are global, and so is their record.
struct SysctlRecord {
  std::mutex mutex;
  std::string path;
};

SysctlRecord& sysctl_record() {
  static SysctlRecord record;
  return record;
}

}  // namespace

std::optional<std::string> read_sysctl(const std::string& name) {
  const auto text = read_file("/proc/sys/" + name);
  return text.ok() ? std::optional(std::string(trim(*text))) : std::nullopt;
}

Result<void> write_sysctl(const std::string& name, const std::string& value) {
  const std::string path = "/proc/sys/" + name;
  const UniqueFd file(sys::open(path, O_WRONLY | O_CLOEXEC));
  if (file && ::write(file.get(), value.data(), value.size()) >= 0) return ok();
  return Error(Reason::kInternalError, fmt::format("set {} to {}: {}", path, value, std::strerror(errno)));
}

Result<void> change_host_sysctl(const std::string& name, const std::string& value) {
  const auto original = read_sysctl(name);
  if (original == value) return ok();
  MK_TRY(write_sysctl(name, value));
  if (original) record_sysctl_change(name, {*original, value});
  return ok();
}

const char* forwarding_sysctl(IpFamily family) {
  return family == IpFamily::kV4 ? "net/ipv4/ip_forward" : "net/ipv6/conf/all/forwarding";
}

bool others_forward(IpFamily family) {
  const std::string value = read_sysctl(forwarding_sysctl(family)).value_or("0");
  return value != "0" && value != kOwnForwarding;
}

void record_sysctl_changes_in(const std::string& path) {
  const std::lock_guard lock(sysctl_record().mutex);
  sysctl_record().path = path;
}

void record_sysctl_change(const std::string& name, const SysctlChange& change) {
  const std::lock_guard lock(sysctl_record().mutex);
  const std::string& path = sysctl_record().path;
  if (path.empty()) return;
  SysctlChanges all = recorded_sysctl_changes(path);
  all.try_emplace(name, change).first->second.written = change.written;
  std::string text;
  for (const auto& [setting, each] : all)
    text += fmt::format("{}\t{}\t{}\n", setting, each.original, each.written);
  if (const auto saved = write_file(path, text, 0600); !saved.ok())
    Log("netlink").warn("mk cleanup will not restore a sysctl", "name", name, "error",
                        saved.error().message());
}

SysctlChanges recorded_sysctl_changes(const std::string& path) {
  SysctlChanges out;
  const std::string text = read_file(path).value_or("");
  for (const auto line : split(text, '\n'))
    if (const auto fields = split(line, '\t'); fields.size() == 3)
      out[std::string(fields[0])] = {std::string(fields[1]), std::string(fields[2])};
  return out;
}

}  // namespace mk::netlink

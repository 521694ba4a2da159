#include "private_mounts.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/mount.h>

#include <cerrno>
#include <cstring>
#include <filesystem>

#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/real_path.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/base/unique_fd.h"
#include "network_helper.h"

namespace mk::rootless {
namespace {

constexpr const char *kResolvConf = "/etc/resolv.conf", *kOwnResolvConf = "/run/mk/resolv.conf";
constexpr const char* kOwnBootId = "/run/mk/boot_id";

Result<void> mount_at(const std::string& source, const std::string& target, const char* type,
                      unsigned long flags, const char* options = nullptr) {
  if (sys::mount(source, target, type, flags, options) == 0) return ok();
  return Error(Reason::kInternalError,
               fmt::format("cannot mount {} in the user namespace: {}", target, std::strerror(errno)));
}

// The user's runtime directory and removable disks stay visible.
Result<void> mount_private_run() {
  const UniqueFd of_host(sys::open("/run", O_PATH | O_DIRECTORY | O_CLOEXEC));
  MK_TRY(mount_at("run", "/run", "tmpfs", MS_NOSUID | MS_NODEV, "mode=755"));
  for (const char* name : {"user", "media"}) {
    const std::string source = fmt::format("/proc/self/fd/{}/{}", of_host.get(), name),
                      target = std::string("/run/") + name;
    if (!file_exists(source)) continue;
    MK_TRY(make_dirs(target));
    MK_TRY(mount_at(source, target, nullptr, MS_BIND | MS_REC));
  }
  return make_dirs("/run/mk");
}

// The file is often a link into /run, where its target is missing now.
Result<void> cover_resolv_conf() {
  std::filesystem::path target = kResolvConf;
  std::error_code failed;
  for (int links = 0; links < 8 && std::filesystem::is_symlink(c_string(target), failed); ++links)
    target =
        real_path((target.parent_path() / std::filesystem::read_symlink(c_string(target), failed)).string());
  if (!file_exists(target.string())) {
    MK_TRY(make_dirs(target.parent_path().string()));
    MK_TRY(write_file(target.string(), ""));
  }
  return mount_at(kOwnResolvConf, target.string(), nullptr, MS_BIND);
}

}  // namespace

std::string rootless_resolv_conf(std::string_view of_host) {
  std::string out = fmt::format("nameserver {}\n", kRootlessNameServer);
  for (const auto line : split(of_host, '\n'))
    if (const auto text = trim(line);
        text.starts_with("search") || text.starts_with("domain") || text.starts_with("options"))
      out.append(text).push_back('\n');
  return out;
}

Result<void> mount_private_files() {
  const std::string resolv_conf = rootless_resolv_conf(read_file(kResolvConf).value_or(""));
  constexpr unsigned long kRestricted = MS_NOSUID | MS_NODEV | MS_NOEXEC;
  MK_TRY(mount_at("proc", "/proc", "proc", kRestricted));
  MK_TRY(mount_at("sysfs", "/sys", "sysfs", kRestricted));
  MK_TRY(mount_at("cgroup2", "/sys/fs/cgroup", "cgroup2", kRestricted));
  MK_TRY(mount_private_run());
  MK_ASSIGN(const std::string boot_id, read_file("/proc/sys/kernel/random/uuid"));
  MK_TRY(write_file(kOwnBootId, boot_id, 0444));
  MK_TRY(mount_at(kOwnBootId, "/proc/sys/kernel/random/boot_id", nullptr, MS_BIND));
  MK_TRY(write_file(kOwnResolvConf, resolv_conf));
  if (const auto covered = cover_resolv_conf(); !covered.ok())
    Log("node").warn("names outside the cluster may not resolve", "error", covered.error().message());
  return ok();
}

rt::Task<> keep_resolv_conf(rt::Clock& clock) {
  for (;;) {
    co_await clock.sleep_for(std::chrono::seconds(2));
    std::error_code failed;
    // After a failure the host's own name servers remain, and the next attempt follows.
    if (!std::filesystem::equivalent(kResolvConf, kOwnResolvConf, failed)) (void)cover_resolv_conf();
  }
}

}  // namespace mk::rootless

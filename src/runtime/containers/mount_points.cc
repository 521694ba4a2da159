#include "mk/runtime/mount_points.h"

#include <fcntl.h>
#include <fmt/core.h>

#include <algorithm>
#include <climits>
#include <filesystem>

#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/host/fs.h"
#include "mk/host/open_below.h"
#include "mk/host/propagation.h"
#include "names/runtime.h"

namespace mk::runtime {
namespace {

constexpr int kMountPathLinksMax = 255;  // as in runc

// runc allows these too; lxcfs and similar programs replace them.
constexpr std::string_view kReplaceableInProc[] = {
    "/proc/cpuinfo",  "/proc/diskstats", "/proc/loadavg", "/proc/meminfo", "/proc/net/dev",
    "/proc/slabinfo", "/proc/stat",      "/proc/swaps",   "/proc/uptime",  "/proc/sys/crypto/fips_enabled"};

// Returns "" unless `name` in `directory` is a link.
std::string link_in_rootfs(int rootfs, const std::string& directory, const std::string& name) {
  const UniqueFd parent = open_below(rootfs, directory + "/.", O_PATH | O_DIRECTORY, WayOut::kTurnsBack);
  std::string target(PATH_MAX, '\0');
  const ssize_t size = parent ? sys::readlinkat(parent.get(), name, target.data(), target.size()) : -1;
  target.resize(size < 0 ? 0 : static_cast<std::size_t>(size));
  return target;
}

// Returns where `path` leads in the container. Components that do not exist yet are kept as they are.
Result<std::string> resolve_in_rootfs(int rootfs, const std::string& path) {
  std::string resolved;
  std::vector<std::string> pending;  // the next component is the last
  const auto prepend = [&pending](std::string_view more) {
    const auto names = split(more, '/');
    for (auto name = names.rbegin(); name != names.rend(); ++name) pending.emplace_back(*name);
  };
  prepend(path);
  for (int links = 0; !pending.empty();) {
    const std::string name = std::move(pending.back());
    pending.pop_back();
    if (name == ".." && !resolved.empty()) resolved.erase(resolved.rfind('/'));
    if (name.empty() || name == "." || name == "..") continue;
    // procfs will cover whatever the image has in /proc.
    const bool covered = resolved == "/proc" || resolved.starts_with("/proc/");
    const std::string target = covered ? "" : link_in_rootfs(rootfs, resolved, name);
    if (target.empty()) {
      resolved += "/" + name;
      continue;
    }
    if (++links > kMountPathLinksMax)
      return Error(Reason::kInvalid, fmt::format("mount path \"{}\" has too many symbolic links", path));
    if (target.starts_with('/')) resolved.clear();
    prepend(target);
  }
  return resolved;
}

}  // namespace

Result<void> check_mount_point(std::string_view mount_path, std::string_view source) {
  if (has_nul(mount_path)) return Error(Reason::kInvalid, "a mount path must not contain a NUL byte");
  std::string path = std::filesystem::path("/./" + std::string(mount_path)).lexically_normal().string();
  if (path.ends_with('/')) path.pop_back();
  const bool inside = path.starts_with("/proc/") || (path == "/proc" && source != "/proc");
  if (!inside || std::count(std::begin(kReplaceableInProc), std::end(kReplaceableInProc), path) > 0)
    return ok();
  return Error(Reason::kInvalid, fmt::format("\"{}\" cannot be mounted because it is inside /proc", path));
}

Result<void> check_mount_points(const std::string& rootfs, const std::vector<Mount>& mounts) {
  const UniqueFd root(sys::open(rootfs, O_PATH | O_DIRECTORY | O_CLOEXEC));
  if (!root) return sys_error("open", rootfs);
  // crun before 1.28 follows a link at /dev, and creates device nodes outside the container (CVE-2026-47766).
  for (const char* name : {"dev", "proc", "sys"})
    if (!link_in_rootfs(root.get(), "", name).empty())
      return Error(Reason::kInvalid,
                   fmt::format("/{} of the image is a symbolic link; it must be a directory", name));
  for (const auto& mount : mounts) {
    if (!mount.type.empty()) continue;
    MK_TRY(check_mount_point(mount.container_path, mount.host_path));
    MK_TRY(check_propagation(mount.host_path, mount.propagation));
    MK_ASSIGN(const std::string resolved, resolve_in_rootfs(root.get(), mount.container_path));
    if (auto checked = check_mount_point(resolved, mount.host_path); !checked.ok())
      return std::move(checked).error().wrap("mount path \"" + mount.container_path + "\" is a link");
  }
  return ok();
}

}  // namespace mk::runtime

#include "plugins/shown_dir.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <filesystem>

#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/real_path.h"
#include "mk/base/sys.h"
#include "mk/host/fs.h"
#include "mk/host/mounter.h"
#include "mk/kubelet/shown_dir.h"
#include "names/kubelet.h"

namespace mk::kubelet {
namespace {

constexpr Log kLog("kubelet");

// A pod that sees the host's root at /host or /proc/1/root would resolve an absolute link in its own root. So
// the target is relative, and leads through no other link.
std::string relative_target(const std::string& shown, const std::string& data_dir) {
  const std::filesystem::path parent = real_path(shown.substr(0, shown.rfind('/') + 1));
  return std::filesystem::path(real_path(data_dir)).lexically_relative(parent).string();
}

// The target is also recorded in the data directory, so the link is recognized after that directory has
// moved.
std::string target_record(const std::string& data_dir) {
  return data_dir + "/kubelet-link";
}

// Returns "" unless `path` is a link.
std::string link_target(const std::string& path) {
  std::error_code failed;
  return std::filesystem::read_symlink(c_string(path), failed).string();
}

// Earlier releases used the absolute path as the target.
bool is_own_link(const std::string& shown, const std::string& data_dir) {
  const std::string target = link_target(shown);
  return !target.empty() && (target == data_dir || target == relative_target(shown, data_dir) ||
                             target == read_file(target_record(data_dir)).value_or(""));
}

// Replaces a link in one step, because the plugins of running pods use it meanwhile.
Result<void> write_link(const std::string& shown, const std::string& data_dir) {
  const std::string target = relative_target(shown, data_dir), fresh = shown + ".new-mk";
  if (link_target(shown) != target) {
    sys::unlink(fresh);
    if (sys::symlink(target, fresh) != 0) return sys_error("create", fresh);
    if (sys::rename(fresh, shown) != 0) return sys_error("replace", shown);
  }
  if (read_file(target_record(data_dir)).value_or("") != target)
    (void)write_file(target_record(data_dir), target);
  return ok();
}

bool present(const std::string& path) {
  struct stat info;
  return sys::lstat(path, &info) == 0;
}

std::string before_mk(const std::string& shown) {
  return shown + ".before-mk";
}

// Why a directory must stay where it is; "": it need not. Volumes of pods are mounted below the directory of
// any kubelet, running or not, and one that runs listens there.
std::string in_use(const std::string& dir) {
  const auto mounts = mounted_below(dir);
  if (!mounts.ok()) return std::string(mounts.error().message());
  if (!mounts->empty()) return mounts->back() + " is mounted";
  const auto sockets = read_file("/proc/net/unix");
  if (!sockets.ok()) return std::string(sockets.error().message());
  if (sockets->find(" " + dir + "/") != std::string::npos) return "a program listens in it";
  return "";
}

Result<void> move_aside(const std::string& dir) {
  struct stat info;
  if (sys::lstat(dir, &info) == 0 && !S_ISDIR(info.st_mode))
    return Error(Reason::kConflict, "it is not a directory of its own");
  if (sys::rmdir(dir) == 0) return ok();
  const std::string why = in_use(dir);
  if (!why.empty()) return Error(Reason::kConflict, why);
  std::string aside = before_mk(dir);
  for (int i = 2; present(aside); ++i) aside = before_mk(dir) + "-" + std::to_string(i);
  if (sys::rename(dir, aside) != 0) return sys_error("rename", dir);
  kLog.warn(
      "moved the directory of an earlier kubelet aside; restart pods of CSI drivers that ran before mk did",
      "from", dir, "to", aside);
  return ok();
}

}  // namespace

std::string show_data_dir(const std::string& shown, const std::string& data_dir) {
  if (shown.empty() || shown == data_dir) return data_dir;
  (void)make_dirs(shown.substr(0, shown.rfind('/')));
  const bool is_own = is_own_link(shown, data_dir), leads_there = real_path(shown) == real_path(data_dir);
  if (leads_there && !is_own) return shown;  // the operator has linked one to the other
  Result<void> linked = is_own || !present(shown) ? ok() : move_aside(shown);
  if (linked.ok()) linked = write_link(shown, data_dir);
  if (linked.ok() || leads_there) return shown;
  kLog.warn(
      "CSI drivers and device plugins cannot reach mk: they look for the kubelet in a directory that "
      "another one uses",
      "directory", shown, "why", linked.error().message(), "mk uses", data_dir);
  return data_dir;
}

void hide_data_dir(const std::string& shown, const std::string& data_dir) {
  if (shown.empty() || !is_own_link(shown, data_dir) || sys::unlink(shown) != 0) return;
  if (present(before_mk(shown))) (void)sys::rename(before_mk(shown), shown);
}

}  // namespace mk::kubelet

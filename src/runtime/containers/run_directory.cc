#include "containers/run_directory.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cstdio>

#include "mk/base/files.h"
#include "mk/base/sys.h"
#include "mk/host/copy_tree.h"
#include "mk/host/fs.h"
#include "mk/host/mounter.h"
#include "names/runtime.h"

namespace mk::runtime {

bool RunDirectory::is_on_disk(const std::string& path) const {
  struct stat info {};
  return !memory_dir_.empty() && sys::lstat(run_dir_ + path, &info) == 0 && S_ISDIR(info.st_mode);
}

// After a crash at any step, the next call completes the work.
Result<void> RunDirectory::place(const std::string& path) const {
  const std::string link = run_dir_ + path, target = memory_dir_ + path, copied = link + ".copied";
  if (memory_dir_.empty()) return make_dirs(link, 0700);
  if (is_on_disk(path)) {
    MK_TRY(remove_tree(target));
    MK_TRY(make_dirs(target, 0700));
    MK_TRY(copy_tree(link, target));
    MK_TRY(remove_tree(copied));
    if (sys::rename(link, copied) != 0) return sys_error("rename", link);
  }
  if (!file_exists(link)) {
    MK_TRY(make_dirs(target, 0700));
    sys::unlink(link);  // it may be a link whose target is gone
    if (sys::symlink(target, link) != 0) return sys_error("link", link);
  }
  return remove_tree(copied);
}

Result<void> RunDirectory::remove(const std::string& path) const {
  if (!memory_dir_.empty()) MK_TRY(remove_tree(memory_dir_ + path));
  return remove_tree(run_dir_ + path);
}

Result<RunDirectory::RuntimeState> RunDirectory::prepare() const {
  MK_TRY(make_dirs(run_dir_, 0700));
  // A reboot has ended everything, but on some systems /run keeps its files.
  MK_ASSIGN(const std::string boot, read_file("/proc/sys/kernel/random/boot_id"));
  if (read_file(run_dir_ + "/boot_id").value_or("") != boot) {
    // A data directory that was deleted or replaced during this boot has left its pods' mounts.
    if (!memory_dir_.empty()) MK_TRY(kernel_mounter().unmount_below(memory_dir_));
    MK_TRY(remove("/pods"));
    MK_TRY(remove("/runc"));
    MK_TRY(remove_tree(data_dir_ + "/containers"));
    MK_TRY(write_file(run_dir_ + "/boot_id", boot));
  }
  MK_TRY(make_dirs(run_dir_ + "/pods", 0700));
  MK_TRY(make_dirs(data_dir_ + "/containers", 0700));
  if (!memory_dir_.empty()) MK_TRY(make_dirs(memory_dir_.substr(0, memory_dir_.rfind('/'))));
  // The pod's own directory cannot move, because its supervisor listens there.
  for (const std::string& sandbox : names_in(run_dir_ + "/pods")) {
    const std::string pod = "/pods/" + sandbox;
    if (!is_on_disk(pod)) continue;
    MK_TRY(place(pod + "/containers"));
    // An interrupted exec has left its process file, which has the environment too.
    const std::string prefix = run_dir_ + pod + "/";
    for (const std::string& name : names_in(prefix))
      if (name.starts_with('e') && name.find(".json") != std::string::npos)
        MK_TRY(remove_tree(prefix + name));
  }
  const RuntimeState state = is_on_disk("/runc") ? RuntimeState::kMoved : RuntimeState::kUnchanged;
  MK_TRY(place("/runc"));
  return state;
}

// An earlier release may have left the files of a sandbox with this id, and removed only their link.
Result<void> RunDirectory::create_pod(const std::string& sandbox) const {
  MK_TRY(remove_pod(sandbox));
  return place("/pods/" + sandbox);
}

Result<void> RunDirectory::remove_pod(const std::string& sandbox) const {
  return remove("/pods/" + sandbox);
}

}  // namespace mk::runtime

#include "backup/scratch.h"

#include <sys/stat.h>

#include "mk/base/files.h"
#include "mk/base/ids.h"
#include "mk/base/real_path.h"
#include "mk/base/sys.h"
#include "mk/host/fs.h"
#include "mk/host/open_below.h"
#include "names/kubelet.h"

namespace mk::kubelet {

// The name is random, so that no volume's pathPattern can choose it.
Result<std::string> BackupScratch::create(Kind kind, const std::string& volume, int parent) const {
  const std::string record = records(kind) + "/" + path_component(volume),
                    base = real_path(descriptor_path(parent)) + "/.mk-backup-";
  std::string path = read_file(record).value_or("");
  if (!path.starts_with(base) || !file_exists(path)) {
    MK_TRY(remove(kind, volume));
    path = base + random_token(16);
    MK_TRY(make_dirs(records(kind), 0700));
    MK_TRY(write_file(record, path, 0600));
    if (sys::mkdir(path, 0700) != 0) return sys_error("create", path);
  }
  return path;
}

std::string BackupScratch::path_of(Kind kind, const std::string& volume) const {
  return read_file(records(kind) + "/" + path_component(volume)).value_or("");
}

// The mark goes first, so that the rest of an interrupted removal does not pass for a download.
Result<void> BackupScratch::remove(Kind kind, const std::string& volume) const {
  const std::string record = records(kind) + "/" + path_component(volume),
                    path = read_file(record).value_or("");
  if (path.find("/.mk-backup-") != std::string::npos) {
    // Nothing is written here, because the disk may be full.
    MK_TRY(remove_tree(path + kDownloadedMark));
    if (const UniqueFd opened(sys::open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)); opened)
      ::fsync(opened.get());
    MK_TRY(remove_tree(path));
  }
  return remove_tree(record);
}

Result<void> BackupScratch::remove_unrecorded(const std::string& volume, const std::string& parent) const {
  const std::string download = read_file(records(Kind::kRestore) + "/" + volume).value_or("");
  for (const std::string& name : names_in(parent))
    if (name.starts_with(".mk-backup-") && !download.ends_with("/" + name))
      MK_TRY(remove_tree(parent + "/" + name));
  return ok();
}

std::vector<std::string> BackupScratch::volumes(Kind kind) const {
  return names_in(records(kind));
}

}  // namespace mk::kubelet

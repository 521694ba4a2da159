#include "backup/scratch.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mk/base/files.h"
#include "mk/base/real_path.h"
#include "mk/base/sys.h"
#include "mk/host/fs.h"
#include "mk/host/open_below.h"
#include "names/kubelet.h"

namespace mk::kubelet {

UniqueFd BackupScratch::staging_parent(UniqueFd beside) const {
  if (beside && (sys::access(descriptor_path(beside.get()), W_OK) == 0 || errno != EROFS)) return beside;
  return UniqueFd(sys::open(root(), O_PATH | O_CLOEXEC));
}

Result<volumes::Scratch> BackupScratch::create(Kind kind, const std::string& volume, int parent) const {
  const std::string base = real_path(descriptor_path(parent));
  const auto known = volumes::Scratch::recognize(path_of(kind, volume));
  if (known && known->path().substr(0, known->path().rfind('/')) == base && file_exists(known->path()))
    return *known;
  MK_TRY(remove(kind, volume));
  auto out = volumes::Scratch::beside_volume(base);
  MK_TRY(make_dirs(root() + records(kind), 0700));
  MK_TRY(write_file(root() + records(kind) + "/" + path_component(volume), out.path(), 0600));
  if (sys::mkdir(out.path(), 0700) != 0) return sys_error("create", out.path());
  return out;
}

std::string BackupScratch::path_of(Kind kind, const std::string& volume) const {
  return read_file(root() + records(kind) + "/" + path_component(volume)).value_or("");
}

// The mark goes first, so that the rest of an interrupted removal does not pass for a download.
Result<void> BackupScratch::remove(Kind kind, const std::string& volume) const {
  if (const auto place = volumes::Scratch::recognize(path_of(kind, volume))) {
    // Nothing is written here, because the disk may be full.
    MK_TRY(place->remove(kDownloadedMark));
    (void)sync_directory(place->path());
    MK_TRY(place->remove());
  }
  return root_.remove(records(kind) + "/" + path_component(volume));
}

Result<void> BackupScratch::remove_unrecorded(const std::string& volume, const std::string& parent) const {
  const std::string download = path_of(Kind::kRestore, volume);
  for (const std::string& name : names_in(parent))
    if (const auto place = volumes::Scratch::recognize(parent + "/" + name);
        place && !download.ends_with("/" + name))
      MK_TRY(place->remove());
  return ok();
}

std::vector<std::string> BackupScratch::volumes(Kind kind) const {
  return names_in(root() + records(kind));
}

}  // namespace mk::kubelet

#include "volumes/recorded_place.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/stat.h>

#include "mk/api/record.h"
#include "mk/base/files.h"
#include "mk/base/sys.h"
#include "mk/base/unique_fd.h"

namespace mk::kubelet {
namespace {

// A file system without birth times reports 0.
std::string inode_with_time(const std::string& path, statx_timestamp statx::*time) {
  struct statx info {};
  const UniqueFd file(sys::open(path, O_PATH | O_CLOEXEC));
  if (!file || ::statx(file.get(), "", AT_EMPTY_PATH, STATX_INO | STATX_BTIME | STATX_MTIME, &info) != 0)
    return "";
  return fmt::format("{} {}.{}", info.stx_ino, (info.*time).tv_sec, (info.*time).tv_nsec);
}

}  // namespace

bool RecordedPlace::is_given_up() const {
  const std::string mark = mark_at(mount_point);
  return !mark.empty() && mark != used_mark;
}

RecordedPlace read_place(const std::string& agent_directory, const std::string& volume) {
  return api::record::parse<RecordedPlace>(read_file(agent_directory + kPlaceRecords + volume).value_or(""),
                                           own_data())
      .value_or(RecordedPlace());
}

std::string identity_of(const std::string& directory) {
  return inode_with_time(directory, &statx::stx_btime);
}

std::string mark_at(const std::string& mount_point) {
  return inode_with_time(mount_point + kNoDiskMark, &statx::stx_mtime);
}

}  // namespace mk::kubelet

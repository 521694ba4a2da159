#include "pods/log_tails.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <string_view>
#include <vector>

#include "mk/base/files.h"
#include "mk/base/sys.h"
#include "mk/base/unique_fd.h"
#include "mk/host/fs.h"

namespace mk::kubelet {
namespace {

constexpr std::int64_t kTailBytes = 64 << 10;

struct LogFile {
  std::string path;
  std::int64_t size, kept;
};

// A run writes to CONTAINER/N.log, and rotation appends a time to that name.
std::vector<LogFile> files_to_cut(const std::string& logs) {
  std::vector<LogFile> out;
  for (const std::string& container : names_in(logs)) {
    const std::string directory = logs + "/" += container;
    for (const std::string& name : names_in(directory)) {
      const std::string path = directory + "/" += name;
      const std::int64_t kept = name.ends_with(".log") ? kTailBytes : 0;
      struct stat info {};
      if (name.find(".log") != std::string::npos && sys::lstat(path, &info) == 0 && S_ISREG(info.st_mode) &&
          info.st_size > kept)
        out.push_back({path, info.st_size, kept});
    }
  }
  return out;
}

void cut_file(const LogFile& log) {
  const UniqueFd file(sys::open(log.path, O_RDWR | O_NOFOLLOW | O_CLOEXEC));
  std::string tail(static_cast<std::size_t>(log.kept), '\0');
  if (!file || ::pread(file.get(), tail.data(), tail.size(), log.size - log.kept) != log.kept) return;
  const std::string_view lines = std::string_view(tail).substr(tail.find('\n') + 1);
  if (::ftruncate(file.get(), 0) == 0) (void)write_fully(file.get(), lines);
}

}  // namespace

std::int64_t bytes_beyond_tails(const std::string& logs) {
  std::int64_t out = 0;
  for (const LogFile& each : files_to_cut(logs)) out += each.size - each.kept;
  return out;
}

void cut_to_tails(const std::string& logs) {
  std::vector<LogFile> files = files_to_cut(logs);
  std::ranges::sort(files, {}, &LogFile::kept);
  for (const LogFile& each : files) {
    if (each.kept == 0)
      sys::unlink(each.path);
    else
      cut_file(each);
  }
}

}  // namespace mk::kubelet

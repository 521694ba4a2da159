#include "mk/host/folder_watch.h"

#include <fmt/format.h>
#include <sys/inotify.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/sys.h"

namespace mk::host {

namespace {

constexpr Log kLog("kubelet");
constexpr auto kLookAgain = std::chrono::seconds(5);
constexpr std::uint32_t kEvents =
    IN_CLOSE_WRITE | IN_MOVED_TO | IN_MOVED_FROM | IN_DELETE | IN_CREATE | IN_ATTRIB;
constexpr std::uint32_t kGone = IN_DELETE_SELF | IN_MOVE_SELF | IN_IGNORED | IN_UNMOUNT;
constexpr std::size_t kBuffer = 16 << 10;

struct Changes {
  std::vector<std::string> removed;
  bool folder_gone = false;
};

Changes parse_events(const std::string& events) {
  Changes out;
  for (std::size_t at = 0; at + sizeof(inotify_event) <= events.size();) {
    inotify_event event;
    std::memcpy(&event, events.data() + at, sizeof(event));
    at += sizeof(event);
    out.folder_gone |= (event.mask & kGone) != 0;
    if ((event.mask & (IN_DELETE | IN_MOVED_FROM)) != 0 && event.len > 0)
      out.removed.emplace_back(events.data() + at);
    at += event.len;
  }
  return out;
}

}  // namespace

FolderWatch::FolderWatch(rt::Executor executor, rt::Clock& clock, std::string folder)
    : executor_(std::move(executor)), clock_(clock), folder_(std::move(folder)) {}

bool FolderWatch::begin() {
  const bool looked_at = seen_.has_value();
  const int fd = ::inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
  if (fd >= 0 && sys::inotify_add_watch(fd, folder_, kEvents | IN_DELETE_SELF | IN_MOVE_SELF) >= 0) {
    notify_.emplace(executor_, fd);
    seen_.reset();
    return true;
  }
  const int why = errno;
  if (fd >= 0) ::close(fd);
  if (why == ENOENT || why == ENOTDIR) return false;
  if (!looked_at)
    kLog.warn(
        "changes of a folder are seen late, as inotify refuses to watch it; raise fs.inotify."
        "max_user_instances and fs.inotify.max_user_watches",
        "folder", folder_, "error", std::strerror(why));
  seen_ = look();
  return true;
}

FolderWatch::Marks FolderWatch::look() const {
  Marks out;
  struct stat info;
  for (const auto& name : names_in(folder_))
    if (sys::lstat(folder_ + "/" + name, &info) == 0)
      out[name] =
          fmt::format("{} {} {}.{:09}", info.st_ino, info.st_size, info.st_ctim.tv_sec, info.st_ctim.tv_nsec);
  return out;
}

// Until a look finds something else than the last one.
rt::Task<std::vector<std::string>> FolderWatch::look_again() {
  std::vector<std::string> removed;
  while (true) {
    co_await clock_.sleep_for(kLookAgain);
    const Marks before = *seen_, now = look();
    if (now == before) continue;
    const auto inode = [](const std::string& mark) { return mark.substr(0, mark.find(' ')); };
    for (const auto& [name, mark] : before) {
      const auto found = now.find(name);
      if (found == now.end() || inode(found->second) != inode(mark)) removed.push_back(name);
    }
    seen_ = now;
    if (!file_exists(folder_)) seen_.reset();
    co_return removed;
  }
}

rt::Task<std::vector<std::string>> FolderWatch::changed() {
  if (!notify_ && !seen_) {
    while (!begin()) co_await clock_.sleep_for(kLookAgain);
    co_return std::vector<std::string>();
  }
  if (!notify_) co_return co_await look_again();
  auto events = co_await notify_->read_some(kBuffer);
  Changes changes = parse_events(events.value_or(""));
  if (!events.ok() || changes.folder_gone) notify_.reset();
  co_return std::move(changes.removed);
}

}  // namespace mk::host

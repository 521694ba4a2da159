#include "audit/log_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <vector>

#include "mk/base/files.h"
#include "mk/base/sys.h"

namespace mk::apiserver {
namespace {

constexpr std::string_view kStandardOutput = "-";
constexpr std::size_t kStampSize = 23;

// "2026-01-02T03-04-05.123", in UTC: names sort by time.
std::string stamp_of(rt::WallTime time) {
  std::string out = rt::format_micro_time(time).substr(0, kStampSize);
  std::replace(out.begin(), out.end(), ':', '-');
  return out;
}

Error failed(const std::string& what, const std::string& path) {
  return Error(Reason::kInternalError, what + " " + path + ": " + std::strerror(errno));
}

// As many lines as fit; the first one in any case when `size_max` is more than nothing was written into yet.
std::size_t whole_lines(std::string_view lines, std::uint64_t room) {
  if (lines.size() <= room) return lines.size();
  if (room == 0) return 0;
  const auto end = lines.rfind('\n', room - 1);
  return end == std::string_view::npos ? 0 : end + 1;
}

}  // namespace

AuditLogFile::AuditLogFile(const AuditOptions& options)
    : options_(options), size_max_(static_cast<std::uint64_t>(options.log_maxsize) << 20) {
  const std::filesystem::path path(options_.log_path);
  extension_ = path.extension();
  stem_ = options_.log_path.substr(0, options_.log_path.size() - extension_.size());
}

AuditLogFile::~AuditLogFile() {
  if (fd_ > STDERR_FILENO) ::close(fd_);
}

Result<void> AuditLogFile::open() {
  if (options_.log_path == kStandardOutput) {
    fd_ = STDOUT_FILENO;
    return ok();
  }
  const auto folder = std::filesystem::path(options_.log_path).parent_path().string();
  if (!folder.empty()) MK_TRY(make_dirs(folder, 0700));
  fd_ = sys::open(options_.log_path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  struct stat info {};
  if (fd_ < 0 || ::fstat(fd_, &info) != 0) return failed("cannot open the audit log", options_.log_path);
  size_ = static_cast<std::uint64_t>(info.st_size);
  return ok();
}

Result<void> AuditLogFile::append(std::string_view lines, rt::WallTime now) {
  const bool endless = fd_ == STDOUT_FILENO || size_max_ == 0;
  while (!lines.empty()) {
    std::size_t part = endless ? lines.size() : whole_lines(lines, size_max_ - std::min(size_, size_max_));
    if (part == 0 && size_ > 0) {
      MK_TRY(rotate(now));
      continue;
    }
    if (part == 0) part = lines.find('\n') + 1;  // larger than a file may be: it gets one of its own
    MK_TRY(write(lines.substr(0, part)));
    lines.remove_prefix(part);
  }
  return ok();
}

Result<void> AuditLogFile::write(std::string_view text) {
  if (fd_ < 0) MK_TRY(open());
  while (!text.empty()) {
    const auto written = ::write(fd_, text.data(), text.size());
    if (written < 0 && errno == EINTR) continue;
    if (written < 0) return failed("cannot write the audit log", options_.log_path);
    size_ += static_cast<std::uint64_t>(written);
    text.remove_prefix(static_cast<std::size_t>(written));
  }
  return ok();
}

Result<void> AuditLogFile::rotate(rt::WallTime now) {
  constexpr std::chrono::milliseconds kStep(1);
  last_ = std::max(now, last_ + kStep);
  while (file_exists(backup(stamp_of(last_)))) last_ += kStep;
  if (sys::rename(options_.log_path, backup(stamp_of(last_))) != 0 && errno != ENOENT)
    return failed("cannot rename", options_.log_path);
  if (fd_ >= 0) ::close(fd_);
  fd_ = -1;
  size_ = 0;
  MK_TRY(open());
  remove_old(now);
  return ok();
}

void AuditLogFile::remove_old(rt::WallTime now) const {
  const std::filesystem::path begin(stem_ + "-");
  std::vector<std::string> stamps;
  std::error_code error;
  const auto folder = begin.has_parent_path() ? begin.parent_path() : std::filesystem::path(".");
  for (const auto& entry : std::filesystem::directory_iterator(c_string(folder), error)) {
    const std::string name = entry.path().filename(), prefix = begin.filename();
    if (name.size() == prefix.size() + kStampSize + extension_.size() && name.starts_with(prefix) &&
        name.ends_with(extension_))
      stamps.push_back(name.substr(prefix.size(), kStampSize));
  }
  std::sort(stamps.rbegin(), stamps.rend());  // the newest first
  const std::string oldest = stamp_of(now - std::chrono::hours(24) * options_.log_maxage);
  for (std::size_t i = 0; i < stamps.size(); ++i) {
    const bool many = options_.log_maxbackup > 0 && i >= static_cast<std::size_t>(options_.log_maxbackup);
    const bool old = options_.log_maxage > 0 && stamps[i] < oldest;
    if (many || old) std::filesystem::remove(c_string(backup(stamps[i])), error);
  }
}

}  // namespace mk::apiserver

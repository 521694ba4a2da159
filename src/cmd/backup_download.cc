#include "backup_download.h"

#include <archive.h>
#include <archive_entry.h>
#include <fcntl.h>
#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <functional>

#include "mk/base/ids.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"

namespace mk::cmd {
namespace {

using host::RelativePath;
using ReadBytes = std::function<Result<std::string_view>()>;

constexpr char kStagedName[] = "incomplete";

Error write_error(const std::string& what) {
  return Error(Reason::kInternalError, fmt::format("cannot write {}: {}", what, std::strerror(errno)));
}

Result<void> check_count(std::int64_t received, std::int64_t listed, const char* unit) {
  if (received == listed) return ok();
  return Error(Reason::kInvalid,
               fmt::format("{} {} have arrived, but the backup lists {}", received, unit, listed));
}

// Returns the size of the new file.
Result<std::int64_t> write_new_file(int directory, const std::string& name, bool is_executable,
                                    std::int64_t time, const ReadBytes& read) {
  const UniqueFd file(
      sys::openat(directory, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, is_executable ? 0700 : 0600));
  if (!file) return write_error(name);
  std::int64_t size = 0;
  for (;;) {
    MK_ASSIGN(std::string_view bytes, read());
    if (bytes.empty()) break;
    for (size += std::ssize(bytes); !bytes.empty();) {
      const ssize_t count = ::write(file.get(), bytes.data(), bytes.size());
      if (count < 0) return write_error(name);
      bytes.remove_prefix(static_cast<std::size_t>(count));
    }
  }
  const std::array<timespec, 2> times{{{0, UTIME_OMIT}, {static_cast<time_t>(time), 0}}};
  ::futimens(file.get(), times.data());  // Some file systems have no times.
  return size;
}

// Unpacks restic's tar archive below an open directory, and compares it with the listing.
class TreeDownload {
 public:
  TreeDownload(BackupStream& stream, const backup::Contents& listed, const RelativePath& source, int root)
      : stream_(stream),
        listed_(listed),
        prefix_(std::string(backup::kVolumeRoot) + "/" +
                (source.components().empty() ? "" : source.text() + "/")),
        root_(root) {}

  Result<std::int64_t> run() {
    archive_read_support_format_tar(tar_.get());
    if (archive_read_open(tar_.get(), this, nullptr, read_stream, nullptr) != ARCHIVE_OK)
      return archive_error();
    for (;;) {
      archive_entry* entry = nullptr;
      const int code = archive_read_next_header(tar_.get(), &entry);
      if (code == ARCHIVE_EOF) break;
      // A name that the locale cannot express causes a warning, and keeps its bytes.
      if (code != ARCHIVE_OK && code != ARCHIVE_WARN) return archive_error();
      MK_TRY(unpack(entry));
    }
    // The server's verdict follows the end of the archive.
    for (std::string_view rest = " "; !rest.empty();) {
      MK_ASSIGN(rest, stream_.read());
    }
    MK_TRY(check_count(received_.files, listed_.files, "files"));
    MK_TRY(check_count(received_.directories, listed_.directories, "directories"));
    MK_TRY(check_count(received_.bytes, listed_.bytes, "bytes"));
    return links_left_out_;
  }

 private:
  static la_ssize_t read_stream(archive*, void* self, const void** buffer) {
    auto& download = *static_cast<TreeDownload*>(self);
    download.last_read_ = download.stream_.read();
    if (!download.last_read_.ok()) return ARCHIVE_FATAL;
    *buffer = download.last_read_->data();
    return std::ssize(*download.last_read_);
  }

  Error archive_error() const {
    if (!last_read_.ok()) return last_read_.error();
    const char* text = archive_error_string(tar_.get());
    return Error(Reason::kInvalid, text == nullptr ? "the archive is malformed" : text);
  }

  Result<std::string_view> read_member() {
    const la_ssize_t count = archive_read_data(tar_.get(), buffer_.data(), buffer_.size());
    if (count < 0) return archive_error();
    return std::string_view(buffer_.data(), static_cast<std::size_t>(count));
  }

  Result<void> unpack(archive_entry* entry) {
    const char* member = archive_entry_pathname(entry);
    const std::string name = member == nullptr ? "" : member;
    const auto path = RelativePath::parse(name.starts_with(prefix_) ? name.substr(prefix_.size()) : "..");
    if (!path.ok() || path->components().empty())
      return Error(Reason::kInvalid, "the backup has a name that is not inside the directory: " + name);
    const UniqueFd parent = path->parent().open_directory(root_, RelativePath::Links::kRefused);
    if (!parent) return write_error(path->text());
    const auto type = archive_entry_filetype(entry);
    if (type == AE_IFDIR) {
      ++received_.directories;
      return sys::mkdirat(parent.get(), path->name(), 0700) == 0 ? ok() : write_error(path->text());
    }
    if (type == AE_IFLNK) return link(archive_entry_symlink(entry), parent.get(), *path);
    if (type != AE_IFREG || std::ranges::count(listed_.special_names, path->text()) > 0) return ok();
    MK_ASSIGN(const std::int64_t size,
              write_new_file(parent.get(), path->name(), (archive_entry_perm(entry) & 0100) != 0,
                             archive_entry_mtime(entry), [this] { return read_member(); }));
    ++received_.files;
    received_.bytes += size;
    return ok();
  }

  // Links that only lead downwards cannot be combined into one that leaves the directory.
  Result<void> link(const char* to, int parent, const RelativePath& path) {
    const std::string target = to == nullptr ? "" : to;
    if (!target.empty() && RelativePath::parse(target).ok())
      return sys::symlinkat(target, parent, path.name()) == 0 ? ok() : write_error(path.text());
    ++links_left_out_;
    fmt::print(stderr, "warning: the link {} is left out, because {} may be outside the directory\n",
               one_line(path.text()), one_line(target));
    return ok();
  }

  BackupStream& stream_;
  const backup::Contents& listed_;
  const std::string prefix_;
  const int root_;
  const std::unique_ptr<archive, int (*)(archive*)> tar_{archive_read_new(), archive_read_free};
  Result<std::string_view> last_read_ = std::string_view();
  std::string buffer_ = std::string(64 << 10, '\0');
  backup::Contents received_;
  std::int64_t links_left_out_ = 0;
};

Result<std::int64_t> download_into(int stage, BackupStream& stream, const backup::Contents& contents,
                                   const RelativePath& source) {
  if (contents.is_directory) {
    if (sys::mkdirat(stage, kStagedName, 0700) != 0) return write_error("a directory");
    const UniqueFd root(sys::openat(stage, kStagedName, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!root) return write_error("a directory");
    return TreeDownload(stream, contents, source, root.get()).run();
  }
  const std::int64_t time = rt::unix_seconds(rt::parse_time(contents.time).value_or(rt::WallTime()));
  MK_ASSIGN(const std::int64_t size, write_new_file(stage, kStagedName, contents.is_executable, time,
                                                    [&stream] { return stream.read(); }));
  MK_TRY(check_count(size, contents.bytes, "bytes"));
  return 0;
}

// NFS and some FUSE file systems lack RENAME_NOREPLACE.
Result<void> rename_staged(int stage, int directory, const std::string& name) {
  if (::syncfs(stage) != 0) return write_error(name);
  if (sys::renameat(stage, kStagedName, directory, name, RENAME_NOREPLACE) == 0) return ok();
  if (errno != EINVAL) return write_error(name);
  struct stat info {};
  if (sys::fstatat(directory, name, &info) == 0) return Error(Reason::kAlreadyExists, name + " exists");
  return sys::renameat(stage, kStagedName, directory, name) == 0 ? ok() : write_error(name);
}

}  // namespace

Result<void> download_to_output(BackupStream& stream, const backup::Contents& contents) {
  if (contents.is_directory)
    return Error(Reason::kInvalid, "only a file can be written to the standard output");
  for (std::int64_t size = 0;;) {
    MK_ASSIGN(const std::string_view bytes, stream.read());
    if (bytes.empty()) return check_count(size, contents.bytes, "bytes");
    size += std::ssize(bytes);
    print_foreign(bytes);
    if (std::fflush(stdout) != 0 || std::ferror(stdout) != 0) return write_error("the standard output");
  }
}

Result<std::int64_t> download_to_path(BackupStream& stream, const backup::Contents& contents,
                                      const RelativePath& source, const std::string& target) {
  const std::size_t name_at = target.rfind('/') + 1;  // 0 without a slash
  const std::string name = target.substr(name_at), staging = ".mk-download-" + random_token(8);
  const UniqueFd directory(sys::open(target.substr(0, name_at) + ".", O_PATH | O_DIRECTORY | O_CLOEXEC));
  if (!directory || sys::mkdirat(directory.get(), staging, 0700) != 0) return write_error(target);
  const UniqueFd stage(sys::openat(directory.get(), staging, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  auto out = stage ? download_into(stage.get(), stream, contents, source) : write_error(target);
  const auto placed = out.ok() ? rename_staged(stage.get(), directory.get(), name) : ok();
  if (const auto removed = sys::remove_tree_at(directory.get(), staging); !removed.ok())
    fmt::print(stderr, "warning: {}\n", one_line(removed.error().message()));
  MK_TRY(placed);
  return out;
}

}  // namespace mk::cmd

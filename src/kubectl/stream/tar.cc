#include "stream/tar.h"

#include <archive.h>
#include <archive_entry.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <memory>
#include <vector>

#include "mk/base/strings.h"
#include "mk/base/sys.h"

namespace mk::kubectl {

namespace {

namespace fs = std::filesystem;

constexpr std::size_t kTarPiece = 64 << 10;

using TarWriter = std::unique_ptr<archive, int (*)(archive*)>;
using TarEntry = std::unique_ptr<archive_entry, void (*)(archive_entry*)>;

Error tar_error(archive* from) {
  const char* text = archive_error_string(from);
  return Error(Reason::kBadRequest, text == nullptr ? "not a tar archive" : text);
}

Result<void> write_content(const std::string& source, archive* out) {
  const int file = sys::open(source, O_RDONLY | O_CLOEXEC);
  if (file < 0)
    return Error(Reason::kBadRequest, fmt::format("cannot read {}: {}", source, std::strerror(errno)));
  std::string piece(kTarPiece, '\0');
  ssize_t count = 0;
  while ((count = ::read(file, piece.data(), piece.size())) > 0 &&
         archive_write_data(out, piece.data(), static_cast<std::size_t>(count)) >= 0) {
  }
  ::close(file);
  if (count == 0) return ok();
  return count < 0 ? Error(Reason::kBadRequest, fmt::format("cannot read {}", source)) : tar_error(out);
}

Result<void> write_member(const std::string& source, const std::string& name, archive* out) {
  struct stat info {};
  if (sys::stat(source, &info) != 0)
    return Error(Reason::kBadRequest, fmt::format("{} doesn't exist in local filesystem", source));
  if (!S_ISREG(info.st_mode) && !S_ISDIR(info.st_mode)) return ok();
  const TarEntry entry(archive_entry_new(), archive_entry_free);
  archive_entry_set_pathname(entry.get(), c_string(name));
  archive_entry_set_mode(entry.get(), info.st_mode);
  archive_entry_set_mtime(entry.get(), info.st_mtime, 0);
  archive_entry_set_size(entry.get(), S_ISREG(info.st_mode) ? info.st_size : 0);
  if (archive_write_header(out, entry.get()) != ARCHIVE_OK) return tar_error(out);
  if (S_ISREG(info.st_mode)) return write_content(source, out);
  std::error_code error;
  std::vector<std::string> names;
  for (const auto& each : fs::directory_iterator(c_string(source), error))
    if (!each.is_symlink(error)) names.push_back(each.path().filename().string());
  if (error) return Error(Reason::kBadRequest, fmt::format("cannot read {}: {}", source, error.message()));
  std::sort(names.begin(), names.end());
  for (const auto& inside : names) MK_TRY(write_member(source + "/" + inside, name + "/" + inside, out));
  return ok();
}

bool leaves_its_folder(std::string_view path) {
  const auto parts = split(path, '/');
  return std::find(parts.begin(), parts.end(), "..") != parts.end();
}

Result<void> unpack_member(archive* from, archive_entry* entry, const fs::path& path) {
  const bool is_file = archive_entry_filetype(entry) == AE_IFREG;
  std::error_code error;
  fs::create_directories(c_string(is_file && path.has_parent_path() ? path.parent_path() : path), error);
  if (error) return Error(Reason::kBadRequest, error.message());
  if (!is_file) return ok();
  const int file = sys::open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
  if (file < 0)
    return Error(Reason::kBadRequest, fmt::format("open {}: {}", path.string(), std::strerror(errno)));
  const int code = archive_read_data_into_fd(from, file);
  ::fchmod(file, archive_entry_perm(entry) & 0777);
  const bool closed = ::close(file) == 0;
  return code == ARCHIVE_OK && closed ? ok() : tar_error(from);
}

}  // namespace

Result<void> write_tar(const std::string& source, const std::string& name, int to) {
  const TarWriter out(archive_write_new(), archive_write_free);
  archive_write_set_format_gnutar(out.get());  // whose long names every tar knows, a small container's too
  if (archive_write_open_fd(out.get(), to) != ARCHIVE_OK) return tar_error(out.get());
  MK_TRY(write_member(source, name, out.get()));
  return archive_write_close(out.get()) == ARCHIVE_OK ? ok() : tar_error(out.get());
}

Result<std::string> read_tar(int from, const std::string& prefix, const std::string& target) {
  const TarWriter in(archive_read_new(), archive_read_free);
  archive_read_support_format_tar(in.get());
  if (archive_read_open_fd(in.get(), from, kTarPiece) != ARCHIVE_OK) return tar_error(in.get());
  std::string left_out;
  for (;;) {
    archive_entry* entry = nullptr;
    const int code = archive_read_next_header(in.get(), &entry);
    if (code == ARCHIVE_EOF) return left_out;
    if (code != ARCHIVE_OK && code != ARCHIVE_WARN) return tar_error(in.get());
    std::string name = archive_entry_pathname(entry);
    while (name.starts_with("/") || name.starts_with("./")) name.erase(0, name[0] == '/' ? 1 : 2);
    while (name.ends_with("/")) name.pop_back();
    const bool inside = prefix.empty() || name == prefix || name.starts_with(prefix + "/");
    const std::string below = inside ? name.substr(prefix.size()) : "";
    const auto type = archive_entry_filetype(entry);
    const bool is_link = archive_entry_hardlink(entry) != nullptr || (type != AE_IFREG && type != AE_IFDIR);
    if (!inside || is_link || leaves_its_folder(below)) {
      left_out += name + "\n";
      continue;
    }
    MK_TRY(unpack_member(in.get(), entry, target + (below.empty() || below[0] == '/' ? "" : "/") + below));
  }
}

}  // namespace mk::kubectl

#include "images/lease.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <ctime>

#include "mk/base/files.h"
#include "mk/base/ids.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/host/digest.h"
#include "mk/host/fs.h"
#include "names/runtime.h"

// A lease file has a line "LAYER BLOB" for each claim. Its last line is "finished" after a finish().
namespace mk::runtime {
namespace {

constexpr time_t kLeaseSeconds = time_t{24} * 3600;  // after the last attempt began
constexpr std::string_view kFinishedLine = "finished\n";

Result<UniqueFd> open_locked(const std::string& path, int mode) {
  UniqueFd file(sys::open(path, O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
  if (!file) return sys_error("open", path);
  while (::flock(file.get(), mode) != 0)
    if (errno != EINTR) return sys_error("lock", path);
  return file;
}

std::string scratch_prefix(const std::string& lease) {
  return "tmp-" + lease + "-";
}

}  // namespace

Result<std::vector<std::string>> list_store_directory(const std::string& path) {
  DIR* const directory = sys::opendir(path);
  if (directory == nullptr) return sys_error("list", path);
  std::vector<std::string> out;
  for (;;) {
    errno = 0;
    const dirent* const entry = ::readdir(directory);
    if (entry == nullptr) break;
    if (entry->d_name[0] != '.') out.emplace_back(entry->d_name);
  }
  const int code = errno;
  ::closedir(directory);
  errno = code;
  if (code != 0) return sys_error("list", path);
  return out;
}

Result<void> ImageLease::open(const std::string& images_dir, const std::string& subject) {
  images_dir_ = images_dir;
  name_ = digest_hex(sha256_digest(subject)).substr(0, 16);
  MK_ASSIGN(const UniqueFd store_lock, open_locked(images_dir + "/lock", LOCK_SH));
  MK_TRY(make_dirs(images_dir + "/leases", 0700));
  MK_ASSIGN(file_, open_locked(images_dir + "/leases/" + name_, LOCK_SH));
  ::futimens(file_.get(), nullptr);
  return ok();
}

Result<void> ImageLease::claim(const std::vector<LeasedLayer>& content) const {
  const std::string path = images_dir_ + "/leases/" + name_;
  MK_ASSIGN(const UniqueFd store_lock, open_locked(images_dir_ + "/lock", LOCK_SH));
  MK_ASSIGN(const std::string known, read_file(path));
  std::string lines;
  for (const auto& [layer, blob] : content) {
    const std::string line = layer + " " + blob + "\n";
    if (known.ends_with(kFinishedLine) || known.find("\n" + line) == std::string::npos) lines += line;
  }
  // The leading newline ends a line that a full disk has cut short.
  if (!lines.empty() && !write_fully(file_.get(), "\n" + lines)) return sys_error("write", path);
  return ok();
}

std::string ImageLease::scratch_name() const {
  return scratch_prefix(name_) + random_token(8);
}

void ImageLease::finish() const {
  if (file_) (void)write_fully(file_.get(), kFinishedLine);  // otherwise the lease expires
}

bool has_leases(const std::string& images_dir) {
  return !names_in(images_dir + "/leases").empty();
}

Result<LeasedContent> read_leases(const std::string& images_dir, UnfinishedPulls discard) {
  LeasedContent out;
  MK_ASSIGN(out.store_lock, open_locked(images_dir + "/lock", LOCK_EX));
  const auto names = list_store_directory(images_dir + "/leases");
  if (!names.ok() && names.error().is(Reason::kNotFound)) return out;
  if (!names.ok()) return names.error();
  for (const std::string& name : *names) {
    const std::string path = images_dir + "/leases/" + name;
    const UniqueFd file(sys::open(path, O_RDWR | O_CLOEXEC));
    struct stat info {};
    if (!file || ::fstat(file.get(), &info) != 0) return sys_error("open", path);
    const bool is_held = ::flock(file.get(), LOCK_EX | LOCK_NB) != 0;
    MK_ASSIGN(const std::string text, read_file(path));
    if (is_held) {
      out.scratch_prefixes.push_back(scratch_prefix(name));
    } else if (discard == UnfinishedPulls::kAll || text.empty() || text.ends_with(kFinishedLine) ||
               ::time(nullptr) - info.st_mtime > kLeaseSeconds) {
      sys::unlink(path);
      continue;
    }
    for (const auto line : split(text, '\n'))
      if (const auto space = line.find(' '); space != std::string_view::npos)
        out.content.push_back({std::string(line.substr(0, space)), std::string(line.substr(space + 1))});
  }
  return out;
}

}  // namespace mk::runtime

#include "volumes/atomic_writer.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <set>
#include <vector>

#include "mk/base/files.h"
#include "mk/base/ids.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/host/fs.h"
#include "mk/host/open_below.h"
#include "mk/host/relative_path.h"
#include "names/kubelet.h"

namespace mk::kubelet {

namespace {

constexpr std::string_view kData = "..data";

// An open directory of the volume. A container may be able to write there: one that an earlier release
// started, or one that remounts the volume in its user namespace. So the writer names only direct entries of
// open directories, in calls that follow no link.
class VolumeDirectory {
 public:
  VolumeDirectory(UniqueFd fd, std::string path) : fd_(std::move(fd)), path_(std::move(path)) {}

  int fd() const { return fd_.get(); }
  std::vector<std::string> names() const { return names_in(descriptor_path(fd())); }

  // Call it before anything else changes errno.
  Error failed(std::string_view what, const std::string& name) const {
    const int code = errno;
    return Error(Reason::kInternalError, fmt::format("{} {}/{}: {}", what, path_, name, std::strerror(code)));
  }

  // Returns the file type bits of the entry, or 0 if there is none.
  mode_t type_of(const std::string& name) const {
    struct stat info {};
    return sys::fstatat(fd(), name, &info) == 0 ? info.st_mode & S_IFMT : 0;
  }

  std::string read_link(const std::string& name) const {
    char target[512];
    const auto size = sys::readlinkat(fd(), name, target, sizeof target);
    return size < 0 ? std::string() : std::string(target, static_cast<std::size_t>(size));
  }

  Result<VolumeDirectory> open(const std::string& name) const {
    UniqueFd child(sys::openat(fd(), name, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!child) return failed("open", name);
    return VolumeDirectory(std::move(child), path_ + "/" + name);
  }

  // Creates the subdirectory if it is missing.
  Result<VolumeDirectory> make(const std::string& name) const {
    if (sys::mkdirat(fd(), name, 0755) != 0 && errno != EEXIST) return failed("create", name);
    MK_ASSIGN(VolumeDirectory child, open(name));
    if (::fchmod(child.fd(), 0755) != 0) return failed("chmod", name);
    return child;
  }

  Result<void> remove(const std::string& name) const {
    auto removed = sys::remove_tree_at(fd(), name);
    if (!removed.ok()) return std::move(removed).error().wrap(path_);
    return ok();
  }

  Result<void> replace_link(const std::string& name, const std::string& target) const {
    const std::string temporary = name + "_tmp";
    MK_TRY(remove(temporary));
    if (type_of(name) == S_IFDIR) MK_TRY(remove(name));
    if (sys::symlinkat(target, fd(), temporary) != 0) return failed("link", temporary);
    if (sys::renameat(fd(), temporary, fd(), name) != 0) return failed("rename", temporary);
    return ok();
  }

 private:
  UniqueFd fd_;
  std::string path_;  // for messages
};

unsigned effective_mode(const PayloadFile& file, bool grouped) {
  return grouped ? file.mode | 0440 : file.mode;
}

bool holds_file(const VolumeDirectory& directory, const std::string& name, const PayloadFile& file,
                bool grouped) {
  const UniqueFd fd = open_regular_below(directory.fd(), name, WayOut::kRefused);
  struct stat info {};
  if (!fd || ::fstat(fd.get(), &info) != 0 || (info.st_mode & 07777) != effective_mode(file, grouped))
    return false;
  std::string content(file.content.size() + 1, '\0');
  const ssize_t size = ::read(fd.get(), content.data(), content.size());
  return size >= 0 && std::string_view(content).substr(0, static_cast<std::size_t>(size)) == file.content;
}

// Counts the files below `directory`, whose path in the payload is `prefix`. Returns false at the first entry
// that differs from the payload.
bool count_matching(const VolumeDirectory& directory, const std::string& prefix, const Payload& payload,
                    bool grouped, std::size_t& count) {
  for (const auto& name : directory.names()) {
    if (const auto file = payload.find(prefix + name); file != payload.end()) {
      if (!holds_file(directory, name, file->second, grouped)) return false;
      ++count;
      continue;
    }
    const std::string below = prefix + name + "/";
    const auto next = payload.lower_bound(below);
    if (next == payload.end() || !next->first.starts_with(below)) return false;
    const auto child = directory.open(name);
    if (!child.ok() || !count_matching(*child, below, payload, grouped, count)) return false;
  }
  return true;
}

bool holds(const VolumeDirectory& volume, const Payload& payload, bool grouped) {
  const std::string current = volume.read_link(std::string(kData));
  if (current.size() <= 2 || current.find('/') != std::string::npos) return false;
  // The kubelet may have been killed between the switch of "..data" and the creation of the visible names.
  for (const auto& [path, file] : payload)
    if (volume.type_of(path.substr(0, path.find('/'))) == 0) return false;
  const auto data = volume.open(current);
  std::size_t count = 0;
  return data.ok() && count_matching(*data, "", payload, grouped, count) && count == payload.size();
}

Result<void> write_one(const VolumeDirectory& directory, const RelativePath& place, const PayloadFile& file,
                       std::optional<std::int64_t> gid) {
  const std::string path = place.text();
  const UniqueFd parent =
      place.parent().open_directory(directory.fd(), RelativePath::Links::kRefused, {{0755, gid}});
  // O_EXCL never opens what a container has put there.
  const UniqueFd fd(
      parent ? sys::openat(parent.get(), place.name(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600) : -1);
  if (!fd) return directory.failed("create", path);
  bool good = write_fully(fd.get(), file.content);
  if (good && (gid || file.uid))
    good = ::fchown(fd.get(), file.uid ? static_cast<uid_t>(*file.uid) : static_cast<uid_t>(-1),
                    gid ? static_cast<gid_t>(*gid) : static_cast<gid_t>(-1)) == 0;
  if (!good || ::fchmod(fd.get(), effective_mode(file, gid.has_value())) != 0)
    return directory.failed("write", path);
  return ok();
}

// The limit of the length also bounds the depth to which the functions of this file recurse.
Result<RelativePath> parse_volume_path(const std::string& text) {
  auto path = RelativePath::parse(text);
  if (path.ok() && !path->components().empty()) return path;
  return Error(Reason::kInvalid, fmt::format("the path \"{:.100}\" in a volume {}", text,
                                             path.ok() ? "must name a file" : path.error().message()));
}

Result<void> remove_unpublished(const VolumeDirectory& volume) {
  const std::string current = volume.read_link(std::string(kData));
  for (const auto& name : volume.names())
    if (name.starts_with("..") && name.find_first_of("0123456789") == 2 && name != current)
      MK_TRY(volume.remove(name));
  return ok();
}

// The visible names of a volume: links into "..data", and what nested mounts need.
struct VisibleNames {
  const VolumeDirectory& data;  // the timestamped directory
  const std::string& data_name;
  const Payload& payload;
  const std::set<std::string>& mount_points;

  bool leads_to_mount_point(const std::string& path) const {
    const auto next = mount_points.lower_bound(path + "/");
    return next != mount_points.end() && next->starts_with(path + "/");
  }

  // `prefix` is "" or the path of `directory` with its slash; `up` leads from there to the volume's root.
  Result<void> update(const VolumeDirectory& directory, const std::string& prefix,
                      const std::string& up) const {
    const auto first_name = [&](const std::string& path) {
      return path.substr(prefix.size(), path.find('/', prefix.size()) - prefix.size());
    };
    std::set<std::string> names;
    for (const auto& [path, file] : payload)
      if (path.starts_with(prefix)) names.insert(first_name(path));
    for (const auto& path : mount_points)
      if (path.starts_with(prefix)) names.insert(first_name(path));
    for (const auto& name : names) MK_TRY(update_name(directory, name, prefix + name, up));
    // What no longer belongs: links of removed names, and the directories of earlier or broken writes.
    for (const auto& name : directory.names()) {
      if (prefix + name == kData || prefix + name == data_name || names.contains(name)) continue;
      MK_TRY(directory.remove(name));
    }
    return ok();
  }

  Result<void> update_name(const VolumeDirectory& directory, const std::string& name, const std::string& path,
                           const std::string& up) const {
    if (path.starts_with("..")) return ok();  // a mount over the writer's own names
    const std::string wanted = up + std::string(kData) + "/" + path, link = directory.read_link(name);
    if (leads_to_mount_point(path) && !payload.contains(path)) {
      if (!link.empty()) sys::unlinkat(directory.fd(), name, 0);
      MK_ASSIGN(const VolumeDirectory child, directory.make(name));
      return update(child, path + "/", up + "../");
    }
    if (mount_points.contains(path)) {
      if (link.empty() && directory.type_of(name) != 0) return ok();
      if (!open_below(data.fd(), path, O_PATH, WayOut::kRefused)) return directory.remove(name);
    }
    return link == wanted ? ok() : directory.replace_link(name, wanted);
  }
};

}  // namespace

Result<void> write_payload(const std::string& dir, const Payload& files, std::optional<std::int64_t> gid,
                           const std::string& timestamp, const std::set<std::string>& mount_points) {
  Payload payload;
  for (const auto& [path, file] : files) {
    MK_ASSIGN(const RelativePath clean, parse_volume_path(path));
    payload[clean.text()] = file;
  }
  for (const auto& path : mount_points) MK_TRY(parse_volume_path(path));
  UniqueFd fd(sys::open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!fd) return sys_error("open", dir);
  const VolumeDirectory volume(std::move(fd), dir);
  if (holds(volume, payload, gid.has_value())) return ok();
  const std::string fresh = fmt::format("..{}.{}", timestamp, random_token(9));
  MK_TRY(remove_unpublished(volume));  // of a write that a crash has interrupted
  MK_ASSIGN(const VolumeDirectory data, volume.make(fresh));
  Result<void> written;
  for (const auto& [path, file] : payload)
    if (written.ok()) written = write_one(data, *parse_volume_path(path), file, gid);
  if (written.ok()) written = volume.replace_link(std::string(kData), fresh);
  if (!written.ok()) {
    (void)volume.remove(fresh);
    return written;
  }
  return VisibleNames{data, fresh, payload, mount_points}.update(volume, "", "");
}

}  // namespace mk::kubelet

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

namespace mk::kubelet {

namespace {

constexpr std::string_view kData = "..data";

Error failed(std::string_view what, const std::string& path) {
  return Error(Reason::kInternalError, fmt::format("{} {}: {}", what, path, std::strerror(errno)));
}

std::string read_link(const std::string& path) {
  char target[512];
  const auto size = ::readlink(path.c_str(), target, sizeof target);
  return size < 0 ? std::string() : std::string(target, static_cast<std::size_t>(size));
}

unsigned effective_mode(const PayloadFile& file, bool grouped) {
  return grouped ? file.mode | 0440 : file.mode;
}

void collect(const std::string& root, const std::string& below, std::set<std::string>& out) {
  for (const auto& name : names_in(root + (below.empty() ? "" : "/" + below))) {
    const std::string path = below.empty() ? name : below + "/" + name;
    struct stat info;
    if (::lstat((root + "/" + path).c_str(), &info) != 0) continue;
    if (S_ISDIR(info.st_mode))
      collect(root, path, out);
    else
      out.insert(path);
  }
}

bool holds(const std::string& data, const Payload& payload, bool grouped) {
  std::set<std::string> present;
  collect(data, "", present);
  if (present.size() != payload.size()) return false;
  for (const auto& [path, file] : payload) {
    struct stat info;
    const std::string full = data + "/" + path;
    if (present.count(path) == 0 || ::stat(full.c_str(), &info) != 0) return false;
    if ((info.st_mode & 07777) != effective_mode(file, grouped)) return false;
    const auto content = read_file(full);
    if (!content.ok() || *content != file.content) return false;
  }
  return true;
}

Result<void> make_parents(const std::string& root, const std::string& path, std::optional<std::int64_t> gid) {
  for (auto slash = path.find('/'); slash != std::string::npos; slash = path.find('/', slash + 1)) {
    const std::string dir = root + "/" + path.substr(0, slash);
    if (::mkdir(dir.c_str(), 0755) != 0 && errno != EEXIST) return failed("create", dir);
    if (::chmod(dir.c_str(), 0755) != 0) return failed("chmod", dir);
    if (gid && ::chown(dir.c_str(), static_cast<uid_t>(-1), static_cast<gid_t>(*gid)) != 0)
      return failed("chown", dir);
  }
  return ok();
}

Result<void> write_one(const std::string& path, const PayloadFile& file, std::optional<std::int64_t> gid) {
  const int fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
  if (fd < 0) return failed("create", path);
  std::string_view rest = file.content;
  bool good = true;
  while (good && !rest.empty()) {
    const auto put = ::write(fd, rest.data(), rest.size());
    if (put < 0 && errno == EINTR) continue;
    if (put <= 0)
      good = false;
    else
      rest.remove_prefix(static_cast<std::size_t>(put));
  }
  if (good && (gid || file.uid))
    good = ::fchown(fd, file.uid ? static_cast<uid_t>(*file.uid) : static_cast<uid_t>(-1),
                    gid ? static_cast<gid_t>(*gid) : static_cast<gid_t>(-1)) == 0;
  good = good && ::fchmod(fd, effective_mode(file, gid.has_value())) == 0;
  Result<void> result;
  if (!good) result = failed("write", path);
  ::close(fd);
  return result;
}

// A container that may write into the volume, as earlier versions let it, may have put a folder there.
Result<void> remove_folder(const std::string& path) {
  struct stat info;
  const bool folder = ::lstat(path.c_str(), &info) == 0 && S_ISDIR(info.st_mode);
  return folder ? remove_tree(path) : ok();
}

Result<void> replace_link(const std::string& target, const std::string& path) {
  const std::string temporary = path + "_tmp";
  for (const auto& place : {temporary, path}) MK_TRY(remove_folder(place));
  ::unlink(temporary.c_str());
  if (::symlink(target.c_str(), temporary.c_str()) != 0) return failed("link", temporary);
  if (::rename(temporary.c_str(), path.c_str()) != 0) return failed("rename", temporary);
  return ok();
}

// The visible names of a volume: links into "..data", and what nested mounts need.
struct VisibleNames {
  const std::string& dir;
  const Payload& payload;
  const std::set<std::string>& mount_points;
  const std::string& current;  // the timestamped directory

  bool leads_to_mount_point(const std::string& path) const {
    const auto next = mount_points.lower_bound(path + "/");
    return next != mount_points.end() && next->starts_with(path + "/");
  }

  // `prefix` is "" or a directory with its slash; `up` leads from there to the volume's root.
  Result<void> update(const std::string& prefix, const std::string& up) const {
    const auto first_name = [&](const std::string& path) {
      return path.substr(prefix.size(), path.find('/', prefix.size()) - prefix.size());
    };
    std::set<std::string> names;
    for (const auto& [path, file] : payload)
      if (path.starts_with(prefix)) names.insert(first_name(path));
    for (const auto& path : mount_points)
      if (path.starts_with(prefix)) names.insert(first_name(path));
    for (const auto& name : names) MK_TRY(update_name(prefix + name, up));
    // What no longer belongs: links of removed names, and the directories of earlier or broken writes.
    for (const auto& name : names_in(dir + "/" + prefix)) {
      if (prefix + name == kData || prefix + name == current || names.contains(name)) continue;
      MK_TRY(remove_tree(dir + "/" + prefix + name));
    }
    return ok();
  }

  Result<void> update_name(const std::string& path, const std::string& up) const {
    if (path.starts_with("..")) return ok();  // a mount over the writer's own names
    const std::string full = dir + "/" + path, wanted = up + std::string(kData) + "/" + path;
    const std::string link = read_link(full);
    if (leads_to_mount_point(path) && !payload.contains(path)) {
      if (!link.empty()) ::unlink(full.c_str());
      MK_TRY(make_parents(dir, path + "/", std::nullopt));
      return update(path + "/", up + "../");
    }
    if (mount_points.contains(path)) {
      if (link.empty() && file_exists(full)) return ok();
      if (!file_exists(dir + "/" + current + "/" + path)) return remove_tree(full);
    }
    return link == wanted ? ok() : replace_link(wanted, full);
  }
};

}  // namespace

Result<void> write_payload(const std::string& dir, const Payload& payload, std::optional<std::int64_t> gid,
                           const std::string& timestamp, const std::set<std::string>& mount_points) {
  const std::string data = dir + "/" + std::string(kData);
  const std::string old = read_link(data);
  if (!old.empty() && holds(data, payload, gid.has_value())) return ok();
  const std::string fresh = fmt::format("..{}.{}", timestamp, random_token(9));
  const std::string root = dir + "/" + fresh;
  if (::mkdir(root.c_str(), 0755) != 0) return failed("create", root);
  if (::chmod(root.c_str(), 0755) != 0) return failed("chmod", root);
  for (const auto& [path, file] : payload) {
    MK_TRY(make_parents(root, path, gid));
    MK_TRY(write_one(root + "/" + path, file, gid));
  }
  MK_TRY(replace_link(fresh, data));
  return VisibleNames{dir, payload, mount_points, fresh}.update("", "");
}

}  // namespace mk::kubelet

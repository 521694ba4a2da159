#include "volumes/host_path.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/stat.h>

#include "mk/api/docker_options.h"
#include "mk/base/files.h"
#include "mk/base/sys.h"
#include "mk/host/fs.h"
#include "volumes/host_path_records.h"
#include "volumes/volume.h"

namespace mk::kubelet {

Result<void> prepare_host_path(const std::string& path, const std::string& type) {
  if (has_nul(path)) return Error(Reason::kInvalid, "a path on the host must not contain a NUL byte");
  if (!path.starts_with('/'))
    return Error(Reason::kInvalid,
                 fmt::format("the hostPath {} is not absolute; name the whole path on the node", path));
  struct stat info;
  const bool exists = sys::stat(path, &info) == 0;
  if (type.empty())
    return exists ? ok() : make_dirs(path);  // what a container runtime does with a missing source
  if (!exists && type == "DirectoryOrCreate") return make_dirs(path);
  if (!exists && type == "FileOrCreate") {
    // Not write_file(): it would replace a link, or the file that another pod has just created.
    const UniqueFd made(sys::open(path, O_RDONLY | O_CREAT | O_NONBLOCK | O_CLOEXEC, 0644));
    return made ? ok() : Result<void>(sys_error("create", path));
  }
  const auto wrong = [&](const char* what) {
    return Error(Reason::kInvalid, fmt::format("hostPath type check failed: {} is not a {}", path, what));
  };
  if (type == "Directory" || type == "DirectoryOrCreate")
    return exists && S_ISDIR(info.st_mode) ? ok() : Result<void>(wrong("directory"));
  if (type == "File" || type == "FileOrCreate")
    return exists && S_ISREG(info.st_mode) ? ok() : Result<void>(wrong("file"));
  if (type == "Socket") return exists && S_ISSOCK(info.st_mode) ? ok() : Result<void>(wrong("socket file"));
  if (type == "CharDevice")
    return exists && S_ISCHR(info.st_mode) ? ok() : Result<void>(wrong("character device"));
  if (type == "BlockDevice")
    return exists && S_ISBLK(info.st_mode) ? ok() : Result<void>(wrong("block device"));
  return Error(Reason::kInvalid, fmt::format("unknown hostPath type \"{}\"", type));
}

rt::Task<SetUp> sync_host_path(PodSite& site, Volume& volume, VolumeSource source) {
  const std::string path(source.spec.host_path().path()), type(source.spec.host_path().type().text());
  std::map<std::string, api::places::Place> places;
  for (const api::places::Place& each : api::places::places_of(source.pod, source.spec))
    places.try_emplace(each.name, each).first->second.is_written |= each.is_written;
  for (const auto& [name, place] : places)
    if (name.starts_with('/') && !has_nul(name)) MK_CO_TRY(co_await admit_host_path(site.context, place));
  // A directory in the place of an unplugged device would keep that device from appearing.
  const bool is_device = path.starts_with("/dev/") && source.pod.find_annotation(api::docker::kOptions);
  auto work = [path, type, is_device]() -> Result<void> {
    if (is_device && !file_exists(path))
      return Error(Reason::kNotFound, fmt::format("the device {} is not attached to the node", path));
    return prepare_host_path(path, type);
  };
  MK_CO_TRY(co_await site.context.pool.run(std::move(work)));
  volume.path = path;
  co_return ok();
}

}  // namespace mk::kubelet

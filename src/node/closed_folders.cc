#include "closed_folders.h"

#include <sys/stat.h>

#include <cerrno>
#include <cstring>

#include "mk/base/files.h"
#include "mk/base/sys.h"
#include "mk/instance/runtime_options.h"

namespace mk::node {
namespace {

constexpr mode_t kOthers = 0077;

Result<void> close_folder(const std::string& path) {
  struct stat info;
  if (sys::stat(path, &info) != 0) return make_dirs(path, 0700);
  if ((info.st_mode & kOthers) == 0) return ok();
  if (sys::chmod(path, info.st_mode & 07777 & ~kOthers) == 0) return ok();
  return Error(Reason::kInternalError, "close " + path + " to other users: " + std::strerror(errno));
}

}  // namespace

Result<void> close_folders(const instance::Options& options) {
  const auto runtime = instance::runtime_options(options, "");
  for (const auto& path : {options.paths().local_volumes(), runtime.data_dir, runtime.run_dir}) {
    if (options.disable_agent && !file_exists(path)) continue;
    MK_TRY(make_dirs(path.substr(0, path.rfind('/'))));  // may be anybody's
    MK_TRY(close_folder(path));
  }
  return ok();
}

}  // namespace mk::node

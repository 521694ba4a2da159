#include "mk/host/cgroup_evacuation.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/base/unique_fd.h"

namespace mk::host {
namespace {

// A process may fork or enter the cgroup meanwhile, and one that is exiting cannot be moved.
constexpr int kEvacuationRounds = 100;
constexpr useconds_t kEvacuationPause = 10'000;

// Returns 0 or errno.
int write_cgroup_file(const std::string& path, std::string_view text) {
  const UniqueFd file(sys::open(path, O_WRONLY | O_CLOEXEC));
  return file && ::write(file.get(), text.data(), text.size()) >= 0 ? 0 : errno;
}

Result<void> move_processes(const std::string& from, const std::string& to) {
  MK_ASSIGN(const std::string processes, read_file(from + "/cgroup.procs"));
  for (const auto pid : split(processes, '\n')) {
    if (parse_int(pid).value_or(0) == 0) continue;  // 0 stands for a process outside this PID namespace
    if (const int code = write_cgroup_file(to + "/cgroup.procs", pid); code != 0 && code != ESRCH)
      return Error(Reason::kInternalError, "move a process to the cgroup " + to + ": " + std::strerror(code));
  }
  return ok();
}

}  // namespace

Result<void> evacuate_cgroup(const std::string& directory, const std::string& child) {
  const std::string target = directory + "/" + child;
  MK_TRY(make_dirs(target));
  MK_ASSIGN(const std::string available, read_file(directory + "/cgroup.controllers"));
  const std::string controllers(trim(available));
  const std::string request = controllers.empty() ? "" : "+" + replace_all(controllers, " ", " +");
  for (int round = 1;; ++round) {
    MK_TRY(move_processes(directory, target));
    const int code = write_cgroup_file(directory + "/cgroup.subtree_control", request);
    if (code == 0) return ok();
    if (code != EBUSY || round == kEvacuationRounds)
      return Error(Reason::kInternalError,
                   "enable the controllers of the cgroup " + directory + ": " + std::strerror(code));
    ::usleep(kEvacuationPause);
  }
}

}  // namespace mk::host

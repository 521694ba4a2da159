#include "delegated_cgroup.h"

#include <linux/magic.h>
#include <sys/statfs.h>
#include <unistd.h>

#include <chrono>
#include <thread>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/rt/process.h"

namespace mk::rootless {
namespace {

constexpr int kScopePolls = 3000;
constexpr auto kScopePollInterval = std::chrono::milliseconds(10);

// A host with cgroup v1 has a tree of v2 too, without controllers.
Result<std::string> own_cgroup_directory() {
  const std::string groups = read_file("/proc/self/cgroup").value_or("");
  for (const char* mount : {"/sys/fs/cgroup", "/sys/fs/cgroup/unified"}) {
    struct statfs info {};
    if (::statfs(mount, &info) != 0 || info.f_type != CGROUP2_SUPER_MAGIC) continue;
    for (const auto line : split(groups, '\n'))
      if (line.starts_with("0::")) return mount + std::string(line.substr(3));
  }
  return Error(
      Reason::kNotFound,
      "cgroup v2 is not mounted; add systemd.unified_cgroup_hierarchy=1 to the kernel's command line");
}

bool is_own_cgroup(const std::string& directory) {
  return sys::access(directory, W_OK) == 0 && sys::access(directory + "/cgroup.subtree_control", W_OK) == 0 &&
         trim(read_file(directory + "/cgroup.procs").value_or("")) == std::to_string(::getpid());
}

// systemd-run would need mk's arguments, which may hold a token, and would show them in the unit.
Result<void> start_scope(const std::string& name) {
  const rt::Command command({"busctl",
                             "--user",
                             "call",
                             "org.freedesktop.systemd1",
                             "/org/freedesktop/systemd1",
                             "org.freedesktop.systemd1.Manager",
                             "StartTransientUnit",
                             "ssa(sv)a(sa(sv))",
                             name,
                             "fail",
                             "4",
                             "PIDs",
                             "au",
                             "1",
                             std::to_string(::getpid()),
                             "Delegate",
                             "b",
                             "true",
                             "TasksMax",
                             "t",
                             "18446744073709551615",
                             "CollectMode",
                             "s",
                             "inactive-or-failed",
                             "0"});
  const auto done = rt::run_process_blocking(command);
  if (done.ok() && done->success()) return ok();
  return Error(Reason::kServiceUnavailable,
               "mk has no cgroup of its own, and systemd's user instance gives none (" +
                   (done.ok() ? std::string(trim(done->err)) : "busctl is not installed") +
                   "); install dbus-user-session and log in as this user, without su or sudo");
}

}  // namespace

Result<std::string> enter_delegated_cgroup() {
  MK_ASSIGN(std::string directory, own_cgroup_directory());
  if (is_own_cgroup(directory)) return directory;
  const std::string scope = "mk-rootless-" + std::to_string(::getpid()) + ".scope";
  MK_TRY(start_scope(scope));
  for (int polls = 0; polls < kScopePolls; ++polls) {
    MK_ASSIGN(directory, own_cgroup_directory());
    if (directory.ends_with(scope) && is_own_cgroup(directory)) return directory;
    std::this_thread::sleep_for(kScopePollInterval);
  }
  return Error(Reason::kTimeout,
               "systemd has not delegated a cgroup to mk; see `journalctl --user -u " + scope + "`");
}

}  // namespace mk::rootless

#include "mk/rt/sandbox.h"

#include <grp.h>
#include <linux/capability.h>
#include <linux/seccomp.h>
#include <sched.h>
#include <signal.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <new>

#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/sys.h"
#include "syscall_filter.h"

namespace mk::rt {
namespace {

constexpr uid_t kNobody = 65534;
constexpr rlim_t kSandboxDescriptors = 65536;
// The empty root is mounted here first. This mount point exists, because the process came from
// /proc/self/exe.
constexpr const char* kStagingPoint = "/proc";

Result<void> check_step(long result, const char* step) {
  if (result == 0) return ok();
  return Error(Reason::kInternalError, std::string(step) + ": " + std::strerror(errno));
}

struct CapabilitySets {
  __user_cap_header_struct header{_LINUX_CAPABILITY_VERSION_3, 0};
  __user_cap_data_struct data[_LINUX_CAPABILITY_U32S_3]{};
};

bool has_capability(int capability) {
  CapabilitySets sets;
  return ::syscall(SYS_capget, &sets.header, sets.data) == 0 &&
         (sets.data[CAP_TO_INDEX(capability)].effective & CAP_TO_MASK(capability)) != 0;
}

Result<void> enter_empty_root(int namespaces) {
  MK_TRY(check_step(::unshare(namespaces), "create a mount namespace"));
  // No mount may propagate to the host. In a chroot, "/" may not be a mount point.
  const bool is_detached = sys::mount(nullptr, "/", nullptr, MS_REC | MS_SLAVE, nullptr) == 0;
  MK_TRY(
      check_step(sys::mount(nullptr, kStagingPoint, nullptr, MS_SLAVE, nullptr), "stop mount propagation"));
  MK_TRY(check_step(sys::mount("mk", kStagingPoint, "tmpfs", MS_RDONLY | MS_NOSUID | MS_NODEV | MS_NOEXEC,
                               "size=4k,mode=555"),
                    "mount an empty root"));
  MK_TRY(check_step(sys::chdir(kStagingPoint), "enter the empty root"));
  // pivot_root fails where the root is an initramfs.
  if (is_detached && ::syscall(SYS_pivot_root, ".", ".") == 0) {
    MK_TRY(check_step(sys::umount2(".", MNT_DETACH), "unmount the host's root"));
  } else {
    MK_TRY(check_step(::chroot("."), "change the root"));
  }
  return check_step(sys::chdir("/"), "enter the empty root");
}

Result<void> drop_bounding_set() {
  if (!has_capability(CAP_SETPCAP)) return ok();  // no_new_privs keeps the set from being used
  for (unsigned long capability = 0; ::prctl(PR_CAPBSET_READ, capability, 0, 0, 0) >= 0; ++capability)
    MK_TRY(check_step(::prctl(PR_CAPBSET_DROP, capability, 0, 0, 0), "drop capabilities"));
  return ok();
}

Result<void> leave_root_user(gid_t group) {
  uid_t real = 0, effective = 0, saved = 0;
  MK_TRY(check_step(::getresuid(&real, &effective, &saved), "read the user"));
  if (real != 0 && effective != 0 && saved != 0) return ok();
  MK_TRY(check_step(::setgroups(0, nullptr), "drop supplementary groups"));
  MK_TRY(check_step(::setresgid(group, group, group), "change the group"));
  return check_step(::setresuid(kNobody, kNobody, kNobody), "change to user 65534");
}

Result<void> set_sandbox_limits([[maybe_unused]] std::uint64_t memory_bytes) {
  const rlimit files{kSandboxDescriptors, kSandboxDescriptors}, none{0, 0};
  ::setrlimit(RLIMIT_NOFILE, &files);  // an unprivileged user keeps a lower limit
#ifndef MK_HAS_SANITIZER
  rlimit memory{};
  MK_TRY(check_step(::getrlimit(RLIMIT_AS, &memory), "read the memory limit"));
  memory.rlim_cur = memory.rlim_max = std::min(memory.rlim_cur, static_cast<rlim_t>(memory_bytes));
  MK_TRY(check_step(::setrlimit(RLIMIT_AS, &memory), "limit memory"));
#endif
  return check_step(::setrlimit(RLIMIT_CORE, &none), "disable core dumps");
}

Result<void> install_syscall_filter(NetworkAccess network) {
  std::vector<sock_filter> filter = make_syscall_filter(network);
  const sock_fprog program{static_cast<unsigned short>(filter.size()), filter.data()};
  const int result = ::prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program, 0, 0);
  if (result != 0 && errno == EINVAL)
    return Error(Reason::kInternalError,
                 "seccomp filters are not available; run mk on a kernel with CONFIG_SECCOMP_FILTER, and not "
                 "under qemu-user");
  return check_step(result, "install the seccomp filter");
}

Result<void> confine(const Sandbox& sandbox) {
  MK_TRY(set_sandbox_limits(sandbox.memory_bytes));
  const bool is_privileged = has_capability(CAP_SYS_ADMIN);
  if (is_privileged) MK_TRY(enter_empty_root(CLONE_NEWNS));
  MK_TRY(drop_bounding_set());
  MK_TRY(leave_root_user(sandbox.group));
  if (!is_privileged) {
    if (const auto entered = enter_empty_root(CLONE_NEWUSER | CLONE_NEWNS); !entered.ok())
      Log("sandbox").warn("only seccomp keeps this process from files: it may not create a user namespace",
                          "process", sandbox.name, "error", entered.error().message());
    MK_TRY(drop_bounding_set());  // a new user namespace begins with all capabilities
  }
  CapabilitySets none;
  MK_TRY(check_step(::syscall(SYS_capset, &none.header, none.data), "drop capabilities"));
  // A change of credentials resets the next two.
  MK_TRY(check_step(::prctl(PR_SET_DUMPABLE, 0, 0, 0, 0), "disable ptrace and core dumps"));
  if (!sandbox.outlives_parent)
    MK_TRY(check_step(::prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0), "end with the parent"));
  MK_TRY(check_step(::prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), "set no_new_privs"));
  return install_syscall_filter(sandbox.network);
}

}  // namespace

Result<void> enter_sandbox(const Sandbox& sandbox) {
  const std::string name = std::string("mk-") + sandbox.name;
  ::prctl(PR_SET_NAME, c_string(name));
  auto confined = confine(sandbox);
  if (!confined.ok()) return std::move(confined).error().wrap(name + " cannot enter its sandbox");
  return ok();
}

Result<void> enter_workspace(const Sandbox& sandbox, uid_t user) {
  ::prctl(PR_SET_NAME, c_string(std::string("mk-") + sandbox.name));
  MK_TRY(check_step(::prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0), "end with the parent"));
  std::ofstream("/proc/self/oom_score_adj") << 1000;
  MK_TRY(check_step(::unshare(CLONE_NEWNS | CLONE_NEWPID), "create namespaces"));
  MK_TRY(check_step(sys::mount(nullptr, "/", nullptr, MS_REC | MS_SLAVE, nullptr), "stop mount propagation"));
  MK_TRY(check_step(sys::mount("mk", "/tmp", "tmpfs", MS_NOSUID | MS_NODEV | MS_NOEXEC,
                               "size=8m,mode=700,uid=" + std::to_string(user)),
                    "mount a private /tmp"));
  const pid_t child = ::fork();
  if (child < 0) return check_step(child, "create a process");
  if (child > 0) ::_exit(::waitpid(child, nullptr, 0) == child ? 0 : 1);
  limit_heap(sandbox.memory_bytes);
  const rlimit no_core{0, 0};
  MK_TRY(check_step(::setrlimit(RLIMIT_CORE, &no_core), "disable core dumps"));
  MK_TRY(drop_bounding_set());
  MK_TRY(check_step(::setgroups(0, nullptr), "drop supplementary groups"));
  MK_TRY(check_step(::setresgid(user, user, user), "change the group"));
  MK_TRY(check_step(::setresuid(user, user, user), "change the user"));
  CapabilitySets none;
  MK_TRY(check_step(::syscall(SYS_capset, &none.header, none.data), "drop capabilities"));
  MK_TRY(check_step(::prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0), "end with the parent"));
  MK_TRY(check_step(::prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), "set no_new_privs"));
  return check_step(sys::chdir("/tmp"), "enter /tmp");
}

void limit_heap([[maybe_unused]] std::uint64_t bytes) {
#ifndef MK_HAS_SANITIZER
  const rlimit limit{static_cast<rlim_t>(bytes), static_cast<rlim_t>(bytes)};
  ::setrlimit(RLIMIT_DATA, &limit);  // fails only if a lower limit is in force
  std::set_new_handler([] { ::_exit(1); });
#endif
}

std::vector<std::string> sandbox_environment() {
  constexpr std::string_view kPrefixes[] = {"GLIBC_TUNABLES=", "LD_LIBRARY_PATH=", "MALLOC_",      "OPENSSL_",
                                            "ASAN_OPTIONS=",   "UBSAN_OPTIONS=",   "TSAN_OPTIONS="};
  std::vector<std::string> out;
  for (char** each = environ; *each != nullptr; ++each)
    for (const std::string_view prefix : kPrefixes)
      if (std::string_view(*each).starts_with(prefix)) out.emplace_back(*each);
  return out;
}

}  // namespace mk::rt

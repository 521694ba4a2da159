#include "images/id_mapping.h"

#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include "mk/base/files.h"
#include "mk/base/sys.h"
#include "mk/host/fs.h"
#include "mk/runtime/runtime.h"
#include "names/runtime.h"

namespace mk::runtime {
namespace {

// Shares our memory and, for a moment, our stack frame: nothing but system calls, none of which sets errno.
int wait_to_be_killed(void* parent) {
  ::syscall(SYS_prctl, PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
  while (::syscall(SYS_getppid) == *static_cast<const pid_t*>(parent))
    ::syscall(SYS_ppoll, nullptr, 0, nullptr, nullptr, 0);  // pause(2), which ARM does not have
  return 0;
}

// A user namespace exists while somebody is in it or has it open.
Result<UniqueFd> open_user_namespace(std::int64_t first_user) {
  alignas(16) char stack[8192];
  pid_t parent = ::getpid();
  const pid_t child =
      ::clone(wait_to_be_killed, stack + sizeof stack, CLONE_VM | CLONE_NEWUSER | SIGCHLD, &parent);
  if (child < 0) return sys_error("make", "a user namespace");
  const std::string process = "/proc/" + std::to_string(child);
  const std::string map = "0 " + std::to_string(first_user) + " " + std::to_string(kPodUsers);
  Result<void> mapped = ok();
  for (const char* file : {"/uid_map", "/gid_map"}) {
    const UniqueFd fd(sys::open(process + file, O_WRONLY | O_CLOEXEC));
    if (mapped.ok() && (!fd || !write_fully(fd.get(), map))) mapped = sys_error("write", process + file);
  }
  UniqueFd out(sys::open(process + "/ns/user", O_RDONLY | O_CLOEXEC));
  if (mapped.ok() && !out) mapped = sys_error("open", process + "/ns/user");
  ::kill(child, SIGKILL);
  ::waitpid(child, nullptr, 0);
  if (!mapped.ok()) return std::move(mapped).error();
  return out;
}

Result<void> make_target(int source, const std::string& target) {
  struct stat info;
  if (::fstat(source, &info) != 0) return sys_error("stat the source of", target);
  if (S_ISDIR(info.st_mode)) return make_dirs(target);
  MK_TRY(make_dirs(target.substr(0, target.rfind('/'))));
  const UniqueFd file(sys::open(target, O_WRONLY | O_CREAT | O_CLOEXEC, 0644));
  return file ? ok() : Result<void>(sys_error("create", target));
}

}  // namespace

Result<void> bind_mapped(const std::string& source, const std::string& target, std::int64_t first_user) {
  const UniqueFd tree(
      ::open_tree(AT_FDCWD, c_string(source), OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_RECURSIVE));
  if (!tree) return sys_error("open", source);
  MK_ASSIGN(const UniqueFd users, open_user_namespace(first_user));
  mount_attr attributes{};
  attributes.attr_set = MOUNT_ATTR_IDMAP;
  attributes.userns_fd = static_cast<std::uint64_t>(users.get());
  if (::mount_setattr(tree.get(), "", AT_EMPTY_PATH, &attributes, sizeof attributes) != 0)
    return errno == EINVAL || errno == ENOSYS || errno == EOPNOTSUPP
               ? Error(Reason::kInvalid, "the kernel cannot map the users of the file system of " + source +
                                             ", which pods with hostUsers: false need")
               : sys_error("map the users of", source);
  MK_TRY(make_target(tree.get(), target));
  if (::move_mount(tree.get(), "", AT_FDCWD, c_string(target), MOVE_MOUNT_F_EMPTY_PATH) != 0)
    return sys_error("mount on", target);
  return ok();
}

}  // namespace mk::runtime

#pragma once

#include <sys/types.h>

#include <cstdint>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "mk/base/result.h"
#include "mk/base/unique_fd.h"

// Confinement for the processes of this executable that parse untrusted bytes.
namespace mk::rt {

enum class NetworkAccess {
  kNone,     // only the descriptors that the process has
  kConnect,  // also new TCP and UDP sockets, and accept on the listeners that it has
  kListen,   // also new listeners, on unprivileged ports
};

struct Sandbox {
  const char* name;  // "dns": the process is started as `mk dns` and is called mk-dns
  std::uint64_t memory_bytes;
  NetworkAccess network;
  bool outlives_parent = false;  // otherwise it is killed when the thread that started it ends
  gid_t group = 65534;           // if it was root
};

// Confines this process, which must have one thread, for the rest of its life: user 65534 if it was root, no
// capabilities, no_new_privs, not dumpable, an empty read-only root in its own mount namespace, a limit on
// its address space, and a seccomp filter under which unlisted system calls fail with ENOSYS. After an error
// the process must exit without reading any input.
//
// A process that lacks CAP_SYS_ADMIN and may not create a user namespace keeps its root directory and logs
// that; the filter allows no call that takes a path. Sanitizers map terabytes, so their builds have no memory
// limit. The process must end with _exit(), because LeakSanitizer needs ptrace.
Result<void> enter_sandbox(const Sandbox& sandbox);

// Confines this process, which must have one thread and CAP_SYS_ADMIN, for running another program with the
// machine's files and network: as `user`, without capabilities, with no_new_privs and a limit on its data, in
// a private /tmp in memory, which becomes the working directory. The call returns in a child that is the
// first process of a PID namespace, so all that it starts ends with this process, and with its parent.
Result<void> enter_workspace(const Sandbox& sandbox, uid_t user);

// Before enter_sandbox(), for a limit that is not constant. It does not count the executable and its
// libraries. An allocation beyond it ends the process at once.
void limit_heap(std::uint64_t bytes);

// The environment for such a process: the settings of the C library, OpenSSL and sanitizers, and no secrets.
std::vector<std::string> sandbox_environment();

// A function that runs in a sandbox and talks to its parent over a stream socket.
struct SandboxedProgram {
  Sandbox sandbox;
  // Must return when `channel` ends. `descriptors` are copies of those that start() was given.
  void (*run)(UniqueFd channel, std::vector<UniqueFd> descriptors);
};

// The first frame (mk/rt/frames.h) from a program. It is empty, or says why the program does not run.
inline constexpr std::uint8_t kSandboxStatusFrame = 0;

// For main(): declares that this executable calls run_sandboxed() for `mk NAME`. Unit tests and fuzz targets
// do not, and run each program on a thread instead.
void enable_sandboxed_processes();
bool has_sandboxed_processes();
[[noreturn]] void run_sandboxed(const SandboxedProgram& program);

// For a program with its own entry point: the descriptors from its parent. Exits if mk did not start it.
std::vector<UniqueFd> inherited_descriptors(const Sandbox& sandbox);

// A running program, as its parent has it. Everything that comes from channel() is untrusted.
class SandboxedProcess {
 public:
  static Result<std::unique_ptr<SandboxedProcess>> start(
      const SandboxedProgram& program, const std::vector<int>& descriptors,
      const std::vector<std::string>& arguments = {},
      std::vector<std::string> environment = sandbox_environment());
  ~SandboxedProcess();  // kills the process and waits for it
  SandboxedProcess(const SandboxedProcess&) = delete;
  SandboxedProcess& operator=(const SandboxedProcess&) = delete;

  int channel() const { return channel_.get(); }
  pid_t pid() const { return pid_; }
  void detach() { pid_ = 0; }  // the destructor only closes the channel

 private:
  explicit SandboxedProcess(UniqueFd channel) : channel_(std::move(channel)) {}

  UniqueFd channel_;
  pid_t pid_ = 0;
  std::thread thread_;
};

}  // namespace mk::rt

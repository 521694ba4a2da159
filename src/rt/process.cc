#include "mk/rt/process.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <initializer_list>

#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/base/wait_status.h"

extern char** environ;

namespace mk::rt {
namespace {

class Pipe {
 public:
  bool open() { return ::pipe2(ends_.data(), O_CLOEXEC) == 0; }
  ~Pipe() { close_read(), close_write(); }
  int read_end() const { return ends_[0]; }
  int write_end() const { return ends_[1]; }
  void close_read() { close(ends_[0]); }
  void close_write() { close(ends_[1]); }

 private:
  static void close(int& fd) {
    if (fd >= 0) ::close(fd);
    fd = -1;
  }
  std::array<int, 2> ends_{-1, -1};
};

Error start_error(const std::string& program, int code) {
  if (code == ENOENT)
    return Error(Reason::kNotFound, "cannot start " + program + ": not found; install it or add it to PATH");
  return Error(Reason::kInternalError, "cannot start " + program + ": " + std::strerror(code));
}

struct Inherited {
  int ours, theirs;
};

Result<pid_t> start(const Command& command, std::initializer_list<Inherited> descriptors) {
  if (std::ranges::any_of(command.argv, has_nul) || has_nul(command.program + command.working_dir) ||
      (command.env && std::ranges::any_of(*command.env, has_nul)))
    return Error(Reason::kInvalid,
                 "cannot start " + command.argv[0] + ": an argument or a variable contains a NUL byte");
  posix_spawn_file_actions_t actions;
  posix_spawnattr_t attributes;
  ::posix_spawn_file_actions_init(&actions);
  ::posix_spawnattr_init(&attributes);
  for (const auto& [ours, theirs] : descriptors) ::posix_spawn_file_actions_adddup2(&actions, ours, theirs);
  // Asio's sockets are not close-on-exec: whoever outlives us would hold our ports.
  ::posix_spawn_file_actions_addclosefrom_np(&actions, STDERR_FILENO + 1);
  if (!command.working_dir.empty())
    ::posix_spawn_file_actions_addchdir_np(&actions, c_string(command.working_dir));
  // Own process group (so that a timeout reaches its children), no signal blocked or ignored.
  sigset_t none, all;
  ::sigemptyset(&none);
  ::sigfillset(&all);
  ::posix_spawnattr_setsigmask(&attributes, &none);
  ::posix_spawnattr_setsigdefault(&attributes, &all);
  ::posix_spawnattr_setflags(&attributes,
                             POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
  auto argv = c_strings(command.argv);
  std::vector<char*> env;
  if (command.env) env = c_strings(*command.env);
  pid_t pid = 0;
  const std::string& wanted = command.program.empty() ? command.argv[0] : command.program;
  const std::string found = find_program(wanted);
  const std::string& program = found.empty() ? wanted : found;
  // posix_spawnp() would also search the relative directories of PATH.
  const int code = program.find('/') == std::string::npos
                       ? ENOENT
                       : ::posix_spawn(&pid, c_string(program), &actions, &attributes, argv.data(),
                                       command.env ? env.data() : environ);
  ::posix_spawn_file_actions_destroy(&actions);
  ::posix_spawnattr_destroy(&attributes);
  if (code != 0) return start_error(wanted, code);
  return pid;
}

void keep(std::string& kept, const char* data, std::size_t size, std::size_t limit) {
  kept.append(data, std::min(size, limit - std::min(limit, kept.size())));
}

// Moves bytes until both outputs are closed or the time is up; false when it was up.
bool exchange(const Command& command, Pipe& in, Pipe& out, Pipe& err, ProcessResult& result) {
  const auto deadline = std::chrono::steady_clock::now() + command.timeout;
  std::string_view input = command.input;
  if (input.empty()) in.close_write();
  while (out.read_end() >= 0 || err.read_end() >= 0) {
    const auto left =
        std::chrono::ceil<std::chrono::milliseconds>(deadline - std::chrono::steady_clock::now());
    if (left.count() <= 0) return false;
    std::array<pollfd, 3> fds{
        {{out.read_end(), POLLIN, 0}, {err.read_end(), POLLIN, 0}, {in.write_end(), POLLOUT, 0}}};
    if (::poll(fds.data(), fds.size(), static_cast<int>(std::min<long long>(left.count(), 60000))) < 0)
      continue;
    char buffer[16384];
    auto drain = [&](const pollfd& fd, Pipe& pipe, std::string& kept) {
      if (fd.fd < 0 || fd.revents == 0) return;
      const ssize_t got = ::read(fd.fd, buffer, sizeof buffer);
      if (got > 0) keep(kept, buffer, static_cast<std::size_t>(got), command.output_max);
      if (got == 0 || (got < 0 && errno != EINTR && errno != EAGAIN)) pipe.close_read();
    };
    drain(fds[0], out, result.out);
    drain(fds[1], err, result.err);
    if (fds[2].fd >= 0 && fds[2].revents != 0) {
      const ssize_t put = ::write(fds[2].fd, input.data(), input.size());
      if (put > 0) input.remove_prefix(static_cast<std::size_t>(put));
      if (input.empty() || (put < 0 && errno != EINTR && errno != EAGAIN)) in.close_write();
    }
  }
  return true;
}

int wait_for(pid_t pid) {
  int status = 0;
  while (::waitpid(pid, &status, 0) < 0 && errno == EINTR) {
  }
  return exit_code_of(status);
}

std::string first_folders, last_folders;

}  // namespace

std::vector<std::string> environment_with(const std::vector<std::string>& variables) {
  std::vector<std::string> out = variables;
  for (char** each = environ; *each != nullptr; ++each) {
    const std::string_view inherited = *each;
    const auto name = inherited.substr(0, inherited.find('=') + 1);
    const auto same = [&](const std::string& own) { return own.starts_with(name); };
    if (std::none_of(variables.begin(), variables.end(), same)) out.emplace_back(inherited);
  }
  return out;
}

void set_program_folders(std::string first, std::string last) {
  first_folders = std::move(first);
  last_folders = std::move(last);
}

std::string find_program(const std::string& name) {
  if (name.find('/') != std::string::npos) return sys::access(name, X_OK) == 0 ? name : "";
  const char* path = std::getenv("PATH");
  const std::string folders = first_folders + ":" + (path == nullptr ? "" : path) +
                              ":/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:" + last_folders;
  for (const auto folder : split(folders, ':')) {
    std::string candidate = std::string(folder) + "/" + name;
    if (folder.starts_with('/') && sys::access(candidate, X_OK) == 0) return candidate;
  }
  return "";
}

Result<pid_t> start_process(const Command& command, int input) {
  return start(command, {{input, 0}});
}

Result<ProcessResult> run_process_blocking(const Command& command) {
  MK_ASSERT(!command.argv.empty());
  Pipe in, out, err;
  if (!in.open() || !out.open() || !err.open()) return start_error(command.argv[0], errno);
  ::fcntl(in.write_end(), F_SETFL, O_NONBLOCK);
  // A program that closes its input early must not kill us with SIGPIPE: the process ignores it (cmd/main).
  MK_ASSIGN(const pid_t pid,
            start(command, {{in.read_end(), 0}, {out.write_end(), 1}, {err.write_end(), 2}}));
  in.close_read(), out.close_write(), err.close_write();
  ProcessResult result;
  result.timed_out = !exchange(command, in, out, err, result);
  if (result.timed_out) ::kill(-pid, SIGKILL);
  result.exit_code = wait_for(pid);
  return result;
}

Task<Result<ProcessResult>> run_process(BlockingPool& pool, Command command) {
  auto work = [command = std::move(command)] { return run_process_blocking(command); };
  co_return co_await pool.run(std::move(work));
}

}  // namespace mk::rt

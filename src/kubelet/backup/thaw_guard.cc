#include "backup/thaw_guard.h"

#include <fcntl.h>
#include <sys/wait.h>

#include <array>

#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/sys.h"
#include "mk/host/fs.h"
#include "mk/rt/process.h"

namespace mk::kubelet {
namespace {

// The arguments are the program, the seconds and the paths. mk writes a line to the input after the hook.
constexpr char kUnfreezeScript[] =
    R"(exec >/dev/null 2>&1; p=$1 s=$2; shift 2; thaw() { for f; do "$p" --unfreeze "$f"; done; }; )"
    R"((while sleep 1; do thaw "$@"; done) & read -r _ || sleep "$s"; thaw "$@"; kill 0)";
constexpr auto kLastThawPatience = std::chrono::seconds(5);  // a path may be on a file system that hangs

struct UnfreezeShell {
  pid_t pid;
  UniqueFd input;
};

Result<UnfreezeShell> start_unfreezing(const std::vector<std::string>& paths, rt::Duration timeout) {
  const std::string program = rt::find_program("fsfreeze");
  if (program.empty()) return Error(Reason::kNotFound, "fsfreeze is not installed");
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return sys_error("create", "a pipe");
  const UniqueFd theirs(ends[0]);
  UniqueFd ours(ends[1]);
  rt::Command shell({"sh", "-c", kUnfreezeScript, "mk-unfreeze", program,
                     std::to_string(std::chrono::ceil<std::chrono::seconds>(timeout).count())});
  shell.argv.insert(shell.argv.end(), paths.begin(), paths.end());
  shell.env = std::vector<std::string>{"PATH=/usr/bin:/bin"};
  MK_ASSIGN(const pid_t pid, rt::start_process(shell, theirs.get()));
  return UnfreezeShell{pid, std::move(ours)};
}

}  // namespace

rt::Task<> run_thawed(Context& context, std::vector<std::string> paths, rt::Duration timeout,
                      rt::Task<> hook) {
  if (paths.empty()) co_return co_await std::move(hook);
  const auto shell = co_await context.pool.run([paths, timeout] { return start_unfreezing(paths, timeout); });
  if (!shell.ok())
    Log("kubelet").warn("a disk that a backup hook freezes would stay frozen", "error",
                        shell.error().message());
  co_await std::move(hook);
  if (!shell.ok()) co_return;
  write_fully(shell->input.get(), "\n");
  const auto reap = [pid = shell->pid] {
    while (::waitpid(pid, nullptr, 0) < 0 && errno == EINTR) {
    }
  };
  co_await rt::race(context.pool.run(reap), context.clock.sleep_for(kLastThawPatience));
}

}  // namespace mk::kubelet

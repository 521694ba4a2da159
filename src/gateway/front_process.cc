#include "front_process.h"

#include <signal.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdlib>
#include <cstring>

#include "mk/base/strings.h"
#include "mk/rt/frames.h"
#include "mk/rt/process.h"
#include "mk/rt/sandbox.h"
#include "table.h"

namespace mk::gateway {
namespace {

constexpr std::size_t kReplyMax = 512 << 10;  // enough for a list of all ports

}  // namespace

rt::Task<Result<std::unique_ptr<FrontProcess>>> FrontProcess::start(std::string bind_address) {
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0)
    co_return Error(Reason::kInternalError, std::string("cannot make a socket: ") + std::strerror(errno));
  rt::AsyncFd ours(co_await rt::this_executor(), ends[0]);
  rt::Command command(
      {"mk", "gateway", std::move(bind_address), std::to_string(kHttpPort), std::to_string(kHttpsPort)});
  command.program = "/proc/self/exe";  // this very program, also when its file has been replaced
  command.env = rt::sandbox_environment();
  // malloc has a quick way for seven blocks of a size, and many requests that begin and end together need
  // more: a twentieth of their time. It is told otherwise only by the environment; who has set that knows
  // better.
  if (std::getenv("GLIBC_TUNABLES") == nullptr)
    command.env->emplace_back("GLIBC_TUNABLES=glibc.malloc.tcache_count=256");
  const auto pid = rt::start_process(command, ends[1]);
  ::close(ends[1]);
  if (!pid.ok()) co_return Error(pid.error());
  std::unique_ptr<FrontProcess> out(new FrontProcess(std::move(ours), *pid));
  MK_CO_ASSIGN(const std::string said, co_await out->hear());
  if (!said.empty()) co_return Error(Reason::kConflict, rt::printable_text(said));
  co_return out;
}

FrontProcess::~FrontProcess() {
  ::kill(pid_, SIGKILL);
  while (::waitpid(pid_, nullptr, 0) < 0 && errno == EINTR) {
  }
}

rt::Task<Result<std::string>> FrontProcess::hear() {
  std::string said;
  while (!said.ends_with('\n')) {
    MK_CO_ASSIGN(const std::string more, co_await socket_.read_some(4096));
    if (more.empty()) co_return Error(Reason::kInternalError, "the gateway's process has ended");
    said += more;
    if (said.size() > kReplyMax) co_return Error(Reason::kInternalError, "the gateway's reply is too long");
  }
  said.pop_back();
  co_return said;
}

rt::Task<Result<std::set<int>>> FrontProcess::tell(std::string line) {
  line.push_back('\n');
  MK_CO_TRY(co_await socket_.write_all(std::move(line)));
  MK_CO_ASSIGN(const std::string said, co_await hear());
  std::set<int> taken;
  for (const auto word : split(said, ' '))
    if (const auto port = parse_int(word)) taken.insert(static_cast<int>(*port));
  co_return taken;
}

void FrontProcess::finish() {
  ::shutdown(socket_.native(), SHUT_WR);
}

// It says nothing unasked.
rt::Task<> FrontProcess::ended() {
  (void)co_await socket_.read_some(1);
  co_await rt::yield();  // who was cancelled got an error above, and has seen no end
}

}  // namespace mk::gateway

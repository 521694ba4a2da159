#include "mk/rt/sandbox.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <catch2/catch.hpp>

#include <functional>

#include "mk/rt/frames.h"
#include "mk/rt/random.h"
#include "syscall_filter.h"

using namespace mk;
using namespace mk::rt;

namespace {

constexpr std::uint64_t kMemory = 1ULL << 30;
constexpr int kNotEntered = 255;

// The errno of `call` in a sandboxed child, 0 if it succeeds. `prepare` runs before the sandbox is entered.
int errno_in(
    NetworkAccess network, const std::function<long()>& call, const std::function<void()>& prepare = [] {}) {
  const pid_t pid = ::fork();
  if (pid == 0) {
    prepare();
    if (!enter_sandbox({"test", kMemory, network}).ok()) ::_exit(kNotEntered);
    ::_exit(call() < 0 ? errno : 0);
  }
  int status = 0;
  REQUIRE(::waitpid(pid, &status, 0) == pid);
  REQUIRE(WIFEXITED(status));
  return WEXITSTATUS(status);
}

long map_memory(std::size_t size, int protection) {
  return ::mmap(nullptr, size, protection, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0) == MAP_FAILED ? -1 : 0;
}

long open_root() {
  return ::open("/", O_RDONLY | O_CLOEXEC);
}

}  // namespace

TEST_CASE("sandbox: files, programs, other processes and new code are refused with an errno") {
  const auto refusal = [](const std::function<long()>& call) {
    return errno_in(NetworkAccess::kListen, call);
  };
  CHECK(refusal(open_root) == ENOSYS);
  CHECK(refusal([] { return ::access("/", F_OK); }) == ENOSYS);
  CHECK(refusal([] { return ::execl("/nonexistent", "none", nullptr); }) == ENOSYS);
  CHECK(refusal([] { return ::syscall(SYS_unshare, 0); }) == ENOSYS);
  CHECK(refusal([] { return ::syscall(SYS_clone, SIGCHLD, 0, 0, 0, 0); }) == ENOSYS);
  const pid_t parent = ::getpid();
  CHECK(refusal([parent] { return ::kill(parent, 0); }) == ENOSYS);
  CHECK(refusal([parent] { return ::syscall(SYS_tgkill, parent, parent, 0); }) == EPERM);
  CHECK(refusal([] { return ::syscall(SYS_tgkill, ::getpid(), ::getpid(), 0); }) == 0);
  CHECK(refusal([] { return ::ioctl(-1, TIOCSTI, "x"); }) == EPERM);
  CHECK(refusal([] { return ::fcntl(-1, F_SETOWN, 0); }) == EPERM);
  CHECK(refusal([] { return map_memory(4096, PROT_READ | PROT_EXEC); }) == EPERM);
  CHECK(refusal([] { return map_memory(1 << 20, PROT_READ | PROT_WRITE); }) == 0);
#ifndef MK_HAS_SANITIZER
  CHECK(refusal([] { return map_memory(kMemory, PROT_READ | PROT_WRITE); }) == ENOMEM);
#endif
}

TEST_CASE("sandbox: sockets are TCP and UDP, as far as the process needs them") {
  const auto tcp = [] { return ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0); };
  const auto bind = [&] {
    const sockaddr_in address{AF_INET, 0, {htonl(INADDR_LOOPBACK)}, {}};
    return ::bind(tcp(), reinterpret_cast<const sockaddr*>(&address), sizeof address);
  };
  CHECK(errno_in(NetworkAccess::kNone, tcp) == ENOSYS);
  CHECK(errno_in(NetworkAccess::kConnect, tcp) == 0);
  CHECK(errno_in(NetworkAccess::kConnect, bind) == ENOSYS);
  CHECK(errno_in(NetworkAccess::kListen, bind) == 0);
  CHECK(errno_in(NetworkAccess::kListen, [] { return ::socket(AF_UNIX, SOCK_STREAM, 0); }) == EPERM);
  CHECK(errno_in(NetworkAccess::kListen, [] { return ::socket(AF_NETLINK, SOCK_DGRAM, 0); }) == EPERM);
  CHECK(errno_in(NetworkAccess::kListen, [] { return ::socket(AF_INET, SOCK_SEQPACKET, 0); }) == EPERM);
  CHECK(errno_in(NetworkAccess::kListen, [] { return ::socket(AF_INET, SOCK_STREAM, IPPROTO_SCTP); }) ==
        EPERM);
}

TEST_CASE("sandbox: an unprivileged user enters it, and a step that fails is an error") {
  const auto become_user = [] {
    if (::geteuid() == 0 && ::setresuid(1000, 1000, 1000) != 0) ::_exit(kNotEntered);
  };
  CHECK(errno_in(NetworkAccess::kNone, open_root, become_user) == ENOSYS);
  // Inside a sandbox, the calls that make one are refused.
  const auto enter_first = [] { (void)enter_sandbox({"test", kMemory, NetworkAccess::kNone}).ok(); };
  CHECK(errno_in(NetworkAccess::kNone, open_root, enter_first) == kNotEntered);
}

TEST_CASE("sandbox: the environment has no settings of mk") {
  ::setenv("MK_TOKEN", "secret", 1);
  for (const std::string& variable : sandbox_environment()) CHECK_FALSE(variable.starts_with("MK_"));
  ::unsetenv("MK_TOKEN");
  ::setenv("OPENSSL_TEST", "1", 1);
  CHECK_FALSE(sandbox_environment().empty());
  ::unsetenv("OPENSSL_TEST");
}

TEST_CASE("frames: a stream gives the same frames wherever it is cut") {
  const auto random = make_random(23);
  for (int round = 0; round < 200; ++round) {
    std::vector<std::string> sent, received;
    std::string stream;
    for (auto left = random->below(8); left > 0; --left) {
      sent.emplace_back(random->below(65), static_cast<char>(random->below(256)));
      append_frame(stream, 7, sent.back());
    }
    FrameBuffer buffer(64);
    for (std::string_view rest = stream; !rest.empty();) {
      const std::string_view piece = rest.substr(0, 1 + random->below(20));
      buffer.append(piece);
      rest.remove_prefix(piece.size());
      while (const auto frame = buffer.next().value()) received.emplace_back(frame->payload);
    }
    REQUIRE(received == sent);
  }
}

TEST_CASE("frames: sizes and counts beyond the input are refused") {
  std::string stream, payload;
  append_frame(stream, 1, std::string(65, 'x'));
  FrameBuffer buffer(64);
  buffer.append(stream.substr(0, 5));
  CHECK_FALSE(buffer.next().ok());
  append_number(payload, (1ULL << 32) + 1);  // 1 in a 32-bit size_t
  append_text(payload, "a");
  PayloadReader as_text(payload), as_count(payload), as_written(payload);
  CHECK((as_text.text().empty() && !as_text.ok()));
  CHECK((as_count.count() == 0 && !as_count.ok()));
  CHECK((as_written.number() > 1 && as_written.text() == "a" && as_written.is_complete()));
  CHECK(printable_text("a\n\x1b\xff") == "a???");
}

#include <signal.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <cstdio>
#include <cstring>

#include "mk/rt/frames.h"
#include "mk/rt/process.h"
#include "mk/rt/sandbox.h"

namespace mk::rt {
namespace {

constexpr std::size_t kPassedMax = 32;

std::atomic<bool> g_has_sandboxed_verbs{false};

// One byte with descriptors attached (unix(7), SCM_RIGHTS).
struct DescriptorMessage {
  DescriptorMessage() {
    header.msg_iov = &data;
    header.msg_iovlen = 1;
    header.msg_control = control;
    header.msg_controllen = sizeof control;
  }
  DescriptorMessage(const DescriptorMessage&) = delete;

  char byte = 0;
  iovec data{&byte, 1};
  alignas(cmsghdr) char control[CMSG_SPACE(kPassedMax * sizeof(int))]{};
  msghdr header{};
};

bool send_descriptors(int socket, const std::vector<int>& descriptors) {
  MK_ASSERT(descriptors.size() <= kPassedMax);
  DescriptorMessage message;
  const std::size_t size = descriptors.size() * sizeof(int);
  cmsghdr* const rights = CMSG_FIRSTHDR(&message.header);
  rights->cmsg_level = SOL_SOCKET;
  rights->cmsg_type = SCM_RIGHTS;
  rights->cmsg_len = CMSG_LEN(size);
  if (size > 0) std::memcpy(CMSG_DATA(rights), descriptors.data(), size);
  message.header.msg_controllen = size > 0 ? CMSG_SPACE(size) : 0;
  return ::sendmsg(socket, &message.header, MSG_NOSIGNAL) == 1;
}

// The parent has sent them before it started the program, so this does not wait.
std::optional<std::vector<UniqueFd>> receive_descriptors(int socket) {
  DescriptorMessage message;
  if (::recvmsg(socket, &message.header, MSG_CMSG_CLOEXEC | MSG_DONTWAIT) != 1) return std::nullopt;
  std::vector<UniqueFd> out;
  cmsghdr* const rights = CMSG_FIRSTHDR(&message.header);
  for (std::size_t at = 0; rights != nullptr && CMSG_LEN(at) < rights->cmsg_len; at += sizeof(int)) {
    int descriptor = -1;
    std::memcpy(&descriptor, CMSG_DATA(rights) + at, sizeof descriptor);
    out.emplace_back(descriptor);
  }
  if ((message.header.msg_flags & MSG_CTRUNC) != 0) return std::nullopt;
  return out;
}

void run_on_thread(SandboxedProgram program, UniqueFd channel) {
  auto descriptors = receive_descriptors(channel.get());
  if (descriptors && send_frame(channel.get(), kSandboxStatusFrame, ""))
    program.run(std::move(channel), std::move(*descriptors));
}

}  // namespace

void enable_sandboxed_processes() {
  g_has_sandboxed_verbs = true;
}

void run_sandboxed(const SandboxedProgram& program) {
  UniqueFd channel(STDIN_FILENO);
  auto descriptors = receive_descriptors(channel.get());
  if (!descriptors) {
    std::fprintf(stderr, "mk: \"%s\" is an internal command that only mk itself starts\n",
                 program.sandbox.name);
    ::_exit(2);
  }
  const auto entered = enter_sandbox(program.sandbox);
  const std::string status = entered.ok() ? "" : entered.error().message();
  if (!send_frame(channel.get(), kSandboxStatusFrame, status) || !entered.ok()) ::_exit(1);
  program.run(std::move(channel), std::move(*descriptors));
  ::_exit(0);
}

Result<std::unique_ptr<SandboxedProcess>> SandboxedProcess::start(const SandboxedProgram& program,
                                                                  const std::vector<int>& descriptors) {
  std::array<int, 2> ends{-1, -1};
  const bool has_pair = ::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) == 0;
  UniqueFd ours(ends[0]), theirs(ends[1]);
  if (!has_pair || !send_descriptors(ours.get(), descriptors))
    return Error(Reason::kInternalError, std::string("cannot create a socket for mk-") +
                                             program.sandbox.name + ": " + std::strerror(errno));
  std::unique_ptr<SandboxedProcess> out(new SandboxedProcess(std::move(ours)));
  if (!g_has_sandboxed_verbs) {
    out->thread_ = std::thread(run_on_thread, program, std::move(theirs));
    return out;
  }
  Command command({"mk", program.sandbox.name});
  command.program = "/proc/self/exe";  // the same release, even after an upgrade has replaced the file
  command.env = sandbox_environment();
  MK_ASSIGN(out->pid_, start_process(command, theirs.get()));
  return out;
}

SandboxedProcess::~SandboxedProcess() {
  ::shutdown(channel_.get(), SHUT_RDWR);
  if (thread_.joinable()) thread_.join();
  if (pid_ == 0) return;
  ::kill(pid_, SIGKILL);
  while (::waitpid(pid_, nullptr, 0) < 0 && errno == EINTR) {
  }
}

}  // namespace mk::rt

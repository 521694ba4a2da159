#include <signal.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <fstream>

#include "mk/rt/descriptors.h"
#include "mk/rt/frames.h"
#include "mk/rt/process.h"
#include "mk/rt/sandbox.h"

namespace mk::rt {
namespace {

std::atomic<bool> g_has_sandboxed_verbs{false};

void run_on_thread(SandboxedProgram program, UniqueFd channel) {
  auto message = receive_descriptors(channel.get());
  if (message && send_frame(channel.get(), kSandboxStatusFrame, ""))
    program.run(std::move(channel), std::move(message->descriptors));
}

}  // namespace

void enable_sandboxed_processes() {
  g_has_sandboxed_verbs = true;
}

bool has_sandboxed_processes() {
  return g_has_sandboxed_verbs;
}

// The parent has sent them before it started the program.
std::vector<UniqueFd> inherited_descriptors(const Sandbox& sandbox) {
  if (auto message = receive_descriptors(STDIN_FILENO)) return std::move(message->descriptors);
  std::fprintf(stderr, "mk: \"%s\" is an internal command that only mk itself starts\n", sandbox.name);
  ::_exit(2);
}

void run_sandboxed(const SandboxedProgram& program) {
  UniqueFd channel(STDIN_FILENO);
  auto descriptors = inherited_descriptors(program.sandbox);
  // The end of a program without a network fails one piece of work, so it gives up its parent's protection.
  if (program.sandbox.network == NetworkAccess::kNone) std::ofstream("/proc/self/oom_score_adj") << 1000;
  const auto entered = enter_sandbox(program.sandbox);
  const std::string status = entered.ok() ? "" : entered.error().message();
  if (!send_frame(channel.get(), kSandboxStatusFrame, status) || !entered.ok()) ::_exit(1);
  program.run(std::move(channel), std::move(descriptors));
  ::_exit(0);
}

Result<std::unique_ptr<SandboxedProcess>> SandboxedProcess::start(const SandboxedProgram& program,
                                                                  const std::vector<int>& descriptors,
                                                                  const std::vector<std::string>& arguments,
                                                                  std::vector<std::string> environment) {
  UniqueFd ours, theirs;
  MK_ASSIGN(std::tie(ours, theirs), socket_pair());
  if (!send_descriptors(ours.get(), 0, descriptors))
    return Error(Reason::kInternalError, std::string("cannot pass descriptors to mk-") +
                                             program.sandbox.name + ": " + std::strerror(errno));
  std::unique_ptr<SandboxedProcess> out(new SandboxedProcess(std::move(ours)));
  if (!g_has_sandboxed_verbs) {
    out->thread_ = std::thread(run_on_thread, program, std::move(theirs));
    return out;
  }
  Command command({"mk", program.sandbox.name});
  command.program = "/proc/self/exe";  // the same release, even after an upgrade has replaced the file
  command.argv.insert(command.argv.end(), arguments.begin(), arguments.end());
  command.env = std::move(environment);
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

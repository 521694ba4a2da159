#include "throwaway_server.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstddef>
#include <cstdio>
#include <cstdlib>
#include <cstring>

#include "mk/base/files.h"
#include "mk/base/real_path.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/base/unique_fd.h"
#include "mk/node/commands.h"

namespace mk::cmd {
namespace {

constexpr int kStartSeconds = 120, kPollsPerSecond = 50;
constexpr std::size_t kLogTailBytes = 2000;
// The server needs an address for the Service kubernetes, which no pod will use. RFC 5737 reserves this one.
constexpr const char* kUnusedAddress = "192.0.2.1";

Error failure_of(const std::string& action) {
  return {Reason::kInternalError, "cannot " + action + ": " + std::strerror(errno)};
}

// The kernel chooses an abstract name, and attaches the credentials of the sender to each message.
Result<std::string> bind_notification_socket(int socket) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  auto* generic = reinterpret_cast<sockaddr*>(&address);
  socklen_t size = sizeof address;
  const int on = 1;
  if (::setsockopt(socket, SOL_SOCKET, SO_PASSCRED, &on, sizeof on) != 0 ||
      ::bind(socket, generic, sizeof address.sun_family) != 0 || ::getsockname(socket, generic, &size) != 0)
    return failure_of("create a socket");
  return "@" + std::string(address.sun_path + 1, size - offsetof(sockaddr_un, sun_path) - 1);
}

// The server must know its port before it listens. A bound socket keeps the port from other clusters, and
// SO_REUSEADDR lets the server listen on it.
Result<int> reserve_port(int socket) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  auto* generic = reinterpret_cast<sockaddr*>(&address);
  socklen_t size = sizeof address;
  const int on = 1;
  if (::bind(socket, generic, size) != 0 ||
      ::setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
      ::getsockname(socket, generic, &size) != 0)
    return failure_of("get a port of 127.0.0.1");
  return ntohs(address.sin_port);
}

bool has_reported_ready(int socket, pid_t sender) {
  std::array<char, 256> text{};
  alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof(ucred))> control{};
  iovec part{text.data(), text.size()};
  msghdr message{};
  message.msg_iov = &part;
  message.msg_iovlen = 1;
  message.msg_control = control.data();
  message.msg_controllen = control.size();
  const ssize_t size = ::recvmsg(socket, &message, MSG_DONTWAIT);
  const cmsghdr* header = size > 0 ? CMSG_FIRSTHDR(&message) : nullptr;
  if (header == nullptr || header->cmsg_type != SCM_CREDENTIALS) return false;
  ucred credentials{};
  std::memcpy(&credentials, CMSG_DATA(header), sizeof credentials);
  return credentials.pid == sender &&
         std::string_view(text.data(), static_cast<std::size_t>(size)) == "READY=1";
}

// A session of its own keeps Ctrl-C away from the server, so the program can still clean up through the API.
[[noreturn]] void become_server(instance::Options options, int log, const std::string& socket, pid_t parent) {
  sigset_t none;
  sigemptyset(&none);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
  ::setsid();
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (::getppid() != parent) std::_Exit(1);
  const UniqueFd nothing(sys::open("/dev/null", O_RDONLY | O_CLOEXEC));
  ::dup2(nothing.get(), STDIN_FILENO);
  ::dup2(log, STDOUT_FILENO);
  ::dup2(log, STDERR_FILENO);
  sys::setenv("NOTIFY_SOCKET", socket, 1);
  ::unsetenv("WATCHDOG_USEC");
  std::_Exit(node::run_server(std::move(options)));
}

}  // namespace

ThrowawayServer::~ThrowawayServer() {
  if (pid_ > 0 && ::kill(pid_, SIGKILL) == 0) ::waitpid(pid_, nullptr, 0);
  if (directory_.empty()) return;
  if (const auto removed = remove_tree(directory_); !removed.ok())
    std::fprintf(stderr, "mk run: %s\n", removed.error().message().c_str());
}

Result<void> ThrowawayServer::start(instance::Options options, std::string log_file) {
  const char* const given = std::getenv("TMPDIR");
  const std::string parent = given == nullptr || *given == '\0' ? "/tmp" : given;
  std::string pattern = parent + "/mk-run-XXXXXX";
  if (::mkdtemp(pattern.data()) == nullptr) return failure_of("create a directory in " + parent);
  directory_ = real_path(pattern);
  log_file_ = log_file.empty() ? directory_ + "/mk.log" : std::move(log_file);
  const UniqueFd log(sys::open(log_file_, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
  if (!log) return failure_of("open " + log_file_);
  const UniqueFd notifications(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  MK_ASSIGN(const std::string socket, bind_notification_socket(notifications.get()));

  options.is_throwaway = options.disable_agent = options.disable_snapshots = true;
  options.data_dir = directory_ + "/data";
  options.write_kubeconfig = kubeconfig();
  options.bind_address = "127.0.0.1";
  const UniqueFd reservation(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  MK_ASSIGN(options.https_listen_port, reserve_port(reservation.get()));
  options.node_name = "throwaway";
  options.node_ip = {kUnusedAddress};
  const pid_t own = ::getpid();
  pid_ = ::fork();
  if (pid_ < 0) return failure_of("start the server");
  if (pid_ == 0) become_server(std::move(options), log.get(), socket, own);
  return wait_until_ready(notifications.get());
}

Result<void> ThrowawayServer::wait_until_ready(int notifications) {
  for (int polls = 0; polls < kStartSeconds * kPollsPerSecond;) {
    pollfd readable{notifications, POLLIN, 0};
    if (::poll(&readable, 1, 1000 / kPollsPerSecond) <= 0) ++polls;
    if (has_reported_ready(notifications, pid_)) return ok();
    MK_TRY(check_running());
  }
  return Error(Reason::kTimeout, "the cluster is not ready after " + std::to_string(kStartSeconds) +
                                     " s; --log-file keeps the server's log");
}

Result<void> ThrowawayServer::check_running() {
  if (pid_ > 0 && ::waitpid(pid_, nullptr, WNOHANG) == 0) return ok();
  pid_ = -1;
  std::string log = read_file(log_file_).value_or("");
  if (log.size() > kLogTailBytes) log.erase(0, log.find('\n', log.size() - kLogTailBytes) + 1);
  return Error(Reason::kInternalError,
               "the server has exited; its log ends with:\n" + std::string(trim(log)));
}

}  // namespace mk::cmd

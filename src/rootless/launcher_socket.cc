#include "launcher_socket.h"

#include <fmt/format.h>
#include <sys/socket.h>

#include <array>
#include <optional>

#include "mk/base/strings.h"
#include "mk/net/handover.h"
#include "mk/net/udp_relay.h"
#include "mk/netlink/sysctl.h"
#include "mk/rt/descriptors.h"

namespace mk::rootless {
namespace {

// An answer begins with one of these. A port or an error's message follows.
constexpr char kDone = '+', kRefused = '-';
constexpr std::size_t kPacketMax = 4096;
constexpr int kPrivilegedPortOffset = 10000;  // as in k3s

void send_packet(int socket, const std::string& text) {
  (void)::send(socket, text.data(), text.size(), MSG_NOSIGNAL);  // the next receive notices a closed socket
}

std::string receive_packet(int socket) {
  std::array<char, kPacketMax> buffer{};
  const ssize_t size = ::recv(socket, buffer.data(), buffer.size(), 0);
  return {buffer.data(), size > 0 ? static_cast<std::size_t>(size) : 0};
}

Result<void> outcome_of(const std::string& packet) {
  if (packet.starts_with(kDone)) return ok();
  return Error(Reason::kInternalError,
               packet.empty() ? "a process of rootless mk has ended unexpectedly" : packet.substr(1));
}

// "tcp 127.0.0.1 8080"
Result<HostSocket> bind_host_socket(const std::string& request) {
  const auto words = split(request, ' ');
  const auto wanted = words.size() == 3 ? parse_int(words[2]) : std::nullopt;
  if (!wanted || *wanted < 1 || *wanted > 65535) return Error(Reason::kBadRequest, "the port is not valid");
  const auto unprivileged =
      parse_int(netlink::read_sysctl("net/ipv4/ip_unprivileged_port_start").value_or("")).value_or(1024);
  HostSocket out;
  out.port = static_cast<int>(*wanted < unprivileged ? *wanted + kPrivilegedPortOffset : *wanted);
  const std::string address(words[1]);
  rt::Loop loop;
  MK_ASSIGN(out.socket, words[0] == "udp" ? net::bind_relay_socket(address, out.port)
                                          : net::bind_tcp(loop, address, out.port));
  return out;
}

}  // namespace

void send_outcome(int socket, const Result<void>& outcome) {
  send_packet(socket, outcome.ok() ? std::string(1, kDone) : kRefused + outcome.error().message());
}

Result<void> receive_outcome(int socket) {
  return outcome_of(receive_packet(socket));
}

rt::Task<Result<HostSocket>> request_host_socket(rt::AsyncFd& launcher, bool is_udp, std::string address,
                                                 int port) {
  MK_CO_TRY(co_await launcher.write_all(fmt::format("{} {} {}", is_udp ? "udp" : "tcp", address, port)));
  MK_CO_ASSIGN(const std::string answer, co_await launcher.read_some(kPacketMax));
  MK_CO_TRY(outcome_of(answer));
  auto passed = co_await rt::await_descriptors(launcher);
  if (!passed || passed->descriptors.size() != 1)
    co_return Error(Reason::kInternalError,
                    "the launcher's socket did not arrive; mk may have too many open files");
  co_return HostSocket{std::move(passed->descriptors.front()),
                       static_cast<int>(parse_int(answer.substr(1)).value_or(0))};
}

bool answer_host_socket(int socket) {
  const std::string request = receive_packet(socket);
  if (request.empty()) return false;
  const auto bound = bind_host_socket(request);
  if (!bound.ok()) {
    send_outcome(socket, bound.error());
    return true;
  }
  send_packet(socket, kDone + std::to_string(bound->port));
  return rt::send_descriptors(socket, kDone, {bound->socket.get()});
}

}  // namespace mk::rootless

#include <arpa/inet.h>
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <catch2/catch.hpp>
#include <cerrno>
#include <cstdlib>
#include <string_view>

#include "network/namespaces.h"
#include "skip.h"

namespace mk::testing {

namespace {

constexpr int kWaitMs = 1000;

int own_namespace() {
  return open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC);
}

// All sockets are IPv6's, which speak IPv4 too: to addresses written like this.
constexpr std::string_view kIpv4Inside = "::ffff:";

sockaddr_in6 address_of(const std::string& ip, int port) {
  sockaddr_in6 address{};
  address.sin6_family = AF_INET6;
  address.sin6_port = htons(static_cast<std::uint16_t>(port));
  const bool v4 = ip.find(':') == std::string::npos;
  if (ip != "0.0.0.0")
    inet_pton(AF_INET6, ((v4 ? std::string(kIpv4Inside) : "") + ip).c_str(), &address.sin6_addr);
  return address;
}

std::string text_of(const sockaddr_in6& address) {
  std::array<char, INET6_ADDRSTRLEN> text{};
  const std::string out = inet_ntop(AF_INET6, &address.sin6_addr, text.data(), text.size());
  return out.starts_with(kIpv4Inside) ? out.substr(kIpv4Inside.size()) : out;
}

bool readable(int fd, int milliseconds, short events = POLLIN) {
  pollfd item{fd, events, 0};
  return poll(&item, 1, milliseconds) == 1;
}

std::string failure(int code) {
  if (code == ECONNREFUSED) return "refused";
  return code == ENETUNREACH || code == EHOSTUNREACH ? "unreachable" : "error " + std::to_string(code);
}

std::string read_answer(int fd) {
  std::array<char, 200> data{};
  if (!readable(fd, kWaitMs)) return "timeout";
  const auto size = recv(fd, data.data(), data.size(), 0);
  return size < 0 ? failure(errno) : std::string(data.data(), static_cast<std::size_t>(size));
}

}  // namespace

bool skipped() {
  bool can = false;
  std::thread([&] { can = unshare(CLONE_NEWNET) == 0; }).join();
  if (geteuid() == 0 && can) return false;
  mk::skip("needs root to make network namespaces");
  return true;
}

Namespace::Namespace() {
  std::thread([&] {
    if (unshare(CLONE_NEWNET) == 0) fd_ = own_namespace();
  }).join();
  REQUIRE(fd_ >= 0);
}
Namespace::~Namespace() {
  close(fd_);
}
std::string Namespace::path() const {
  return "/proc/" + std::to_string(getpid()) + "/fd/" + std::to_string(fd_);
}

void Namespace::run(const std::function<void()>& work) const {
  std::thread([&] {
    if (setns(fd_, CLONE_NEWNET) != 0) std::abort();
    work();
  }).join();
}

void Namespace::sh(const std::string& commands) const {
  int code = -1;
  run([&] { code = std::system(("set -e; " + commands).c_str()); });
  INFO(commands);
  REQUIRE(code == 0);
}

void Namespace::connect(const std::string& device, const std::string& master, const std::string& address,
                        const std::string& gateway) const {
  testing::sh("ip link add " + device + " type veth peer name eth0 netns " + path() + "; ip link set " +
              device + " up " + master);
  sh("ip link set lo up; ip link set eth0 up; ip addr add " + address +
     " dev eth0; ip route add default via " + gateway);
}

NodeScope::NodeScope() : before_(own_namespace()) {
  REQUIRE(unshare(CLONE_NEWNET) == 0);
}
NodeScope::~NodeScope() {
  if (setns(before_, CLONE_NEWNET) != 0) std::abort();  // never go on in the wrong namespace
  close(before_);
}

void sh(const std::string& commands) {
  INFO(commands);
  REQUIRE(std::system(("set -e; " + commands).c_str()) == 0);
}

std::string output_of(const std::string& command) {
  std::string out;
  FILE* pipe = popen(command.c_str(), "r");
  std::array<char, 4096> data{};
  for (std::size_t size; pipe && (size = fread(data.data(), 1, data.size(), pipe)) > 0;)
    out.append(data.data(), size);
  if (pipe) pclose(pipe);
  return out;
}

Server::Server(const Namespace* where, std::string name, int port, const std::string& ip)
    : name_(std::move(name)) {
  const auto open_sockets = [&] {
    const int on = 1;
    auto address = address_of(ip, port);
    tcp_ = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
    udp_ = socket(AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    setsockopt(tcp_, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    for (int fd : {tcp_, udp_})
      if (bind(fd, reinterpret_cast<sockaddr*>(&address), sizeof address) != 0) std::perror("bind");
    listen(tcp_, 64);
  };
  if (where)
    where->run(open_sockets);
  else
    open_sockets();
  thread_ = std::thread([this] { serve(); });
}

Server::~Server() {
  stop_ = true;
  thread_.join();
  close(tcp_);
  close(udp_);
}

void Server::serve() {
  while (!stop_) {
    std::array<pollfd, 2> items{pollfd{tcp_, POLLIN, 0}, pollfd{udp_, POLLIN, 0}};
    if (poll(items.data(), items.size(), 20) < 1) continue;
    sockaddr_in6 from{};
    socklen_t size = sizeof from;
    auto* peer = reinterpret_cast<sockaddr*>(&from);
    if (items[0].revents) {
      const int fd = accept(tcp_, peer, &size);
      const std::string answer = name_ + " " + text_of(from);
      if (fd >= 0) (void)!write(fd, answer.data(), answer.size());
      if (fd >= 0) close(fd);
    }
    if (items[1].revents) {
      std::array<char, 64> data{};
      if (recvfrom(udp_, data.data(), data.size(), 0, peer, &size) < 0) continue;
      const std::string answer = name_ + " " + text_of(from);
      sendto(udp_, answer.data(), answer.size(), 0, peer, size);
    }
  }
}

std::string call_tcp(const std::string& ip, int port) {
  const int fd = socket(AF_INET6, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  const auto address = address_of(ip, port);
  std::string answer;
  if (connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 && errno != EINPROGRESS) {
    answer = failure(errno);
  } else if (!readable(fd, kWaitMs, POLLOUT)) {
    answer = "timeout";
  } else {
    int code = 0;
    socklen_t size = sizeof code;
    getsockopt(fd, SOL_SOCKET, SO_ERROR, &code, &size);
    answer = code != 0 ? failure(code) : read_answer(fd);
  }
  close(fd);
  return answer;
}

UdpClient::UdpClient() : fd_(socket(AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0)) {
  const auto any = address_of("0.0.0.0", 0);
  (void)!bind(fd_, reinterpret_cast<const sockaddr*>(&any), sizeof any);
}
UdpClient::~UdpClient() {
  close(fd_);
}

std::string UdpClient::call(const std::string& ip, int port) {
  const auto address = address_of(ip, port);
  if (connect(fd_, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) return failure(errno);
  if (send(fd_, "x", 1, 0) < 0 && send(fd_, "x", 1, 0) < 0) return failure(errno);
  return read_answer(fd_);
}

void flood_udp(const std::string& ip, int port, const std::atomic<bool>& done) {
  const auto address = address_of(ip, port);
  const int fd = socket(AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  for (int i = 0; i < 10'000'000 && (i == 0 || !done); ++i)
    sendto(fd, "x", 1, 0, reinterpret_cast<const sockaddr*>(&address), sizeof address);
  close(fd);
}

std::string in(const Namespace& where, const std::function<std::string()>& work) {
  std::string out;
  where.run([&] { out = work(); });
  return out;
}

}  // namespace mk::testing

#include "mk/net/udp_relay.h"

#include <netinet/in.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <list>
#include <map>
#include <tuple>

#include "listen.h"
#include "mk/base/strings.h"
#include "mk/rt/event.h"
#include "mk/rt/fd.h"
#include "mk/rt/group.h"

namespace mk::net {
namespace {

using UdpEndpoint = boost::asio::ip::udp::endpoint;

constexpr auto kUdpSessionTime = std::chrono::minutes(1);
constexpr int kDatagramsPerTurn = 32;

UniqueFd udp_socket_for(const UdpEndpoint& endpoint) {
  return UniqueFd(::socket(endpoint.protocol().family(), SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
}

UniqueFd connect_udp(const UdpTarget& target) {
  const auto colon = target.endpoint.rfind(':');
  const bool has_brackets = target.endpoint.starts_with('[');
  const auto address =
      parse_address(has_brackets ? target.endpoint.substr(1, colon - 2) : target.endpoint.substr(0, colon));
  const auto port = parse_int(std::string_view(target.endpoint).substr(colon + 1));
  if (!address.ok() || !port) return {};
  const UdpEndpoint remote(*address, static_cast<unsigned short>(*port));
  UniqueFd out = udp_socket_for(remote);
  if (out && target.source) {  // after a failure the kernel chooses the source
    const UdpEndpoint local(parse_address(target.source->str()).value(), 0);
    std::ignore = ::bind(out.get(), local.data(), static_cast<socklen_t>(local.size()));
  }
  if (out && ::connect(out.get(), remote.data(), static_cast<socklen_t>(remote.size())) != 0) out.reset();
  return out;
}

// A client's address, and the local one that it sent to, as IP_PKTINFO or IPV6_PKTINFO.
struct ReturnPath {
  UdpEndpoint client;
  alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof(in6_pktinfo))> control = {};
  std::size_t control_size = 0;

  bool operator<(const ReturnPath& other) const {
    return std::tie(client, control) < std::tie(other.client, other.control);
  }

  msghdr message(iovec& data, std::size_t name_size) {
    msghdr out{};
    out.msg_name = client.data();
    out.msg_namelen = static_cast<socklen_t>(name_size);
    out.msg_iov = &data;
    out.msg_iovlen = 1;
    out.msg_control = control.data();
    out.msg_controllen = control_size;
    return out;
  }

  ssize_t receive(int socket, std::string& buffer) {
    iovec data{buffer.data(), buffer.size()};
    control_size = control.size();
    msghdr header = message(data, client.capacity());
    const ssize_t size = ::recvmsg(socket, &header, 0);
    control_size = header.msg_controllen;
    // The routes choose the interface of a response.
    if (cmsghdr* info = size < 0 ? nullptr : CMSG_FIRSTHDR(&header))
      std::memset(CMSG_DATA(info) + (info->cmsg_level == IPPROTO_IP ? offsetof(in_pktinfo, ipi_ifindex)
                                                                    : offsetof(in6_pktinfo, ipi6_ifindex)),
                  0, sizeof(int));
    return size;
  }

  // A full buffer drops the datagram, as the network may.
  void send(int socket, std::string& buffer, std::size_t size) {
    iovec data{buffer.data(), size};
    const msghdr header = message(data, client.size());
    (void)::sendmsg(socket, &header, 0);
  }
};

class UdpRelayImpl final : public UdpRelay {
 public:
  UdpRelayImpl(rt::Loop& loop, rt::Clock& clock, UniqueFd socket,
               std::function<std::optional<UdpTarget>()> choose)
      : loop_(loop),
        clock_(clock),
        socket_(loop.executor(), socket.release()),
        choose_(std::move(choose)),
        group_(loop.executor()) {
    group_.spawn_contained("network", "UDP relay", pass_requests());
    group_.spawn_contained("network", "UDP sessions", expire());
  }

  rt::Task<> stop() override {
    while (!by_age_.empty()) end(by_age_.front());
    socket_.close();
    is_stopped_ = true;
    return group_.stop();
  }

 private:
  struct Session;
  using SessionPtr = std::shared_ptr<Session>;
  struct Session {
    ReturnPath path;
    rt::AsyncFd target;
    rt::MonoTime deadline;
    std::list<SessionPtr>::iterator place = {};  // in `by_age_`
    bool is_open = true;
  };

  SessionPtr session_for(const ReturnPath& path) {
    if (const auto found = sessions_.find(path); found != sessions_.end()) return found->second;
    const auto target = choose_();
    UniqueFd socket = target ? connect_udp(*target) : UniqueFd();
    if (!socket) return nullptr;
    if (sessions_.size() >= kSessionsMax) end(by_age_.front());
    auto out = std::make_shared<Session>(
        Session{path, rt::AsyncFd(loop_.executor(), socket.release()), clock_.mono() + kUdpSessionTime});
    out->place = by_age_.insert(by_age_.end(), out);
    sessions_.emplace(path, out);
    group_.spawn_contained("network", "UDP session", pass_responses(out));
    opened_.notify_all();
    return out;
  }

  void end(SessionPtr session) {  // NOLINT(performance-unnecessary-value-param): the lists drop their copies
    if (!std::exchange(session->is_open, false)) return;
    sessions_.erase(session->path);
    by_age_.erase(session->place);
    session->target.close();
  }

  rt::Task<> pass_requests() {
    for (int turn = 1; !is_stopped_; turn = turn % kDatagramsPerTurn + 1) {
      ReturnPath path;
      const ssize_t size = path.receive(socket_.native(), buffer_);
      if (size < 0 && errno == EAGAIN) {
        if (!(co_await socket_.wait_readable()).ok()) co_return;
        continue;
      }
      const SessionPtr session = size < 0 ? nullptr : session_for(path);
      if (session &&
          ::send(session->target.native(), buffer_.data(), static_cast<std::size_t>(size), 0) < 0 &&
          errno != EAGAIN && errno != EMSGSIZE)
        end(session);
      if (turn == kDatagramsPerTurn) co_await rt::yield();
    }
  }

  rt::Task<> pass_responses(SessionPtr session) {
    for (int turn = 1; session->is_open; turn = turn % kDatagramsPerTurn + 1) {
      const ssize_t size = ::recv(session->target.native(), buffer_.data(), buffer_.size(), 0);
      if (size < 0) {
        if (errno != EAGAIN) break;
        if (!(co_await session->target.wait_readable()).ok()) break;
        continue;
      }
      session->path.send(socket_.native(), buffer_, static_cast<std::size_t>(size));
      session->deadline = clock_.mono() + kUdpSessionTime;
      by_age_.splice(by_age_.end(), by_age_, session->place);
      if (turn == kDatagramsPerTurn) co_await rt::yield();
    }
    end(session);
  }

  rt::Task<> expire() {
    for (;;) {
      while (by_age_.empty()) co_await opened_.wait();
      co_await clock_.sleep_until(by_age_.front()->deadline);
      while (!by_age_.empty() && by_age_.front()->deadline <= clock_.mono()) end(by_age_.front());
    }
  }

  rt::Loop& loop_;
  rt::Clock& clock_;
  rt::AsyncFd socket_;
  const std::function<std::optional<UdpTarget>()> choose_;
  std::string buffer_ = std::string(64 << 10, '\0');  // nobody holds its content across an await
  std::map<ReturnPath, SessionPtr> sessions_;
  std::list<SessionPtr> by_age_;  // by deadline
  bool is_stopped_ = false;
  rt::Event opened_;
  rt::Group group_;
};

}  // namespace

Result<UniqueFd> bind_relay_socket(const std::string& address, int port) {
  MK_ASSIGN(const auto ip, parse_address(address));
  const UdpEndpoint local(ip, static_cast<unsigned short>(port));
  UniqueFd out = udp_socket_for(local);
  const auto set = [&out](int level, int option, int value) {
    return ::setsockopt(out.get(), level, option, &value, sizeof value) == 0;
  };
  const bool is_prepared =
      out && (ip.is_v4() ? set(IPPROTO_IP, IP_PKTINFO, 1)
                         : set(IPPROTO_IPV6, IPV6_RECVPKTINFO, 1) && set(IPPROTO_IPV6, IPV6_V6ONLY, 0));
  if (is_prepared && ::bind(out.get(), local.data(), static_cast<socklen_t>(local.size())) == 0) return out;
  return bind_error(address, port, {errno, boost::system::system_category()}, "");
}

std::unique_ptr<UdpRelay> relay_udp(rt::Loop& loop, rt::Clock& clock, UniqueFd socket,
                                    std::function<std::optional<UdpTarget>()> choose) {
  return std::make_unique<UdpRelayImpl>(loop, clock, std::move(socket), std::move(choose));
}

}  // namespace mk::net

#include "mk/net/datagram.h"

#include <boost/asio/ip/v6_only.hpp>
#include <boost/asio/redirect_error.hpp>
#include <boost/asio/use_awaitable.hpp>

#include "listen.h"
#include "mk/base/log.h"
#include "mk/net/handover.h"
#include "mk/rt/group.h"
#include "raw_stream.h"

namespace mk::net {

namespace asio = boost::asio;
using Udp = asio::ip::udp;

namespace {

constexpr Log kLog("net");

bool would_block(const boost::system::error_code& code) {
  return code == asio::error::would_block || code == asio::error::try_again;
}

class UdpSocketImpl : public UdpSocket {
 public:
  explicit UdpSocketImpl(std::shared_ptr<Udp::socket> socket) : socket_(std::move(socket)) {}
  ~UdpSocketImpl() override {
    boost::system::error_code ignored;
    socket_->close(ignored);
  }

  int port() const override {
    boost::system::error_code code;
    return socket_->local_endpoint(code).port();
  }

  rt::Task<Result<Datagram>> receive() override;
  rt::Task<Result<void>> send(Peer to, std::string data) override;

 private:
  std::shared_ptr<Udp::socket> socket_;
  std::string scratch_ = std::string(64 << 10, '\0');
};

rt::Task<Result<UdpSocket::Datagram>> UdpSocketImpl::receive() {
  auto socket = socket_;
  for (;;) {
    Udp::endpoint from;
    boost::system::error_code code;
    const std::size_t size = socket->receive_from(asio::buffer(scratch_), from, 0, code);
    if (!code) co_return Datagram{Peer{from.address().to_string(), from.port()}, scratch_.substr(0, size)};
    // An earlier answer reached nobody: that is between us and them, not the end of the service.
    if (code == asio::error::connection_refused) continue;
    if (!would_block(code)) co_return Error(Reason::kServiceUnavailable, "udp: " + code.message());
    co_await socket->async_wait(Udp::socket::wait_read, asio::redirect_error(asio::use_awaitable, code));
    if (!socket->is_open()) co_return Error(Reason::kServiceUnavailable, "udp: the socket was closed");
    if (code == asio::error::operation_aborted) rt::throw_cancelled();
  }
}

rt::Task<Result<void>> UdpSocketImpl::send(Peer to, std::string data) {
  auto socket = socket_;
  boost::system::error_code code;
  const auto address = asio::ip::make_address(to.address, code);
  if (code) co_return Error(Reason::kInvalid, "\"" + to.address + "\" is not an IP address");
  const Udp::endpoint endpoint(address, static_cast<unsigned short>(to.port));
  for (;;) {
    socket->send_to(asio::buffer(data), endpoint, 0, code);
    if (!code) co_return ok();
    if (code == asio::error::connection_refused) continue;
    if (!would_block(code)) co_return Error(Reason::kServiceUnavailable, "udp: " + code.message());
    co_await socket->async_wait(Udp::socket::wait_write, asio::redirect_error(asio::use_awaitable, code));
    if (!socket->is_open()) co_return Error(Reason::kServiceUnavailable, "udp: the socket was closed");
    if (code == asio::error::operation_aborted) rt::throw_cancelled();
  }
}

class TcpListenerImpl : public TcpListener {
 public:
  TcpListenerImpl(rt::Loop& loop, std::unique_ptr<Acceptor> acceptor, TcpHandler handler)
      : acceptor_(std::move(acceptor)),
        handler_(std::make_shared<TcpHandler>(std::move(handler))),
        group_(loop.executor()) {
    group_.spawn("tcp accept", accept_loop());
  }

  int port() const override {
    boost::system::error_code code;
    return acceptor_->local_endpoint(code).port();
  }

  rt::Task<> stop() override {
    boost::system::error_code ignored;
    acceptor_->close(ignored);
    co_await group_.stop();
  }

 private:
  static rt::Task<> serve(std::shared_ptr<TcpHandler> handler, std::shared_ptr<RawStream> stream, Peer peer) {
    co_await (*handler)(std::move(stream), std::move(peer));
  }

  rt::Task<> accept_loop() {
    const auto clock = rt::make_real_clock();
    while (acceptor_->is_open()) {
      boost::system::error_code code;
      Socket socket = co_await acceptor_->async_accept(asio::redirect_error(asio::use_awaitable, code));
      if (code == asio::error::operation_aborted) co_return;
      if (code) {
        kLog.warn("cannot accept a connection", "error", code.message());
        co_await clock->sleep_for(std::chrono::milliseconds(100));
        continue;
      }
      tune(socket);
      auto stream = std::make_shared<Stream>(std::move(socket), nullptr);
      Peer peer{stream->remote_address(), stream->remote_port()};
      group_.spawn_contained("network", "TCP connection",
                             serve(handler_, make_raw_stream(std::move(stream)), std::move(peer)));
    }
  }

  std::unique_ptr<Acceptor> acceptor_;
  std::shared_ptr<TcpHandler> handler_;
  rt::Group group_;
};

Result<std::shared_ptr<Udp::socket>> open_udp(rt::Loop& loop, const std::string& address, int port) {
  MK_ASSIGN(const auto ip, parse_address(address));
  const Udp::endpoint endpoint(ip, static_cast<unsigned short>(port));
  auto socket = std::make_shared<Udp::socket>(loop.executor());
  boost::system::error_code code;
  socket->open(endpoint.protocol(), code);
  if (!code && ip.is_v6()) socket->set_option(asio::ip::v6_only(false), code);
  if (!code) socket->bind(endpoint, code);
  if (!code) socket->non_blocking(true, code);
  if (code) return bind_error(address, port, code, "");
  return socket;
}

// Gives `descriptor` to an Asio socket or acceptor that is not open.
template <class AsioSocket>
Result<void> assign_descriptor(AsioSocket& socket, UniqueFd descriptor) {
  using Protocol = typename AsioSocket::protocol_type;
  int family = AF_UNSPEC;
  socklen_t size = sizeof family;
  ::getsockopt(descriptor.get(), SOL_SOCKET, SO_DOMAIN, &family, &size);
  if (family != AF_INET && family != AF_INET6)
    return Error(Reason::kInvalid, "the descriptor is not an IP socket");
  boost::system::error_code code;
  socket.assign(family == AF_INET ? Protocol::v4() : Protocol::v6(), descriptor.get(), code);
  if (!code) descriptor.release();
  if (!code) socket.non_blocking(true, code);
  if (code) return Error(Reason::kInternalError, "cannot use an inherited socket: " + code.message());
  return ok();
}

}  // namespace

Result<std::unique_ptr<UdpSocket>> bind_udp(rt::Loop& loop, const std::string& address, int port) {
  MK_ASSIGN(auto socket, open_udp(loop, address, port));
  return std::unique_ptr<UdpSocket>(std::make_unique<UdpSocketImpl>(std::move(socket)));
}

Result<BoundPort> bind_port(rt::Loop& loop, const std::string& address, int port) {
  constexpr int kTriesMax = 8;
  for (int tries = 0;; ++tries) {
    MK_ASSIGN(const auto udp, open_udp(loop, address, port));
    const int bound = udp->local_endpoint().port();
    auto tcp = open_listener(loop.executor(), address, bound, "");
    if (tcp.ok()) return BoundPort{UniqueFd(udp->release()), UniqueFd((*tcp)->release()), bound};
    if (port != 0 || tries == kTriesMax) return std::move(tcp).error();
  }
}

Result<std::unique_ptr<UdpSocket>> adopt_udp(rt::Loop& loop, UniqueFd socket) {
  auto adopted = std::make_shared<Udp::socket>(loop.executor());
  MK_TRY(assign_descriptor(*adopted, std::move(socket)));
  return std::unique_ptr<UdpSocket>(std::make_unique<UdpSocketImpl>(std::move(adopted)));
}

UniqueFd take_socket(std::vector<UniqueFd>& sockets, int type, const std::string& address, int port) {
  const auto ip = parse_address(address);
  for (UniqueFd& each : sockets) {
    Udp::endpoint local;
    int its_type = 0;
    socklen_t type_size = sizeof its_type, size = static_cast<socklen_t>(local.capacity());
    if (ip.ok() && ::getsockopt(each.get(), SOL_SOCKET, SO_TYPE, &its_type, &type_size) == 0 &&
        its_type == type && ::getsockname(each.get(), local.data(), &size) == 0 && local.address() == *ip &&
        local.port() == port)
      return std::move(each);
  }
  return {};
}

Result<UniqueFd> bind_tcp(rt::Loop& loop, const std::string& address, int port) {
  MK_ASSIGN(const auto acceptor, open_listener(loop.executor(), address, port, ""));
  return UniqueFd(acceptor->release());
}

Result<std::unique_ptr<Acceptor>> adopt_listener(const rt::Executor& executor, UniqueFd listener) {
  auto acceptor = std::make_unique<Acceptor>(executor);
  MK_TRY(assign_descriptor(*acceptor, std::move(listener)));
  return acceptor;
}

Result<std::unique_ptr<TcpListener>> adopt_tcp(rt::Loop& loop, UniqueFd listener, TcpHandler handler) {
  MK_ASSIGN(auto acceptor, adopt_listener(loop.executor(), std::move(listener)));
  return std::unique_ptr<TcpListener>(
      std::make_unique<TcpListenerImpl>(loop, std::move(acceptor), std::move(handler)));
}

Result<std::unique_ptr<TcpListener>> listen_tcp(rt::Loop& loop, const std::string& address, int port,
                                                TcpHandler handler) {
  MK_ASSIGN(auto acceptor, open_listener(loop.executor(), address, port, ""));
  return std::unique_ptr<TcpListener>(
      std::make_unique<TcpListenerImpl>(loop, std::move(acceptor), std::move(handler)));
}

}  // namespace mk::net

#include "stream.h"

#include <netinet/tcp.h>
#include <openssl/err.h>
#include <poll.h>

#include <boost/asio/redirect_error.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <cerrno>
#include <cstring>

#include "client_hello.h"
#include "mk/base/c_string.h"
#include "mk/rt/compute.h"
#include "proxy_header.h"

namespace mk::net {

namespace asio = boost::asio;

namespace {

using Until = WatchedSocket::Until;

// Bytes, about half a millisecond of work. Somebody who reads quickly never makes us wait.
constexpr std::size_t kTurn = 512 << 10;
constexpr std::size_t kRecord = 16384;       // most a TLS record carries
constexpr std::size_t kAheadMax = 64 << 10;  // kept of what a client sends while it waits for its answer

void set_option(int fd, int level, int name, int value) {
  ::setsockopt(fd, level, name, &value, sizeof value);
}

// Before each read and write, whose failure is told by what is queued then. Clearing frees every place of the
// queue, used or not.
void forget_tls_errors() {
  if (ERR_peek_error() != 0) ERR_clear_error();
}

// A client that has stopped sending before the server's first reply can never finish its handshake. Later it
// may have sent a whole request, so only a reset shows that it has left.
bool has_client_left(int fd, bool before_first_reply) {
  pollfd state{fd, static_cast<short>(before_first_reply ? POLLRDHUP : 0), 0};
  return ::poll(&state, 1, 0) > 0;
}

std::string plain_address(const asio::ip::address& address) {
  if (address.is_v6() && address.to_v6().is_v4_mapped())
    return asio::ip::make_address_v4(asio::ip::v4_mapped, address.to_v6()).to_string();
  return address.to_string();
}

}  // namespace

void tune(Socket& socket) {
  boost::system::error_code ignored;
  socket.non_blocking(true, ignored);
  const int fd = socket.native_handle();
  set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
  set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
  set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, kKeepAliveSeconds);
  set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, 10);
  set_option(fd, IPPROTO_TCP, TCP_KEEPCNT, 3);
}

void Stream::set_keep_alive(int seconds) {
  if (!closed_ && std::exchange(keep_alive_seconds_, seconds) != seconds)
    set_option(socket_.fd(), IPPROTO_TCP, TCP_KEEPIDLE, seconds);
}

Stream::Stream(Socket socket, TlsContext context) : socket_(socket.get_executor(), socket.native_handle()) {
  boost::system::error_code code;
  const auto remote = socket.remote_endpoint(code);
  if (!code) {
    remote_address_ = plain_address(remote.address());
    remote_port_ = remote.port();
  }
  if (!socket.native_non_blocking()) socket.native_non_blocking(true, code);
  socket.release(code);
  if (context) ssl_ = make_ssl(context, end_);
}

Stream::~Stream() {
  close();
}

Error Stream::failure() const {
  if (closed_ && error_.empty()) return Error(Reason::kServiceUnavailable, "the connection was closed");
  return Error(Reason::kServiceUnavailable, error_.empty() ? "the peer closed the connection" : error_);
}

Stream::Try Stream::socket_failure(int code) {
  failed_ = true;
  error_ = std::strerror(code);
  return {Io::kFailed, 0};
}

// A peer that takes no more may have sent something before, which can still be read.
Stream::Try Stream::write_failure(int code) {
  write_failed_ = true;
  error_ = std::strerror(code);
  return {Io::kFailed, 0};
}

Stream::Try Stream::classify(int result) {
  switch (SSL_get_error(ssl_.get(), result)) {
    case SSL_ERROR_WANT_READ:
      return {Io::kWantRead, 0};
    case SSL_ERROR_WANT_WRITE:
      if (end_.error != 0) break;
      return {Io::kWantWrite, 0};
    case SSL_ERROR_ZERO_RETURN:
      return {Io::kEnd, 0};
    default:
      break;
  }
  if (end_.at_end) {
    ERR_clear_error();
    failed_ = true;  // Go and nginx also accept an end without close_notify, which Python does not send
    return {Io::kEnd, 0};
  }
  if (end_.error != 0) {
    ERR_clear_error();
    return socket_failure(end_.error);
  }
  failed_ = true;
  error_ = "TLS: " + tls_error_text();
  return {Io::kFailed, 0};
}

Stream::Try Stream::read_once(char* data, std::size_t size) {
  if (!buffered_.empty()) {
    const std::size_t count = std::min(size, buffered_.size());
    std::memcpy(data, buffered_.data(), count);
    buffered_.erase(0, count);
    if (buffered_.empty()) buffered_.shrink_to_fit();
    return {Io::kDone, count};
  }
  if (end_seen_) return {Io::kEnd, 0};
  if (closed_ || failed_) return {Io::kFailed, 0};
  if (ssl_) {
    forget_tls_errors();
    std::size_t count = 0;
    const int result = SSL_read_ex(ssl_.get(), data, size, &count);
    bytes_read_ += count;
    return result == 1 ? Try{Io::kDone, count} : classify(result);
  }
  const ssize_t got = socket_.receive(data, size);
  if (got > 0) bytes_read_ += static_cast<std::uint64_t>(got);
  if (got > 0) return {Io::kDone, static_cast<std::size_t>(got)};
  if (got == 0) return {Io::kEnd, 0};
  if (errno == EAGAIN || errno == EINTR) return {Io::kWantRead, 0};
  return socket_failure(errno);
}

Stream::Try Stream::write_once(std::string_view data, bool more) {
  if (closed_ || failed_ || write_failed_) return {Io::kFailed, 0};
  if (ssl_) {
    forget_tls_errors();
    std::size_t count = 0;
    end_.more_follows = more;
    const int result = SSL_write_ex(ssl_.get(), data.data(), data.size(), &count);
    end_.more_follows = false;
    if (result != 1 && end_.error != 0) return write_failure(std::exchange(end_.error, 0));
    const Try outcome = result == 1 ? Try{Io::kDone, count} : classify(result);
    write_pending_ = outcome.io == Io::kWantWrite;
    return outcome.io == Io::kEnd ? Try{Io::kFailed, 0} : outcome;
  }
  const ssize_t put = ::send(socket_.fd(), data.data(), data.size(), MSG_NOSIGNAL);
  if (put >= 0) return {Io::kDone, static_cast<std::size_t>(put)};
  if (errno == EAGAIN || errno == EINTR) return {Io::kWantWrite, 0};
  return write_failure(errno);
}

rt::Task<Result<void>> Stream::wait(Io what) {
  if (closed_) co_return failure();
  boost::system::error_code code;
  const auto kind = what == Io::kWantWrite ? Until::kWritable : Until::kReadable;
  co_await socket_.async_wait(kind, asio::redirect_error(asio::use_awaitable, code));
  if (closed_) co_return failure();
  if (code == asio::error::operation_aborted) rt::throw_cancelled();
  if (code) {
    error_ = code.message();
    co_return failure();
  }
  co_return ok();
}

rt::Task<Result<void>> Stream::wait_readable() {
  return wait(Io::kWantRead);
}

bool Stream::has_pending() const {
  return !buffered_.empty() || !end_.ahead.empty() || (ssl_ && SSL_has_pending(ssl_.get()) == 1);
}

void Stream::unread(std::string_view data) {
  buffered_.insert(0, data);
}

rt::Task<Result<void>> Stream::handshake() {
  for (;;) {
    ERR_clear_error();
    const int result = SSL_do_handshake(ssl_.get());
    if (result == 1) break;
    const Try outcome = classify(result);
    if (outcome.io == Io::kEnd)
      co_return Error(Reason::kServiceUnavailable, "TLS: the peer closed the connection");
    if (outcome.io == Io::kFailed) co_return failure();
    MK_CO_TRY(co_await wait(outcome.io));
  }
  established_ = true;
  co_return ok();
}

// The loop moves the bytes, so the stream may be closed while the pool computes.
rt::Task<Result<void>> Stream::handshake_on(rt::BlockingPool& pool) {
  const int fd = socket_.fd();
  for (bool done = false, replied = false, is_tls = false; !done;) {
    if (end_.ahead.empty()) MK_CO_TRY(co_await receive_ahead());
    // A client of plain HTTP may have sent its whole request, and still waits for the 400.
    is_tls = is_tls || end_.ahead.starts_with(char{SSL3_RT_HANDSHAKE});
    std::string output, error;
    co_await rt::compute(&pool, [&] {
      // On a busy server the work has waited in the pool's queue, maybe longer than its client.
      if (is_tls && has_client_left(fd, !replied)) {
        error = "the peer closed the connection";
        return;
      }
      ERR_clear_error();
      end_.detached_output = &output;
      const int result = SSL_do_handshake(ssl_.get());
      end_.detached_output = nullptr;
      done = result == 1;
      if (!done && SSL_get_error(ssl_.get(), result) != SSL_ERROR_WANT_READ) error = tls_error_text();
    });
    replied = replied || !output.empty();
    MK_CO_TRY(co_await send_raw(output));
    if (!error.empty()) {
      failed_ = true;
      error_ = "TLS: " + error;
    }
    if (failed_ || closed_) co_return failure();
  }
  established_ = true;
  co_return ok();
}

rt::Task<Result<void>> Stream::receive_ahead() {
  while (!closed_) {
    char data[4096];
    const ssize_t got = socket_.receive(data, sizeof data);
    if (got > 0) {
      end_.ahead.append(data, static_cast<std::size_t>(got));
      co_return ok();
    }
    if (got == 0 || (errno != EAGAIN && errno != EINTR)) break;
    MK_CO_TRY(co_await wait(Io::kWantRead));
  }
  co_return failure();
}

rt::Task<Result<void>> Stream::send_raw(std::string_view data) {
  while (!data.empty() && !closed_) {
    const ssize_t put = ::send(socket_.fd(), data.data(), data.size(), MSG_NOSIGNAL);
    if (put >= 0) {
      data.remove_prefix(static_cast<std::size_t>(put));
    } else if (errno == EAGAIN || errno == EINTR) {
      MK_CO_TRY(co_await wait(Io::kWantWrite));
    } else {
      write_failure(errno);
      co_return failure();
    }
  }
  co_return ok();
}

rt::Task<Result<std::string>> Stream::read_asked_host() {
  for (;;) {
    if (auto host = asked_host(end_.ahead)) co_return std::move(*host);
    MK_CO_TRY(co_await receive_ahead());
  }
}

rt::Task<Result<std::string>> Stream::read_proxy_header(bool tls_follows) {
  for (;;) {
    MK_CO_TRY(co_await receive_ahead());
    MK_CO_ASSIGN(auto header, parse_proxy_header(end_.ahead));
    if (!header) continue;
    end_.ahead.erase(0, header->size);
    if (!tls_follows) forget_tls();
    co_return std::move(header->source);
  }
}

void Stream::forget_tls() {
  ssl_.reset();
  buffered_ = std::exchange(end_.ahead, std::string());
}

rt::Task<Result<void>> Stream::accept_tls(rt::BlockingPool* pool) {
  SSL_set_accept_state(ssl_.get());
  auto done = co_await (pool == nullptr ? handshake() : handshake_on(*pool));
  if (!done.ok() && error_.find("http request") != std::string::npos && !closed_) {
    constexpr std::string_view kHint =
        "HTTP/1.0 400 Bad Request\r\nContent-Type: text/plain\r\n\r\n"
        "Client sent an HTTP request to an HTTPS server; use https://\n";
    [[maybe_unused]] const auto sent = ::send(socket_.fd(), kHint.data(), kHint.size(), MSG_NOSIGNAL);
  }
  co_return done;
}

rt::Task<Result<void>> Stream::connect_tls(std::string server_name) {
  if (has_nul(server_name)) co_return Error(Reason::kInvalid, "the server name contains a NUL byte");
  SSL_set_connect_state(ssl_.get());
  if (!server_name.empty() && SSL_get_verify_mode(ssl_.get()) != SSL_VERIFY_NONE)
    expect_server(ssl_.get(), server_name);
  auto done = co_await handshake();
  const long verdict = SSL_get_verify_result(ssl_.get());
  if (!done.ok() && verdict != X509_V_OK)
    co_return Error(Reason::kUnauthorized, "the server's certificate was refused: " +
                                               std::string(X509_verify_cert_error_string(verdict)));
  co_return done;
}

std::ptrdiff_t Stream::try_read(char* data, std::size_t size) {
  const Try outcome = read_once(data, size);
  if (outcome.io == Io::kEnd) end_seen_ = true;
  if (outcome.io == Io::kDone) return static_cast<std::ptrdiff_t>(outcome.count);
  return outcome.io == Io::kWantRead || outcome.io == Io::kWantWrite ? -1 : 0;
}

std::ptrdiff_t Stream::try_write(std::string_view data) {
  const Try outcome = write_once(data);
  if (outcome.io == Io::kDone) {
    bytes_written_ += outcome.count;
    return static_cast<std::ptrdiff_t>(outcome.count);
  }
  return outcome.io == Io::kWantRead || outcome.io == Io::kWantWrite ? -1 : 0;
}

rt::Task<Result<std::size_t>> Stream::read_some(char* data, std::size_t size) {
  for (;;) {
    const Try outcome = read_once(data, size);
    if (outcome.io == Io::kDone) co_return outcome.count;
    if (outcome.io == Io::kEnd) {
      end_seen_ = true;
      co_return std::size_t{0};
    }
    if (outcome.io == Io::kFailed) co_return failure();
    MK_CO_TRY(co_await wait(outcome.io));
  }
}

rt::Task<Result<void>> Stream::write(std::string_view data, bool more) {
  while (!data.empty()) {
    const Try outcome = write_once(data.substr(0, ssl_ ? kRecord : kTurn), more || data.size() > kRecord);
    if (outcome.io == Io::kFailed) co_return failure();
    if (outcome.io == Io::kDone) {
      bytes_written_ += outcome.count;
      data.remove_prefix(outcome.count);
      if ((turn_ += outcome.count) < kTurn) continue;
      turn_ = 0;
      co_await rt::yield();
      continue;
    }
    MK_CO_TRY(co_await wait(outcome.io));
  }
  co_return ok();
}

// Small pieces travel together in one record; what fills whole records by itself is never copied.
rt::Task<Result<void>> Stream::write_pieces(std::vector<std::string_view> pieces) {
  std::string batch;
  std::size_t left = 0;
  for (const auto piece : pieces) left += piece.size();
  batch.reserve(std::min(left, kRecord));
  for (auto piece : pieces) {
    while (!piece.empty()) {
      if (batch.empty() && piece.size() >= kRecord) {
        const auto whole = ssl_ ? piece.substr(0, piece.size() / kRecord * kRecord) : piece;
        left -= whole.size();
        MK_CO_TRY(co_await write(whole, left > 0));
        piece.remove_prefix(whole.size());
        continue;
      }
      const auto part = piece.substr(0, kRecord - batch.size());
      batch.append(part);
      piece.remove_prefix(part.size());
      if (batch.size() < kRecord) continue;
      left -= batch.size();
      MK_CO_TRY(co_await write(batch, left > 0));
      batch.clear();
    }
  }
  co_return co_await write(batch);
}

rt::Task<> Stream::flush() {
  if (closed_) co_return;
  // "Writable" means from now on that all is sent.
  set_option(socket_.fd(), IPPROTO_TCP, TCP_NOTSENT_LOWAT, 1);
  (void)co_await wait(Io::kWantWrite);
}

// Reads past what is kept already, which is for the next read.
Stream::Try Stream::read_ahead() {
  std::string kept = std::move(buffered_);
  buffered_.clear();
  char data[4096];
  const Try outcome = read_once(data, sizeof data);
  buffered_ = std::move(kept);
  if (outcome.io == Io::kDone) buffered_.append(data, outcome.count);
  if (outcome.io == Io::kEnd) end_seen_ = true;
  return outcome;
}

void Stream::when_ended(std::weak_ptr<void> owner, std::function<void()> told) {
  while (!closed_ && !failed_ && !end_seen_) {
    // A client that floods us while it waits: no more is read, and its end shows as an error.
    const bool flooded = buffered_.size() >= kAheadMax;
    const Io io = flooded ? Io::kWantRead : read_ahead().io;
    if (io != Io::kWantRead && io != Io::kWantWrite) continue;
    auto ready = [this, flooded, owner, told = std::move(told)](boost::system::error_code) mutable {
      const auto alive = owner.lock();
      if (!alive) return;
      if (flooded) return told();
      when_ended(std::move(owner), std::move(told));
    };
    socket_.async_wait(flooded ? Until::kBroken : Until::kReadable, std::move(ready));
    return;
  }
  told();
}

void Stream::close_write() {
  if (closed_) return;
  if (ssl_ && established_ && !failed_ && !write_failed_ && !write_pending_) {
    ERR_clear_error();
    SSL_shutdown(ssl_.get());
    ERR_clear_error();
  }
  ::shutdown(socket_.fd(), SHUT_WR);
}

void Stream::close() {
  if (closed_) return;
  close_write();
  closed_ = true;
  socket_.close();
}

void Stream::abort() {
  if (closed_) return;
  const ::linger at_once{1, 0};
  ::setsockopt(socket_.fd(), SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
  closed_ = true;
  socket_.close();
}

}  // namespace mk::net

#pragma once

#include <boost/asio/ip/tcp.hpp>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "mk/base/result.h"
#include "mk/rt/task.h"
#include "tls.h"
#include "watched_socket.h"

namespace mk::net {

using Socket = boost::asio::ip::tcp::socket;

inline constexpr int kKeepAliveSeconds = 30;

// A connected socket, with TLS or without. OpenSSL works on the descriptor itself (no memory BIOs), so an
// idle connection owns no buffers. One reader and one writer at a time; when_ended() may run beside both.
// Everything is read and written between two awaits, so cancelling an operation loses no byte of the input.
class Stream {
 public:
  Stream(Socket socket, TlsContext context);  // no context: plain
  ~Stream();
  Stream(const Stream&) = delete;
  Stream& operator=(const Stream&) = delete;

  // For a stream that was made without a context and has not been used.
  void use_tls(const TlsContext& context) { ssl_ = make_ssl(context, end_); }
  // For an unused stream: removes a header of the PROXY protocol and returns the client's address. The result
  // is "" if there is no header or it names no client.
  rt::Task<Result<std::string>> read_proxy_header(bool tls_follows);
  void set_remote_address(std::string address) { remote_address_ = std::move(address); }
  // Before accept_tls(), which sees all the same: the host that a client asks for, "" for none.
  rt::Task<Result<std::string>> read_asked_host();
  // Then, instead of it: what comes and goes is left as it is.
  void forget_tls();
  // `server_name`: whom a client expects; "": anybody whom its authorities know. The error of a refused
  // certificate is kUnauthorized.
  rt::Task<Result<void>> accept_tls(rt::BlockingPool* pool = nullptr);
  rt::Task<Result<void>> connect_tls(std::string server_name);

  // Up to `size` bytes, 0 at the end. `data` must live until this returns.
  rt::Task<Result<std::size_t>> read_some(char* data, std::size_t size);
  // What can be had without waiting: -1 when nothing is there (yet), 0 at the end or after an error.
  std::ptrdiff_t try_read(char* data, std::size_t size);
  rt::Task<Result<void>> wait_readable();
  bool has_pending() const;  // bytes are in memory already, ready or not
  // Gives bytes back: the next read returns them first.
  void unread(std::string_view data);

  // All of it. The bytes must live until this returns.
  // `more`: the caller writes again at once, so the last packet need not be sent yet.
  rt::Task<Result<void>> write(std::string_view data, bool more = false);
  rt::Task<Result<void>> write_pieces(std::vector<std::string_view> pieces);
  // What goes without waiting: -1 when nothing does (yet), 0 after an error. What was not taken must come
  // again first.
  std::ptrdiff_t try_write(std::string_view data);
  rt::Task<> flush();  // as RawStream's; the last thing before closing
  std::uint64_t bytes_written() const { return bytes_written_; }
  std::uint64_t bytes_read() const { return bytes_read_; }

  // Calls `told`, maybe at once, when the peer has closed its side or the connection is broken or closed,
  // unless `owner`, who owns this stream too, is gone before. Input that comes meanwhile is kept for the next
  // read.
  void when_ended(std::weak_ptr<void> owner, std::function<void()> told);

  void set_keep_alive(int seconds);  // of silence before the first TCP probe

  void close_write();  // the peer reads the end; we may read on
  void close();        // pending operations end with an error
  void abort();        // so that the peer notices that something is missing
  bool is_open() const { return !closed_; }

  std::string remote_address() const { return remote_address_; }
  int remote_port() const { return remote_port_; }
  rt::Executor executor() { return socket_.executor(); }
  SSL* ssl() const { return ssl_.get(); }

 private:
  enum class Io { kDone, kWantRead, kWantWrite, kEnd, kFailed };
  struct Try {
    Io io;
    std::size_t count;
  };

  Try read_once(char* data, std::size_t size);
  Try write_once(std::string_view data, bool more = false);
  Try read_ahead();
  Try classify(int result);
  Try socket_failure(int code);
  Try write_failure(int code);
  rt::Task<Result<void>> handshake();
  rt::Task<Result<void>> handshake_on(rt::BlockingPool& pool);
  // These two bypass TLS.
  rt::Task<Result<void>> receive_ahead();
  rt::Task<Result<void>> send_raw(std::string_view data);
  rt::Task<Result<void>> wait(Io what);
  Error failure() const;

  WatchedSocket socket_;
  SocketEnd end_{socket_};
  Ssl ssl_;
  std::string buffered_;  // given back or read ahead
  std::string error_;
  std::string remote_address_;
  int remote_port_ = 0, keep_alive_seconds_ = kKeepAliveSeconds;
  std::uint64_t bytes_written_ = 0, bytes_read_ = 0;
  std::size_t turn_ = 0;  // bytes written since others could run
  bool closed_ = false, failed_ = false, established_ = false, write_pending_ = false;
  bool end_seen_ = false, write_failed_ = false;
};

// TCP_NODELAY, and keep-alive probes that find a dead peer within about a minute.
void tune(Socket& socket);

}  // namespace mk::net

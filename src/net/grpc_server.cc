#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <limits>

#include "fd_stream.h"
#include "grpc_frames.h"
#include "http2_session.h"
#include "mk/base/sys.h"
#include "mk/net/grpc.h"
#include "mk/rt/clock.h"
#include "mk/rt/group.h"

namespace mk::net {
namespace {

// Only what HTTP allows in a header: the rest is escaped (gRPC's percent encoding).
std::string escaped(const std::string& text) {
  static constexpr char kHex[] = "0123456789ABCDEF";
  std::string out;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte >= 0x20 && byte < 0x7f && byte != '%') {
      out.push_back(c);
    } else {
      out.append({'%', kHex[byte >> 4], kHex[byte & 15]});
    }
  }
  return out;
}

// One connection: HTTP/2 with prior knowledge.
class GrpcConnection : public std::enable_shared_from_this<GrpcConnection> {
 public:
  GrpcConnection(std::unique_ptr<RawStream> socket, const GrpcHandler& handler, rt::Group& group)
      : socket_(std::move(socket)), handler_(handler), group_(group) {}

  static rt::Task<> serve(std::shared_ptr<GrpcConnection> self) {
    for (;;) {
      co_await flush(self);
      const auto data = co_await self->socket_->read_some(64 << 10);
      if (!data.ok() || data->empty() || !self->session_.feed(*data).ok()) break;
      const auto requests = std::exchange(self->session_.ready(), {});
      if (std::ranges::any_of(requests, [](const auto& each) { return each->refusal != 0; })) break;
      for (const auto& each : requests) self->group_.spawn("grpc call", answer(self, each));
    }
    self->gone_ = true;
    self->session_.abandon();
    self->socket_->close();
  }

 private:
  struct Call final : GrpcCaller {
    Call(std::weak_ptr<GrpcConnection> owner_, std::shared_ptr<Http2Stream> stream_)
        : owner(std::move(owner_)), stream(std::move(stream_)) {}
    bool send(std::string message) override {
      const auto connection = owner.lock();
      if (!connection || stream->closed || stream->queued + message.size() > kGrpcMessageMax) return false;
      connection->send(*this, message);
      connection->group_.spawn("grpc stream", flush(connection));
      return true;
    }
    rt::Task<> gone() override {
      while (!stream->closed) co_await stream->changed.wait();
    }

    const std::weak_ptr<GrpcConnection> owner;
    const std::shared_ptr<Http2Stream> stream;
    bool begun = false;
  };

  static ServerLimits grpc_limits() {
    ServerLimits out;
    out.body_max = kGrpcMessageMax;
    out.streams_max = 100;
    return out;
  }

  static Headers content_type() {
    Headers out;
    out.add("content-type", "application/grpc");
    return out;
  }

  static rt::Task<> answer(std::shared_ptr<GrpcConnection> self, std::shared_ptr<Http2Stream> stream) {
    if (stream->closed) co_return;
    const auto call = std::make_shared<Call>(self, stream);
    std::string body = stream->request.body;
    self->session_.forget_request(*stream);
    const bool compressed = !body.empty() && body[0] != 0;
    auto message = take_grpc_message(body);
    GrpcAnswer out;
    if (compressed || !message) {
      out.code = 13;  // INTERNAL
      out.text = "the message is compressed or not framed";
    } else {
      GrpcRequest request{stream->request.target, std::move(*message), call};
      out = co_await self->handler_(std::move(request));
    }
    self->finish(*call, out);
    co_await flush(self);
  }

  void send(Call& call, const std::string& message) {
    if (!std::exchange(call.begun, true)) session_.begin(*call.stream, 200, content_type(), true);
    session_.send(*call.stream, {SharedBytes(grpc_framed(message))});
  }

  // A failure before the first message is answered with headers alone.
  void finish(Call& call, const GrpcAnswer& out) {
    if (out.code == 0 && !call.begun) send(call, out.message);
    Headers status = call.begun ? Headers() : content_type();
    status.add("grpc-status", std::to_string(out.code));
    if (!out.text.empty()) status.add("grpc-message", escaped(out.text));
    if (call.begun)
      session_.finish(*call.stream, std::move(status));
    else
      session_.begin(*call.stream, 200, status, false);
  }

  // A task that comes while another one writes leaves its bytes to that one.
  static rt::Task<> flush(std::shared_ptr<GrpcConnection> self) {
    if (self->writing_) co_return;
    self->writing_ = true;
    while (!self->gone_) {
      std::string out;
      self->session_.fill(out, 64 << 10);
      if (out.empty()) break;
      auto written = co_await self->socket_->write_all(std::move(out));
      if (!written.ok()) break;
    }
    self->writing_ = false;
  }

  std::unique_ptr<RawStream> socket_;
  const GrpcHandler& handler_;
  rt::Group& group_;
  const ServerLimits limits_ = grpc_limits();
  const std::unique_ptr<rt::Clock> clock_ = rt::make_real_clock();  // only for the session's flood limits
  // Only root can connect, so its requests are not charged to the memory budget of the API's clients.
  Kept::Total kept_{.exempt = std::numeric_limits<std::size_t>::max()};
  Http2Session session_{limits_, *clock_, kept_};
  bool writing_ = false, gone_ = false;
};

class GrpcServerImpl : public GrpcServer {
 public:
  GrpcServerImpl(rt::Loop& loop, std::string path, int listener, GrpcHandler handler)
      : path_(std::move(path)),
        executor_(loop.executor()),
        listener_(loop.executor(), listener),
        handler_(std::move(handler)),
        group_(loop.executor()) {
    group_.spawn("grpc accept", accept_loop());
  }

  rt::Task<> stop() override {
    listener_.close();
    co_await group_.stop();
    sys::unlink(path_);
  }

 private:
  rt::Task<> accept_loop() {
    while (true) {
      auto ready = co_await listener_.wait_readable();
      if (!ready.ok()) co_return;
      const int fd = ::accept4(listener_.native(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
      if (fd < 0) continue;
      rt::AsyncFd connection(executor_, fd);
      auto made = std::make_shared<GrpcConnection>(make_fd_stream(std::move(connection)), handler_, group_);
      group_.spawn_contained("network", "gRPC connection", GrpcConnection::serve(std::move(made)));
    }
  }

  std::string path_;
  rt::Executor executor_;
  rt::AsyncFd listener_;
  GrpcHandler handler_;
  rt::Group group_;  // last: its tasks use everything above
};

}  // namespace

rt::Task<Result<std::unique_ptr<RawStream>>> connect_unix(std::string path) {
  const int fd = ::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) co_return Error(Reason::kInternalError, std::string("socket: ") + std::strerror(errno));
  auto executor = co_await rt::this_executor();
  rt::AsyncFd connection(std::move(executor), fd);
  const UnixAddress address(path);
  if (const int code = address.connect(fd); code != 0)
    co_return Error(code == ENOENT ? Reason::kNotFound : Reason::kServiceUnavailable,
                    "connect to " + path + ": " + std::strerror(code));
  co_return make_fd_stream(std::move(connection));
}

Result<std::unique_ptr<GrpcServer>> listen_grpc(rt::Loop& loop, const std::string& path,
                                                GrpcHandler handler) {
  const int fd = ::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return Error(Reason::kInternalError, std::string("socket: ") + std::strerror(errno));
  sys::unlink(path);
  const UnixAddress address(path);
  const int code = address.bind(fd);
  if (code != 0 || sys::chmod(path, 0600) != 0 || ::listen(fd, SOMAXCONN) != 0) {
    const int why = code != 0 ? code : errno;
    ::close(fd);
    return Error(Reason::kInternalError, "cannot listen on " + path + ": " + std::strerror(why));
  }
  return std::unique_ptr<GrpcServer>(std::make_unique<GrpcServerImpl>(loop, path, fd, std::move(handler)));
}

}  // namespace mk::net

#include <fcntl.h>
#include <nghttp2/nghttp2.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <map>
#include <vector>

#include "fd_stream.h"
#include "grpc_frames.h"
#include "mk/base/sys.h"
#include "mk/net/grpc.h"
#include "mk/rt/event.h"
#include "mk/rt/group.h"

namespace mk::net {
namespace {

constexpr std::int32_t kWindow = 1 << 20;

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
  GrpcConnection(std::unique_ptr<RawStream> stream, const GrpcHandler& handler, rt::Group& group)
      : stream_(std::move(stream)), handler_(handler), group_(group) {
    nghttp2_session_callbacks* callbacks = nullptr;
    nghttp2_session_callbacks_new(&callbacks);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    nghttp2_session_server_new(&session_, callbacks, this);
    nghttp2_session_callbacks_del(callbacks);
    const nghttp2_settings_entry settings[] = {{NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, 100},
                                               {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, kWindow}};
    nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, settings, 2);
  }
  ~GrpcConnection() { nghttp2_session_del(session_); }
  GrpcConnection(const GrpcConnection&) = delete;
  GrpcConnection& operator=(const GrpcConnection&) = delete;

  static rt::Task<> serve(std::shared_ptr<GrpcConnection> self) {
    co_await flush(self);
    while (true) {
      auto data = co_await self->stream_->read_some(64 << 10);
      if (!data.ok() || data->empty()) break;
      const auto size = static_cast<ssize_t>(data->size());
      const auto* bytes = reinterpret_cast<const std::uint8_t*>(data->data());
      if (nghttp2_session_mem_recv(self->session_, bytes, data->size()) != size) break;
      for (const auto id : std::exchange(self->asked_, {})) self->group_.spawn("grpc call", answer(self, id));
      co_await flush(self);
    }
    self->gone_ = true;
    for (const auto& [id, call] : std::exchange(self->calls_, {})) call->end();
    self->stream_->close();
  }

 private:
  struct Call final : GrpcCaller {
    Call(std::weak_ptr<GrpcConnection> owner_, std::int32_t id_) : owner(std::move(owner_)), id(id_) {}
    bool send(std::string message_) override {
      const auto connection = owner.lock();
      return connection && !over && connection->send(*this, message_);
    }
    rt::Task<> gone() override {
      while (!over) co_await ended.wait();
    }
    void end() {
      over = true;
      ended.notify_all();
    }

    std::weak_ptr<GrpcConnection> owner;
    std::int32_t id;
    std::string method, body, reply, code, text;
    std::size_t sent = 0;  // of the reply
    bool begun = false, answered = false, over = false;
    rt::Event ended;
  };

  std::shared_ptr<Call> call_of(std::int32_t id) {
    auto& call = calls_[id];
    if (call == nullptr) call = std::make_shared<Call>(weak_from_this(), id);
    return call;
  }

  static rt::Task<> answer(std::shared_ptr<GrpcConnection> self, std::int32_t id) {
    const auto found = self->calls_.find(id);
    if (found == self->calls_.end()) co_return;
    const std::shared_ptr<Call> call = found->second;
    const bool compressed = !call->body.empty() && call->body[0] != 0;
    auto message = take_grpc_message(call->body);
    GrpcAnswer out;
    if (compressed || !message) {
      out.code = 13;  // INTERNAL
      out.text = "the message is compressed or not framed";
    } else {
      GrpcRequest request{call->method, std::move(*message), call};
      out = co_await self->handler_(std::move(request));
    }
    if (call->over) co_return;
    self->finish(*call, std::move(out));
    co_await flush(self);
  }

  void finish(Call& call, GrpcAnswer out) {
    call.answered = true;
    call.code = std::to_string(out.code);
    call.text = escaped(out.text);
    if (out.code != 0 && !call.begun) {
      const nghttp2_nv only[] = {field(":status", kOk), field("content-type", kType),
                                 field("grpc-status", call.code), field("grpc-message", call.text)};
      nghttp2_submit_headers(session_, NGHTTP2_FLAG_END_STREAM, call.id, nullptr, only, 4, nullptr);
      return;
    }
    if (!call.begun) call.reply = grpc_framed(out.message);
    reply(call);
  }

  // What is to be sent of an answer has grown, or is all there.
  void reply(Call& call) {
    if (std::exchange(call.begun, true)) {
      nghttp2_session_resume_data(session_, call.id);
      return;
    }
    const nghttp2_nv head[] = {field(":status", kOk), field("content-type", kType)};
    nghttp2_data_provider provider{};
    provider.read_callback = read_reply;
    nghttp2_submit_response(session_, call.id, head, 2, &provider);
  }

  bool send(Call& call, const std::string& message) {
    if (call.reply.size() + message.size() > kGrpcMessageMax) return false;
    call.reply += grpc_framed(message);
    reply(call);
    group_.spawn("grpc stream", flush(shared_from_this()));
    return true;
  }

  // Whoever comes while somebody writes leaves the bytes to him.
  static rt::Task<> flush(std::shared_ptr<GrpcConnection> self) {
    if (self->writing_) co_return;
    self->writing_ = true;
    while (!self->gone_) {
      std::string out;
      const std::uint8_t* data = nullptr;
      for (ssize_t size; (size = nghttp2_session_mem_send(self->session_, &data)) > 0;)
        out.append(reinterpret_cast<const char*>(data), static_cast<std::size_t>(size));
      if (out.empty()) break;
      auto written = co_await self->stream_->write_all(std::move(out));
      if (!written.ok()) break;
    }
    self->writing_ = false;
  }

  static nghttp2_nv field(const char* name, const std::string& value) {
    return {reinterpret_cast<std::uint8_t*>(const_cast<char*>(name)),
            reinterpret_cast<std::uint8_t*>(const_cast<char*>(value.data())), std::strlen(name), value.size(),
            NGHTTP2_NV_FLAG_NONE};
  }

  static ssize_t read_reply(nghttp2_session* session, std::int32_t id, std::uint8_t* to, std::size_t room,
                            std::uint32_t* flags, nghttp2_data_source*, void* self_) {
    Call& call = *static_cast<GrpcConnection*>(self_)->calls_.at(id);
    const auto size = std::min(room, call.reply.size() - call.sent);
    std::memcpy(to, call.reply.data() + call.sent, size);
    call.sent += size;
    if (call.sent < call.reply.size()) return static_cast<ssize_t>(size);
    call.reply.clear();
    call.sent = 0;
    if (!call.answered) return size > 0 ? static_cast<ssize_t>(size) : ssize_t{NGHTTP2_ERR_DEFERRED};
    *flags |= NGHTTP2_DATA_FLAG_EOF | NGHTTP2_DATA_FLAG_NO_END_STREAM;
    const nghttp2_nv trailers[] = {field("grpc-status", call.code), field("grpc-message", call.text)};
    nghttp2_submit_trailer(session, id, trailers, call.text.empty() ? 1 : 2);
    return static_cast<ssize_t>(size);
  }

  static int on_header(nghttp2_session*, const nghttp2_frame* frame, const std::uint8_t* name,
                       std::size_t name_size, const std::uint8_t* value, std::size_t value_size, std::uint8_t,
                       void* self_) {
    auto& self = *static_cast<GrpcConnection*>(self_);
    if (std::string_view(reinterpret_cast<const char*>(name), name_size) == ":path")
      self.call_of(frame->hd.stream_id)->method.assign(reinterpret_cast<const char*>(value), value_size);
    return 0;
  }

  static int on_data(nghttp2_session*, std::uint8_t, std::int32_t id, const std::uint8_t* data,
                     std::size_t size, void* self_) {
    auto& body = static_cast<GrpcConnection*>(self_)->call_of(id)->body;
    if (body.size() + size > kGrpcMessageMax) return NGHTTP2_ERR_CALLBACK_FAILURE;
    body.append(reinterpret_cast<const char*>(data), size);
    return 0;
  }

  static int on_frame(nghttp2_session*, const nghttp2_frame* frame, void* self_) {
    const bool ends = frame->hd.type == NGHTTP2_DATA || frame->hd.type == NGHTTP2_HEADERS;
    if (ends && (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0)
      static_cast<GrpcConnection*>(self_)->asked_.push_back(frame->hd.stream_id);
    return 0;
  }

  static int on_close(nghttp2_session*, std::int32_t id, std::uint32_t, void* self_) {
    auto& calls = static_cast<GrpcConnection*>(self_)->calls_;
    if (const auto found = calls.find(id); found != calls.end()) {
      found->second->end();
      calls.erase(found);
    }
    return 0;
  }

  inline static const std::string kOk = "200", kType = "application/grpc";

  std::unique_ptr<RawStream> stream_;
  const GrpcHandler& handler_;
  rt::Group& group_;
  nghttp2_session* session_ = nullptr;
  std::map<std::int32_t, std::shared_ptr<Call>> calls_;
  std::vector<std::int32_t> asked_;  // whole requests that nobody answers yet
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

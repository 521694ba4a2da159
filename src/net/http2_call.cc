#include "forwarded_call.h"
#include "http2_client_session.h"

namespace mk::net {
namespace {

// One request at a time on a connection of HTTP/2: nothing of one waits for another, and an idle connection
// is as good as one of HTTP/1.1.
class Http2Call final : public ForwardedCall {
 public:
  Http2Call(rt::Clock& clock, std::shared_ptr<Stream> stream)
      : ForwardedCall(clock), stream_(std::move(stream)) {}

  rt::Task<Result<void>> begin(Request request, bool follows) override {
    begun_ = false;
    call_ = session_.submit(std::move(request), stream_->ssl() != nullptr, follows);
    await_server();
    auto begun = co_await send();
    if (follows) await_nobody();
    co_return begun;
  }

  rt::Task<Result<void>> write(std::string data) override {
    await_server();
    call_->body.append(data);  // what came with the head may wait there still
    session_.resume(*call_);
    auto sent = co_await send();
    while (sent.ok() && !call_->body.empty() && !call_->closed)
      co_await call_->changed.wait();  // its window is full
    if (call_->closed && sent.ok())
      sent = Error(Reason::kServiceUnavailable, "the server accepts no more data");
    await_nobody();
    co_return sent;
  }

  rt::Task<Result<void>> finish() override {
    call_->body_ends = true;
    if (!call_->head_done) await_server();
    session_.resume(*call_);
    return send();
  }

  rt::Task<> wanted() override {
    while (!call_->continued) co_await call_->changed.wait();
  }

  rt::Task<Result<void>> answered() override {
    Result<void> read = ok();
    while (read.ok() && !call_->head_done) read = call_->closed ? cut() : co_await receive();
    call_->continued = true;
    call_->changed.notify_all();
    if (!read.ok()) co_return failure(std::move(read).error());
    await_nobody();
    call_->response.body = session_.take_received(*call_);
    co_return ok();
  }

  Response& answer() override { return call_->response; }
  bool is_whole() const override {
    return call_->ended && call_->received.empty() && call_->trailers.all().empty();
  }
  rt::Task<Result<std::string>> read_some() override {
    while (call_->received.empty() && !call_->ended) {
      if (call_->closed) co_return cut();
      MK_CO_TRY(co_await receive());
    }
    co_return session_.take_received(*call_);
  }
  Headers take_trailers() override { return std::move(call_->trailers); }
  std::unique_ptr<RawStream> take_stream() override { return nullptr; }  // HTTP/2 has no 101

  // Meanwhile the server may have said something about the connection.
  bool is_alive() override {
    std::ptrdiff_t count;
    while ((count = stream_->try_read(read_buffer().data(), read_buffer().size())) > 0)
      if (!feed(static_cast<std::size_t>(count))) return false;
    return count < 0 && session_.accepts_requests();
  }
  bool is_reusable() const override {
    return call_->ended && call_->closed && !sending_ && stream_->is_open();
  }

 private:
  static Error cut() { return Error(Reason::kServiceUnavailable, "the server's response was truncated"); }

  // All that there is to send. Who finds another task at it leaves it to that one.
  rt::Task<Result<void>> send() {
    while (!sending_) {
      const std::string out = session_.take_output();
      if (out.empty()) break;
      sending_ = true;  // for good if this is cancelled: the connection is broken then
      auto sent = co_await stream_->write(out);
      sending_ = false;
      MK_CO_TRY(sent);
    }
    co_return ok();
  }

  bool feed(std::size_t count) { return session_.feed(std::string_view(read_buffer().data(), count)); }

  rt::Task<Result<void>> receive() {
    (void)co_await send();  // a server that reads no more may still answer
    std::ptrdiff_t count;
    while ((count = stream_->try_read(read_buffer().data(), read_buffer().size())) < 0)
      MK_CO_TRY(co_await stream_->wait_readable());
    if (count == 0) co_return Error(Reason::kServiceUnavailable, "the server closed the connection");
    begun_ = true;
    if (!feed(static_cast<std::size_t>(count)) || (session_.is_over() && !call_->closed))
      co_return Error(Reason::kServiceUnavailable, "the server does not speak HTTP/2");
    co_return co_await send();  // new room for the request's body
  }

  Stream& stream() override { return *stream_; }
  bool answer_begun() const override { return begun_; }

  const std::shared_ptr<Stream> stream_;
  Http2ClientSession session_;
  std::shared_ptr<Http2ClientStream> call_ = std::make_shared<Http2ClientStream>();
  bool sending_ = false, begun_ = false;
};

}  // namespace

std::unique_ptr<ForwardedCall> make_http2_call(rt::Clock& clock, std::shared_ptr<Stream> stream) {
  return std::make_unique<Http2Call>(clock, std::move(stream));
}

}  // namespace mk::net

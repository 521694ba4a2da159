#include <charconv>

#include "forwarded_call.h"
#include "http_text.h"
#include "raw_stream.h"

namespace mk::net {
namespace {

constexpr std::size_t kSmall = 8192;  // bytes of a body that go with the head

class Http1Call final : public ForwardedCall {
 public:
  Http1Call(rt::Clock& clock, std::unique_ptr<ClientConnection> connection)
      : ForwardedCall(clock), connection_(std::move(connection)) {}

  rt::Task<Result<void>> begin(Request request, bool follows) override {
    is_head_ = request.method == "HEAD";
    chunked_ = follows && !request.headers.has("Content-Length");
    sent_ = wanted_ = answered_ = false;
    await_server();
    if (chunked_) {
      request.headers.set("Transfer-Encoding", "chunked");
      request.body = chunk(request.body);
    }
    auto begun = co_await connection_->send(request, request_head(request, ""));
    sent_ = !follows;
    if (follows) await_nobody();
    co_return begun;
  }

  bool begin_now(Request& request) override {
    if (request.body.size() > kSmall) return false;
    is_head_ = request.method == "HEAD";
    chunked_ = wanted_ = answered_ = false;
    await_server();
    rest_ = connection_->send_now(request_head(request, "") + request.body);
    sent_ = rest_.empty();
    return true;
  }

  rt::Task<Result<void>> write(std::string data) override {
    await_server();
    if (chunked_) data = chunk(data);
    auto written = co_await stream().write(data);
    await_nobody();
    co_return written;
  }

  rt::Task<Result<void>> finish() override {
    await_server();
    if (chunked_) MK_CO_TRY(co_await stream().write("0\r\n\r\n"));
    sent_ = true;
    if (answered_) await_nobody();
    co_return ok();
  }

  rt::Task<> wanted() override {
    while (!wanted_) co_await changed_.wait();
  }

  rt::Task<Result<void>> answered() override {
    if (!rest_.empty()) {
      sent_ = (co_await stream().write(rest_)).ok();  // if not, there may be an answer all the same
      rest_.clear();
    }
    do {
      auto read = co_await connection_->read_any_head(is_head_, 0);
      wanted_ = true;
      changed_.notify_all();
      if (!read.ok()) co_return failure(std::move(read).error());
    } while (connection_->is_interim());
    answered_ = true;
    await_nobody();
    answer_ = std::move(parser().response);
    answer_.body = std::exchange(parser().body, std::string());
    co_return ok();
  }

  Response& answer() override { return answer_; }
  bool is_whole() const override { return connection_->parser().is_done(); }
  rt::Task<Result<std::string>> read_some() override {
    MK_CO_ASSIGN(const bool more, co_await connection_->read_more());
    co_return more ? std::exchange(parser().body, std::string()) : std::string();
  }
  Headers take_trailers() override { return {}; }
  std::unique_ptr<RawStream> take_stream() override {
    sent_ = false;  // it is no connection for requests any more
    return make_raw_stream(connection_->release_stream());
  }

  bool is_alive() override { return !connection_->dead(); }
  bool is_reusable() const override { return sent_ && connection_->reusable(); }

 private:
  Stream& stream() override { return connection_->stream(); }
  bool answer_begun() const override { return connection_->answer_begun(); }
  ResponseParser& parser() const { return connection_->parser(); }

  static std::string chunk(std::string_view data) {
    if (data.empty()) return {};  // it would be the last one
    char digits[16];
    std::string out(digits, std::to_chars(digits, std::end(digits), data.size(), 16).ptr);
    out.reserve(out.size() + data.size() + 4);
    return out.append("\r\n").append(data).append("\r\n");
  }

  std::unique_ptr<ClientConnection> connection_;
  std::string rest_;  // of a request that begin_now() has sent
  Response answer_;
  rt::Event changed_;
  bool is_head_ = false, chunked_ = false, sent_ = false, wanted_ = false, answered_ = false;
};

}  // namespace

std::unique_ptr<ForwardedCall> make_http1_call(rt::Clock& clock,
                                               std::unique_ptr<ClientConnection> connection) {
  return std::make_unique<Http1Call>(clock, std::move(connection));
}

}  // namespace mk::net

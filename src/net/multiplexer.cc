#include "multiplexer.h"

namespace mk::net {
namespace {

// Resets its stream unless the response was read to its end.
class StreamReader final : public BodyReader {
 public:
  StreamReader(std::shared_ptr<void> owner, std::shared_ptr<SharedConnection> connection, Request request)
      : owner_(std::move(owner)),
        connection_(std::move(connection)),
        stream_(connection_->submit(std::move(request))) {}
  ~StreamReader() override { connection_->cancel(*stream_); }
  StreamReader(const StreamReader&) = delete;
  StreamReader& operator=(const StreamReader&) = delete;

  rt::Task<Result<void>> read_head() {
    while (!stream_->head_done && !stream_->closed) co_await stream_->changed.wait();
    if (!stream_->head_done) co_return connection_->failure();
    co_return ok();
  }
  bool was_refused() const { return stream_->refused; }

  const Response& head() const override { return stream_->response; }
  rt::Task<Result<std::string>> read_some() override {
    while (stream_->received.empty() && !stream_->ended && !stream_->closed) co_await stream_->changed.wait();
    if (stream_->received.empty() && !stream_->ended) co_return connection_->failure();
    co_return connection_->take_received(*stream_);
  }

 private:
  const std::shared_ptr<void> owner_;
  const std::shared_ptr<SharedConnection> connection_;
  const std::shared_ptr<Http2ClientStream> stream_;
};

// Lets the waiting requests continue when a connection attempt ends, also by cancellation.
class ConnectAttempt {
 public:
  ConnectAttempt(bool& running, rt::Event& ended) : running_(running), ended_(ended) { running_ = true; }
  ~ConnectAttempt() {
    running_ = false;
    ended_.notify_all();
  }
  ConnectAttempt(const ConnectAttempt&) = delete;
  ConnectAttempt& operator=(const ConnectAttempt&) = delete;

 private:
  bool& running_;
  rt::Event& ended_;
};

}  // namespace

Multiplexer::Multiplexer(rt::Loop& loop, rt::Clock& clock, rt::Duration ping_timeout, Connect connect)
    : clock_(clock), ping_timeout_(ping_timeout), connect_(std::move(connect)), group_(loop.executor()) {}

Multiplexer::~Multiplexer() {
  for (const auto& connection : connections_) connection->close("the client was closed");
}

rt::Task<> Multiplexer::add_connection() {
  const ConnectAttempt attempt(connecting_, attempt_ended_);
  const int generation = generation_;
  connect_failure_.reset();
  auto stream = co_await connect_();
  if (!stream.ok()) {
    connect_failure_ = std::move(stream).error();
  } else if (*stream == nullptr) {
    unsupported_ = true;
  } else if (generation == generation_) {  // otherwise it has the former credentials
    connections_.push_back(std::make_shared<SharedConnection>(clock_, std::move(*stream), ping_timeout_));
    group_.spawn("http2 connection", SharedConnection::run(connections_.back()));
  }
}

// All requests that wait for an attempt share its failure.
rt::Task<Result<std::shared_ptr<SharedConnection>>> Multiplexer::acquire() {
  while (!unsupported_) {
    std::erase_if(connections_, [](const auto& connection) { return !connection->is_open(); });
    for (const auto& connection : connections_)
      if (connection->has_room()) co_return connection;
    if (connecting_) {
      co_await attempt_ended_.wait();
    } else {
      co_await add_connection();
    }
    if (connect_failure_) co_return *connect_failure_;
  }
  co_return std::shared_ptr<SharedConnection>();
}

// A request is sent once more if the server has refused it unprocessed, or if it is a read whose connection
// was lost.
rt::Task<Result<std::unique_ptr<BodyReader>>> Multiplexer::open(std::shared_ptr<void> owner, Request request,
                                                                int silent_seconds) {
  const bool is_read = request.method == "GET" || request.method == "HEAD";
  for (bool first = true;; first = false) {
    MK_CO_ASSIGN(const auto connection, co_await acquire());
    if (connection == nullptr) co_return std::unique_ptr<BodyReader>();
    connection->ping_after(silent_seconds);
    auto reader = std::make_unique<StreamReader>(owner, connection, request);
    auto head = co_await reader->read_head();
    if (head.ok()) co_return std::unique_ptr<BodyReader>(std::move(reader));
    if (!first || !(reader->was_refused() || (is_read && !connection->is_open())))
      co_return std::move(head).error();
  }
}

void Multiplexer::ping_all() {
  for (const auto& connection : connections_) connection->ping_now();
}

void Multiplexer::retire_all() {
  ++generation_;
  for (const auto& connection : connections_) connection->retire();
}

}  // namespace mk::net

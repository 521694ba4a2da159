#include "shared_connection.h"

#include "client_connection.h"

namespace mk::net {
namespace {

constexpr std::uint32_t kUnreadPerStream = 1 << 20;

}  // namespace

SharedConnection::SharedConnection(rt::Clock& clock, std::shared_ptr<Stream> stream,
                                   rt::Duration ping_timeout)
    : clock_(clock),
      stream_(std::move(stream)),
      ping_timeout_(ping_timeout),
      session_(kUnreadPerStream),
      heard_(clock.mono()) {}

rt::Task<> SharedConnection::run(std::shared_ptr<SharedConnection> self) {
  co_await rt::race(self->read_frames(), self->write_and_ping());
}

rt::Task<> SharedConnection::write_and_ping() {
  co_await rt::race(write_frames(), ping_while_answered());
}

rt::Task<> SharedConnection::read_frames() {
  while (is_open()) {
    std::string& buffer = read_buffer();
    const auto count = stream_->try_read(buffer.data(), buffer.size());
    if (count == 0) co_return close("the server closed the connection");
    if (count < 0) {
      const auto readable = co_await stream_->wait_readable();
      if (!readable.ok()) close(readable.error().message());
      continue;
    }
    heard_ = clock_.mono();
    if (!session_.feed(std::string_view(buffer.data(), static_cast<std::size_t>(count))))
      co_return close("the server violated HTTP/2");
    output_.notify_all();
    co_await rt::yield();  // the readers of the streams, and the writer, get their turns
  }
}

rt::Task<> SharedConnection::write_frames() {
  while (is_open()) {
    const std::string frames = session_.take_output();
    if (!frames.empty()) {
      const auto written = co_await stream_->write(frames);
      if (!written.ok()) close(written.error().message());
    } else if (session_.is_over() || (retired_ && session_.is_idle())) {
      close("the connection was closed");
    } else {
      co_await output_.wait();
    }
  }
}

rt::Task<> SharedConnection::until_ping_wanted() {
  while (!ping_wanted_) co_await ping_.wait();
}

// Any input counts as an answer, because the acknowledgement may be queued behind a large response.
rt::Task<> SharedConnection::ping_while_answered() {
  while (is_open()) {
    const rt::MonoTime due = heard_ + silence_max_;
    if (!ping_wanted_ && clock_.mono() < due) {
      co_await rt::race(clock_.sleep_until(due), until_ping_wanted());
      continue;
    }
    const std::uint64_t read_before = stream_->bytes_read();
    session_.ping();
    output_.notify_all();
    ping_wanted_ = false;
    co_await clock_.sleep_for(ping_timeout_);
    if (stream_->bytes_read() == read_before) close("the server did not answer a ping");
  }
}

bool SharedConnection::has_room() const {
  return is_open() && !retired_ && session_.accepts_requests() && !session_.is_full();
}

std::shared_ptr<Http2ClientStream> SharedConnection::submit(Request request) {
  output_.notify_all();
  return session_.submit(std::move(request), true, false);
}

std::string SharedConnection::take_received(Http2ClientStream& stream) {
  output_.notify_all();
  return session_.take_received(stream);
}

void SharedConnection::cancel(const Http2ClientStream& stream) {
  session_.cancel(stream);
  output_.notify_all();
}

Error SharedConnection::failure() const {
  return Error(Reason::kServiceUnavailable, is_open() ? "the server reset the stream" : failure_);
}

// The pings make TCP's own probes unnecessary.
void SharedConnection::ping_after(int silent_seconds) {
  silence_max_ = std::chrono::seconds(silent_seconds);
  stream_->set_keep_alive(2 * silent_seconds);
}

void SharedConnection::ping_now() {
  ping_wanted_ = true;
  ping_.notify_all();
}

void SharedConnection::retire() {
  retired_ = true;
  output_.notify_all();
}

void SharedConnection::close(std::string why) {
  if (!is_open()) return;
  failure_ = std::move(why);
  stream_->close();
  session_.abandon();
}

}  // namespace mk::net

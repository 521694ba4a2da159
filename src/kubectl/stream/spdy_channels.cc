#include "stream/spdy_channels.h"

#include <utility>

#include "mk/rt/all.h"

namespace mk::kubectl {

rt::Task<Result<std::unique_ptr<net::SpdySession>>> upgrade_to_spdy(Session& session, std::string target,
                                                                    const char* protocol) {
  net::Request request = session.request("POST", std::move(target));
  request.headers.set("Upgrade", "SPDY/3.1");
  request.headers.set("X-Stream-Protocol-Version", protocol);
  auto upgraded = co_await session.http().upgrade(std::move(request));
  if (!upgraded) co_return std::move(upgraded).error();
  co_return net::connect_spdy(std::move(upgraded->stream));
}

rt::Task<Result<void>> SpdyChannels::open(bool input, bool tty) {
  static constexpr const char* kTypes[] = {"stdin", "stdout", "stderr", "error", "resize"};
  static constexpr Channel kOrder[] = {kStatus, kStdin, kStdout, kStderr, kResize};
  for (const Channel channel : kOrder) {
    if ((channel == kStdin && !input) || channel == (tty ? kStderr : kResize)) continue;
    net::Headers headers;
    headers.add("streamtype", kTypes[channel]);
    auto stream = co_await session_->open(std::move(headers));
    if (!stream) co_return std::move(stream).error();
    streams_[channel] = std::move(*stream);
  }
  open_outputs_ = tty ? 1 : 2;
  co_return ok();
}

rt::Task<> SpdyChannels::receive() {
  std::vector<rt::Task<>> tasks;
  tasks.push_back(session_->run());
  tasks.push_back(receive_output(kStdout));
  if (streams_[kStderr]) tasks.push_back(receive_output(kStderr));
  tasks.push_back(receive_status());
  co_await rt::all(std::move(tasks));
  rt::Event never;
  co_await never.wait();
}

rt::Task<> SpdyChannels::deliver(Channel channel, std::string data) {
  while (!pending_.empty()) co_await changed_.wait();
  pending_ = static_cast<char>(channel) + data;
  changed_.notify_all();
}

rt::Task<> SpdyChannels::receive_output(Channel channel) {
  for (;;) {
    auto data = co_await streams_[channel]->read();
    if (!data.ok() || data->empty()) break;
    co_await deliver(channel, std::move(*data));
  }
  --open_outputs_;
  changed_.notify_all();
}

// The status is delivered after all output, because it ends the session.
rt::Task<> SpdyChannels::receive_status() {
  constexpr std::size_t kStatusMax = 1 << 20;
  std::string status;
  while (status.size() < kStatusMax) {
    auto data = co_await streams_[kStatus]->read();
    if (!data.ok() || data->empty()) break;
    status += *data;
  }
  while (open_outputs_ > 0) co_await changed_.wait();
  co_await deliver(kStatus, std::move(status));
  ended_ = true;
}

rt::Task<Result<net::WebSocket::Message>> SpdyChannels::read() {
  while (pending_.empty() && !ended_) co_await changed_.wait();
  if (pending_.empty()) co_return Error(Reason::kGone, "the connection has ended");
  changed_.notify_all();
  co_return Message(true, std::exchange(pending_, std::string()));
}

rt::Task<Result<void>> SpdyChannels::write(Message message) {
  const auto channel = static_cast<Channel>(message.data[0]);
  if (channel != kClose) co_return co_await streams_[channel]->write(message.data.substr(1));
  co_await streams_[kStdin]->finish();
  co_return ok();
}

// SPDY needs no closing handshake: the connection is closed with the session.
rt::Task<> SpdyChannels::close(int, std::string) {
  co_return;
}

}  // namespace mk::kubectl

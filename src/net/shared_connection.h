#pragma once

#include <memory>

#include "http2_client_session.h"
#include "mk/rt/clock.h"
#include "stream.h"

namespace mk::net {

// A client's HTTP/2 connection that carries many requests at once. It ends when the server does not answer a
// ping within `ping_timeout`.
class SharedConnection {
 public:
  SharedConnection(rt::Clock& clock, std::shared_ptr<Stream> stream, rt::Duration ping_timeout);

  // Moves the frames until the connection ends. Nothing is sent or received without it.
  static rt::Task<> run(std::shared_ptr<SharedConnection> self);

  bool has_room() const;
  std::shared_ptr<Http2ClientStream> submit(Request request);
  std::string take_received(Http2ClientStream& stream);
  void cancel(const Http2ClientStream& stream);
  Error failure() const;  // why a stream was closed before its end

  void ping_after(int silent_seconds);
  void ping_now();
  void retire();  // it takes no more requests, and closes after its last one
  void close(std::string why);
  bool is_open() const { return stream_->is_open(); }

 private:
  rt::Task<> read_frames();
  rt::Task<> write_frames();
  rt::Task<> write_and_ping();
  rt::Task<> ping_while_answered();
  rt::Task<> until_ping_wanted();

  rt::Clock& clock_;
  const std::shared_ptr<Stream> stream_;
  const rt::Duration ping_timeout_;
  Http2ClientSession session_;
  rt::Duration silence_max_ = std::chrono::seconds(kKeepAliveSeconds);
  rt::MonoTime heard_;
  rt::Event output_, ping_;
  std::string failure_;
  bool ping_wanted_ = false, retired_ = false;
};

}  // namespace mk::net

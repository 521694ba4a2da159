#pragma once

#include <nghttp2/nghttp2.h>

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "mk/net/http.h"
#include "mk/rt/event.h"

namespace mk::net {

// A request and its response on a client's connection.
struct Http2ClientStream {
  std::int32_t id = 0;
  std::string body;  // the part of the request's body that waits to be sent
  std::size_t body_sent = 0;
  bool body_ends = false;  // no more is appended to `body`
  Response response;       // without its body
  Headers trailers;
  std::string received;          // the part of the response's body that has not been taken
  std::size_t header_bytes = 0;  // of the response and its trailers
  bool continued = false;        // a response has begun, possibly an interim one
  bool head_done = false, ended = false, closed = false;
  bool refused = false;  // the server has not processed the request
  rt::Event changed;
};

// HTTP/2 (RFC 9113) of a client, without the socket. A stream whose data is not taken stalls at its own
// window, and never holds up another stream.
class Http2ClientSession {
 public:
  explicit Http2ClientSession(std::uint32_t stream_window = NGHTTP2_INITIAL_WINDOW_SIZE);
  ~Http2ClientSession();
  Http2ClientSession(const Http2ClientSession&) = delete;
  Http2ClientSession& operator=(const Http2ClientSession&) = delete;

  // The request needs a Host header. `follows`: the caller appends more of the body and calls resume().
  std::shared_ptr<Http2ClientStream> submit(Request request, bool tls, bool follows);
  void resume(const Http2ClientStream& stream);
  std::string take_received(Http2ClientStream& stream);
  void cancel(const Http2ClientStream& stream);
  void ping();

  // False: the connection cannot continue.
  bool feed(std::string_view data);
  // The next frames, about 64 KiB at most; "" if there are none.
  std::string take_output();
  // The connection is gone: all streams are closed.
  void abandon();

  bool is_over() const;           // no more input is expected
  bool accepts_requests() const;  // false after GOAWAY
  bool is_full() const;           // a further request would wait for the server's limit of streams
  bool is_idle() const { return streams_.empty(); }

 private:
  struct Callbacks;

  Http2ClientStream* find(std::int32_t id);

  nghttp2_session* session_ = nullptr;
  std::map<std::int32_t, std::shared_ptr<Http2ClientStream>> streams_;
};

}  // namespace mk::net

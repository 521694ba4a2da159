#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "mk/base/budget.h"
#include "mk/net/http.h"
#include "mk/net/server.h"
#include "mk/net/websocket.h"
#include "mk/rt/clock.h"

namespace mk::net {

struct Url {
  std::string scheme, host, path;  // path with query, "/" at least
  int port = 0;
};
Result<Url> parse_url(std::string_view text);  // http, https; IPv6 in brackets

// A streaming response body.
class BodyReader {
 public:
  virtual ~BodyReader() = default;           // closes the connection unless the body was read to its end
  virtual const Response& head() const = 0;  // status and headers; body empty
  virtual rt::Task<Result<std::string>> read_some() = 0;  // "" at the end
};

// All of a body. An answer that breaks off does so for who gets it too.
rt::Task<> pass_on(BodyReader& from, BodyWriter& to);

using Dial = std::function<rt::Task<Result<int>>()>;

struct ClientOptions {
  std::string base_url;             // "https://10.0.0.1:6443"
  std::string ca_pem;               // trusted alone; "" with insecure
  bool insecure = false;            // no verification: only to fetch /cacerts or probe a pod
  pki::KeyPair client_certificate;  // empty: none
  std::string token;                // bearer
  Headers headers;                  // added to each request that has no header of the same name
  std::string server_name;          // TLS name to expect, if not the host of base_url
  // How connections are made, if not over the network to base_url: a connected socket for each, which is the
  // client's from then on.
  Dial dial;
  // Selects the requests that share HTTP/2 connections, if the server negotiates HTTP/2 in TLS. Such a
  // connection ends when a ping has no answer within request_timeout. Empty: none; upgrades never do.
  std::function<bool(const Request&)> multiplexed;
  rt::Duration connect_timeout = std::chrono::seconds(10);
  rt::Duration request_timeout = std::chrono::seconds(60);  // whole answers only, not streams
};

// A connection that has changed its protocol: the 101 answer and what runs after it.
struct Upgraded {
  Response head;
  std::unique_ptr<RawStream> stream;
};

// Talks to one server with a pool of kept-alive connections; requests may overlap. Redirects are not
// followed. Errors: kServiceUnavailable (cannot connect, reset), kTimeout, kUnauthorized (TLS refused).
class HttpClient {
 public:
  virtual ~HttpClient() = default;
  // An idempotent request on a kept connection that turns out dead is sent again once on a new one.
  virtual rt::Task<Result<Response>> request(Request request) = 0;
  virtual rt::Task<Result<std::unique_ptr<BodyReader>>> stream(Request request) = 0;
  virtual rt::Task<Result<std::unique_ptr<WebSocket>>> websocket(Request request,
                                                                 std::vector<std::string> subprotocols) = 0;
  // An HTTP upgrade to another protocol (SPDY, or a WebSocket tunnelled through). An answer other than 101 is
  // the Error it describes.
  virtual rt::Task<Result<Upgraded>> upgrade(Request request) = 0;
  // For rotated certificates and tokens; kept connections are dropped when idle. `ca_pem`: who is trusted
  // from now on; "": who was.
  virtual void set_credentials(pki::KeyPair client_certificate, std::string token, std::string ca_pem) = 0;
};

// The budget applies to each whole response while it arrives. A stream is not buffered.
Result<std::unique_ptr<HttpClient>> make_http_client(rt::Loop& loop, rt::Clock& clock, ClientOptions options,
                                                     Budget budget);

// A plain TCP connection, for probes and port forwarding.
rt::Task<Result<std::unique_ptr<RawStream>>> connect_tcp(rt::Clock& clock, std::string host, int port,
                                                         rt::Duration timeout);

// For ClientOptions::dial: what a client sends into the socket is read from the stream, and the other way
// round.
struct LocalConnection {
  int socket = -1;
  std::unique_ptr<RawStream> stream;
};
Result<LocalConnection> connect_locally(rt::Executor executor);

}  // namespace mk::net

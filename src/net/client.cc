#include "mk/net/client.h"

#include <sys/socket.h>
#include <unistd.h>

#include <boost/json/parse.hpp>
#include <cerrno>
#include <cstring>
#include <set>

#include "client_connection.h"
#include "connect.h"
#include "fd_stream.h"
#include "http_text.h"
#include "listen.h"
#include "mk/base/c_string.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/base/url_parts.h"
#include "mk/net/heartbeat.h"
#include "mk/rt/descriptors.h"
#include "multiplexer.h"
#include "raw_stream.h"
#include "websocket_stream.h"

namespace mk::net {

namespace {

constexpr Log kLog("net");
constexpr std::size_t kIdleMax = 16;
constexpr auto kIdleAge = std::chrono::seconds(90);
// Plus half a heartbeat, this stays below NAT timeouts of four minutes by default, and of five at most.
constexpr int kQuietKeepAliveSeconds = 225;
constexpr std::size_t kErrorTextMax = 4096;

using ConnectionPtr = std::unique_ptr<ClientConnection>;

// What the requests of a client share; a body reader keeps it alive.
struct Pool {
  Pool(rt::Clock& clock_, Budget budget_) : clock(clock_), budget(std::move(budget_)) {}
  rt::Clock& clock;
  const Budget budget;
  ClientOptions options;
  Url url;
  TlsContext tls;
  int generation = 0;
  std::vector<ConnectionPtr> idle;
  rt::Duration idle_age = kIdleAge;
  std::set<Stream*> streams;                 // of the body readers
  std::unique_ptr<Multiplexer> multiplexer;  // nullptr without ClientOptions::multiplexed
  int quiet_seconds = kKeepAliveSeconds;     // before a multiplexed connection is pinged

  // One lost connection suggests that the others are lost too, so they return to frequent probes.
  void probe_streams() {
    for (Stream* each : streams) each->set_keep_alive(kKeepAliveSeconds);
    if (multiplexer) multiplexer->ping_all();
  }
  ConnectionPtr take();
  void give_back(ConnectionPtr connection);
  std::string host() const;
};

// The youngest that still lives: the others age away.
ConnectionPtr Pool::take() {
  const auto oldest = clock.mono() - idle_age;
  std::erase_if(idle, [&](auto& one) {
    if (one->idle_since < oldest || one->generation() != generation) return true;
    const bool is_dead = one->dead();
    if (is_dead) probe_streams();
    return is_dead;
  });
  if (idle.empty()) return nullptr;
  auto connection = std::move(idle.back());
  idle.pop_back();
  return connection;
}

void Pool::give_back(ConnectionPtr connection) {
  if (!connection->reusable() || connection->generation() != generation || idle.size() >= kIdleMax) return;
  connection->idle_since = clock.mono();
  idle.push_back(std::move(connection));
}

std::string Pool::host() const {
  const bool usual = url.port == (url.scheme == "https" ? 443 : 80);
  const bool v6 = url.host.find(':') != std::string::npos;
  if (usual) return v6 ? "[" + url.host + "]" : url.host;
  return endpoint_text(url.host, url.port);
}

rt::Task<Result<Socket>> open_socket(std::shared_ptr<Pool> pool) {
  if (!pool->options.dial) co_return co_await connect_socket(pool->clock, pool->url.host, pool->url.port);
  MK_CO_ASSIGN(const int descriptor, co_await pool->options.dial());
  Socket socket(co_await rt::this_executor());
  boost::system::error_code failed;
  socket.assign(boost::asio::ip::tcp::v4(), descriptor, failed);
  if (failed) {
    ::close(descriptor);
    co_return Error(Reason::kServiceUnavailable, "cannot use a connection: " + failed.message());
  }
  tune(socket);
  co_return socket;
}

rt::Task<Result<ConnectionPtr>> connect_and_handshake(std::shared_ptr<Pool> pool, bool offer_http2) {
  auto socket = co_await open_socket(pool);
  if (!socket) co_return std::move(socket).error();
  auto connection = std::make_unique<ClientConnection>(std::move(*socket), pool->tls, pool->generation);
  if (pool->tls) {
    const std::string name = pool->options.server_name.empty() ? pool->url.host : pool->options.server_name;
    if (offer_http2) offer_protocols(connection->stream().ssl(), std::string(kAlpnHttp2).append(kAlpnHttp1));
    auto done = co_await connection->stream().connect_tls(name);
    if (!done.ok()) co_return std::move(done).error().wrap(endpoint_text(pool->url.host, pool->url.port));
  }
  co_return connection;
}

rt::Task<Result<ConnectionPtr>> open_connection(std::shared_ptr<Pool> pool, bool offer_http2 = false) {
  const auto limit = pool->options.connect_timeout;
  auto opened = co_await rt::with_timeout(pool->clock, limit, connect_and_handshake(pool, offer_http2));
  if (!opened)
    co_return Error(Reason::kTimeout,
                    "cannot connect to " + endpoint_text(pool->url.host, pool->url.port) + " in time");
  co_return std::move(*opened);
}

// A Multiplexer::Connect. The caller of Multiplexer::open holds the pool.
rt::Task<Result<std::shared_ptr<Stream>>> open_http2_connection(std::weak_ptr<Pool> owner) {
  const auto pool = owner.lock();
  MK_CO_ASSIGN(ConnectionPtr connection, co_await open_connection(pool, true));
  if (!negotiated_http2(connection->stream().ssl())) co_return std::shared_ptr<Stream>();
  co_return connection->release_stream();
}

Headers credentials_for(const Request& request, const ClientOptions& options) {
  Headers out;
  if (!options.token.empty() && !request.headers.has("Authorization"))
    out.add("Authorization", "Bearer " + options.token);
  for (const auto& [name, value] : options.headers.all())
    if (!request.headers.has(name)) out.add(name, value);
  return out;
}

// nullptr: the request needs a connection of HTTP/1.1.
rt::Task<Result<std::unique_ptr<BodyReader>>> open_multiplexed(std::shared_ptr<Pool> pool,
                                                               std::shared_ptr<const Request> request) {
  if (!pool->multiplexer || !pool->options.multiplexed(*request)) co_return std::unique_ptr<BodyReader>();
  if (const int heartbeat = heartbeat_seconds(*request); heartbeat > 0)
    pool->quiet_seconds = kQuietKeepAliveSeconds + heartbeat / 2;
  Request whole = *request;
  std::ranges::replace_if(
      whole.target, [](char c) { return c == ' ' || c == '\r' || c == '\n'; }, '+');
  if (!whole.headers.has("Host")) whole.headers.add("Host", pool->host());
  const Headers credentials = credentials_for(*request, pool->options);
  for (const auto& [name, value] : credentials.all()) whole.headers.add(name, value);
  co_return co_await pool->multiplexer->open(pool, std::move(whole), pool->quiet_seconds);
}

rt::Task<Result<Response>> read_whole(std::unique_ptr<BodyReader> reader, BufferCharge& charge) {
  Response response = reader->head();
  for (;;) {
    MK_CO_ASSIGN(const std::string more, co_await reader->read_some());
    if (more.empty()) co_return response;
    MK_CO_TRY(charge.grow_to(response.body.size() + more.size()));
    response.body += more;
  }
}

// Sends the request and reads the answer's head; a kept connection that turns out dead is replaced once.
rt::Task<Result<ConnectionPtr>> exchange_heads(std::shared_ptr<Pool> pool,
                                               std::shared_ptr<const Request> request) {
  const bool is_head = request->method == "HEAD";
  const bool repeatable = is_head || request->method == "GET";
  const int heartbeat = heartbeat_seconds(*request);
  pool->idle_age = std::max<rt::Duration>(pool->idle_age, std::chrono::seconds(heartbeat + heartbeat / 4));
  ConnectionPtr connection = pool->take();
  for (;;) {
    const bool kept = connection != nullptr;
    if (!kept) {
      auto opened = co_await open_connection(pool);
      if (!opened) co_return std::move(opened).error();
      connection = std::move(*opened);
    }
    if (heartbeat > 0) connection->stream().set_keep_alive(kQuietKeepAliveSeconds + heartbeat / 2);
    auto done = co_await connection->send(
        *request, request_head(*request, pool->host(), credentials_for(*request, pool->options)));
    // A server that refuses a body answers and closes before it has read it all: the answer may be there.
    auto head = co_await connection->read_head(is_head);
    if (head.ok()) co_return connection;
    pool->probe_streams();
    if (!kept || !repeatable || connection->answer_begun())
      co_return std::move(done.ok() ? head : done).error().wrap(pool->url.host);
    connection.reset();
  }
}

rt::Task<Result<Response>> request_whole(std::shared_ptr<Pool> pool, std::shared_ptr<const Request> request) {
  MK_CO_ASSIGN(auto multiplexed, co_await open_multiplexed(pool, request));
  BufferCharge charge(pool->budget);
  if (multiplexed) co_return co_await read_whole(std::move(multiplexed), charge);
  auto opened = co_await exchange_heads(pool, request);
  if (!opened) co_return std::move(opened).error();
  ConnectionPtr connection = std::move(*opened);
  MK_CO_TRY(co_await connection->read_body(charge));
  Response response = std::move(connection->parser().response);
  response.body = std::move(connection->parser().body);
  pool->give_back(std::move(connection));
  co_return response;
}

class BodyReaderImpl : public BodyReader {
 public:
  BodyReaderImpl(std::shared_ptr<Pool> pool, ConnectionPtr connection)
      : pool_(std::move(pool)),
        connection_(std::move(connection)),
        head_(std::move(connection_->parser().response)) {
    pool_->streams.insert(&connection_->stream());
  }
  ~BodyReaderImpl() override {
    if (connection_) pool_->streams.erase(&connection_->stream());
  }

  const Response& head() const override { return head_; }

  rt::Task<Result<std::string>> read_some() override {
    if (!connection_) co_return std::string();
    auto more = co_await connection_->read_more();
    if (!more) co_return std::move(more).error();
    if (!*more) {
      pool_->streams.erase(&connection_->stream());
      pool_->give_back(std::move(connection_));
      co_return std::string();
    }
    std::string data = std::move(connection_->parser().body);
    connection_->parser().body.clear();
    co_return data;
  }

 private:
  std::shared_ptr<Pool> pool_;
  ConnectionPtr connection_;  // none after the end
  Response head_;
};

rt::Task<Result<std::unique_ptr<BodyReader>>> open_body(std::shared_ptr<Pool> pool,
                                                        std::shared_ptr<const Request> request) {
  MK_CO_ASSIGN(auto reader, co_await open_multiplexed(pool, request));
  if (reader) co_return reader;
  MK_CO_ASSIGN(ConnectionPtr connection, co_await exchange_heads(pool, request));
  reader = std::make_unique<BodyReaderImpl>(pool, std::move(connection));
  co_return reader;
}

// The answer to an upgrade that was refused, as an error with the server's words: a Status or plain text.
rt::Task<Error> refused_upgrade(ConnectionPtr connection) {
  const Budget budget({"the refusal", kErrorTextMax, 0}, "");
  BufferCharge charge(budget);
  auto read = co_await connection->read_body(charge);
  const int status = connection->parser().response.status;
  const std::string text(trim(std::string_view(connection->parser().body).substr(0, kErrorTextMax)));
  boost::system::error_code code;
  const auto json = boost::json::parse(text, code);
  const auto* object = code ? nullptr : json.if_object();
  const auto field = [&](const char* name) {
    const auto* value = object ? object->if_contains(name) : nullptr;
    return value && value->is_string() ? std::string(value->get_string()) : std::string();
  };
  Reason reason = reason_from_string(field("reason"));
  if (reason == Reason::kUnknown) reason = reason_from_http(status);
  if (object && !field("message").empty()) co_return Error(reason, field("message"));
  if (!text.empty()) co_return Error(reason, text);
  co_return Error(reason, "the server refused the upgrade with " + std::to_string(status) + " " +
                              std::string(status_text(status)));
}

rt::Task<Result<ConnectionPtr>> switch_protocols(std::shared_ptr<Pool> pool,
                                                 std::shared_ptr<const Request> request) {
  auto limit = pool->options.request_timeout;
  auto opened = co_await rt::with_timeout(pool->clock, limit, exchange_heads(pool, request));
  if (!opened) co_return Error(Reason::kTimeout, "no answer in time from " + pool->host());
  if (!*opened) co_return std::move(*opened).error();
  ConnectionPtr connection = std::move(**opened);
  if (connection->parser().response.status != 101) co_return co_await refused_upgrade(std::move(connection));
  co_return connection;
}

class HttpClientImpl : public HttpClient {
 public:
  explicit HttpClientImpl(std::shared_ptr<Pool> pool) : pool_(std::move(pool)) {}

  rt::Task<Result<Response>> request(Request request) override {
    auto pool = pool_;
    auto shared = std::make_shared<const Request>(std::move(request));
    const auto limit = pool->options.request_timeout;
    auto done = co_await rt::with_timeout(pool->clock, limit, request_whole(pool, shared));
    if (!done || !done->ok()) pool->probe_streams();
    if (!done) co_return Error(Reason::kTimeout, "no answer in time from " + pool->host());
    co_return std::move(*done);
  }

  rt::Task<Result<std::unique_ptr<BodyReader>>> stream(Request request) override {
    auto pool = pool_;
    auto shared = std::make_shared<const Request>(std::move(request));
    const auto limit = pool->options.request_timeout;
    auto opened = co_await rt::with_timeout(pool->clock, limit, open_body(pool, shared));
    if (opened) co_return std::move(*opened);
    pool->probe_streams();
    co_return Error(Reason::kTimeout, "no answer in time from " + pool->host());
  }

  rt::Task<Result<std::unique_ptr<WebSocket>>> websocket(Request request,
                                                         std::vector<std::string> subprotocols) override;
  rt::Task<Result<Upgraded>> upgrade(Request request) override;
  void set_credentials(pki::KeyPair client_certificate, std::string token, std::string ca_pem) override;

 private:
  std::shared_ptr<Pool> pool_;
};

rt::Task<Result<std::unique_ptr<WebSocket>>> HttpClientImpl::websocket(
    Request request, std::vector<std::string> subprotocols) {
  auto pool = pool_;
  const std::string key = make_websocket_key();
  request.headers.set("Connection", "Upgrade");
  request.headers.set("Upgrade", "websocket");
  request.headers.set("Sec-WebSocket-Version", "13");
  request.headers.set("Sec-WebSocket-Key", key);
  if (!subprotocols.empty()) request.headers.set("Sec-WebSocket-Protocol", join(subprotocols, ", "));
  auto shared = std::make_shared<const Request>(std::move(request));
  auto switched = co_await switch_protocols(pool, shared);
  if (!switched) co_return std::move(switched).error();
  const Headers& headers = (*switched)->parser().response.headers;
  if (headers.get("Sec-WebSocket-Accept") != websocket_accept(key))
    co_return Error(Reason::kServiceUnavailable, "the server's WebSocket handshake is wrong");
  std::string chosen(headers.get("Sec-WebSocket-Protocol"));
  if (!chosen.empty() && std::find(subprotocols.begin(), subprotocols.end(), chosen) == subprotocols.end())
    co_return Error(Reason::kServiceUnavailable,
                    "the server chose a WebSocket protocol that was not offered: " + chosen);
  co_return make_websocket((*switched)->release_stream(), pool->clock, WebSocketSide::kClient,
                           std::move(chosen));
}

rt::Task<Result<Upgraded>> HttpClientImpl::upgrade(Request request) {
  auto pool = pool_;
  if (!request.headers.has("Connection")) request.headers.set("Connection", "Upgrade");
  auto shared = std::make_shared<const Request>(std::move(request));
  auto switched = co_await switch_protocols(pool, shared);
  if (!switched) co_return std::move(switched).error();
  Upgraded upgraded;
  upgraded.head = std::move((*switched)->parser().response);
  upgraded.stream = make_raw_stream((*switched)->release_stream());
  co_return upgraded;
}

Result<TlsContext> context_for(const ClientOptions& options) {
  return make_client_context({options.ca_pem, options.insecure, options.client_certificate});
}

void HttpClientImpl::set_credentials(pki::KeyPair client_certificate, std::string token, std::string ca_pem) {
  ClientOptions options = pool_->options;
  options.client_certificate = std::move(client_certificate);
  options.token = std::move(token);
  if (!ca_pem.empty()) options.ca_pem = std::move(ca_pem);
  if (pool_->url.scheme == "https") {
    auto context = context_for(options);
    if (!context) {
      kLog.error("cannot use the new client credentials, keeping the old ones", "error",
                 context.error().message());
      return;
    }
    pool_->tls = std::move(*context);
  }
  pool_->options = std::move(options);
  ++pool_->generation;
  pool_->idle.clear();
  if (pool_->multiplexer) pool_->multiplexer->retire_all();
}

}  // namespace

Result<Url> parse_url(std::string_view text) {
  const Error bad(Reason::kInvalid,
                  "\"" + std::string(text) + "\" is not a URL such as https://host:6443/path");
  const UrlParts parts(text);
  Url url{to_lower(parts.scheme), std::string(parts.host), std::string(parts.target)};
  if ((url.scheme != "http" && url.scheme != "https") || parts.login) return bad;
  if (!url.path.starts_with('/')) url.path.insert(0, "/");
  url.port = url.scheme == "https" ? 443 : 80;
  if (!parts.port.empty()) {
    const auto number = parse_int(parts.port);
    if (!number || *number < 1 || *number > 65535) return bad;
    url.port = static_cast<int>(*number);
  }
  if (url.host.empty() || has_nul(url.host) || url.host.find_first_of("@ \r\n") != std::string::npos)
    return bad;
  return url;
}

Result<std::unique_ptr<HttpClient>> make_http_client(rt::Loop& loop, rt::Clock& clock, ClientOptions options,
                                                     Budget budget) {
  auto pool = std::make_shared<Pool>(clock, std::move(budget));
  MK_ASSIGN(pool->url, parse_url(options.base_url));
  if (pool->url.scheme == "https") {
    MK_ASSIGN(pool->tls, context_for(options));
  }
  if (pool->tls && options.multiplexed)
    pool->multiplexer =
        std::make_unique<Multiplexer>(loop, clock, options.request_timeout,
                                      [owner = std::weak_ptr(pool)] { return open_http2_connection(owner); });
  pool->options = std::move(options);
  return std::unique_ptr<HttpClient>(std::make_unique<HttpClientImpl>(std::move(pool)));
}

rt::Task<> pass_on(BodyReader& from, BodyWriter& to) {
  std::vector<SharedBytes> none;
  if (!(co_await to.write(std::move(none))).ok()) co_return;
  for (;;) {
    auto data = co_await from.read_some();
    if (!data.ok()) co_return;
    if (data->empty()) break;
    std::vector<SharedBytes> chunks;
    chunks.emplace_back(std::move(data).value());
    if (!(co_await to.write(std::move(chunks))).ok()) co_return;
  }
  (void)co_await to.finish();
}

Result<LocalConnection> connect_locally(rt::Executor executor) {
  MK_ASSIGN(auto ends, rt::socket_pair());
  return LocalConnection{ends.first.release(),
                         make_fd_stream(rt::AsyncFd(std::move(executor), ends.second.release()))};
}

rt::Task<Result<std::unique_ptr<RawStream>>> connect_tcp(rt::Clock& clock, std::string host, int port,
                                                         rt::Duration timeout) {
  const std::string where = endpoint_text(host, port);
  auto socket = co_await rt::with_timeout(clock, timeout, connect_socket(clock, std::move(host), port));
  if (!socket) co_return Error(Reason::kTimeout, "cannot connect to " + where + " in time");
  if (!*socket) co_return std::move(*socket).error();
  co_return make_raw_stream(std::make_shared<Stream>(std::move(**socket), nullptr));
}

}  // namespace mk::net

#include <fmt/format.h>

#include <algorithm>

#include "mk/api/json.h"
#include "mk/base/strings.h"
#include "mk/client/socket_token.h"
#include "mk/console/console.h"
#include "mk/net/relay.h"
#include "mk/pki/certificate.h"

namespace mk::console {
namespace {

using ExchangePtr = std::shared_ptr<net::Exchange>;

constexpr const char* kStream = "mk.stream";

net::Response refusal(int status, std::string_view why) {
  const api::Json body = api::JsonObject{{"kind", "Status"}, {"message", api::text(why)}, {"code", status}};
  return {status, "application/json", api::to_json(body)};
}

// Was this machine meant by its own name? A page from elsewhere can have another name lead here.
bool is_for_loopback(std::string_view host) {
  const std::string_view name = host.substr(0, host.rfind(':'));
  return name == "127.0.0.1" || name == "localhost";
}

// Without what would make another request of it.
bool is_one_line(std::string_view text) {
  return std::none_of(text.begin(), text.end(), [](char c) { return c >= 0 && c < ' '; });
}

// Ends when the browser closes the stream, of which it sends nothing.
rt::Task<> wait_for_end(net::WebSocket& socket) {
  while ((co_await socket.read()).ok()) {
  }
}

rt::Task<> pass_on(net::BodyReader& from, net::WebSocket& to) {
  for (;;) {
    auto more = co_await from.read_some();
    if (!more.ok()) co_return;  // closed without a handshake: the browser tries again
    if (more->empty()) break;
    net::WebSocket::Message message(true, std::move(*more));
    if (!(co_await to.write(std::move(message))).ok()) co_return;
  }
  co_await to.close(1000, "");
}

class LocalDoor : public Door {
 public:
  LocalDoor(net::HttpClient& api, rt::Clock& clock, std::string secret, Site site)
      : api_(api), pages_(api, clock, {}, std::move(site)), secret_(std::move(secret)) {}

  Result<void> listen(rt::Loop& loop, rt::Clock& clock, int port) {
    net::Handler handler = [this](ExchangePtr exchange) { return answer(std::move(exchange)); };
    MK_ASSIGN(server_,
              net::listen_http(loop, clock, "127.0.0.1", port, std::nullopt, {}, std::move(handler)));
    return ok();
  }

  // Browsers keep what follows the # for themselves, and pages of other ports do not see it as they would a
  // cookie.
  std::string address() const override {
    return fmt::format("http://127.0.0.1:{}/console/#key={}", server_->port(), secret_);
  }
  rt::Task<> stop() override { return server_->stop(); }

 private:
  // Why a request is not for the cluster, or not from the person whose console this is.
  std::optional<net::Response> refuse(const net::Request& request) const {
    const auto& headers = request.headers;
    const auto host = headers.get("Host"), origin = headers.get("Origin");
    if (!is_for_loopback(host) || (!origin.empty() && origin != "http://" + std::string(host)))
      return refusal(403, "the request's Host or Origin is not the console's local address");
    const bool page = Pages::handles(request.path()) && !Pages::reads_cluster(request.path()) &&
                      request.path() != "/console/stream";
    const std::string given = headers.has("Upgrade") ? "Bearer " + client::socket_token(headers)
                                                     : std::string(headers.get("Authorization"));
    if (!page && !pki::equal_secrets(given, "Bearer " + secret_))
      return refusal(401, "open the address that mk console has printed");
    return std::nullopt;
  }

  rt::Task<> answer(ExchangePtr exchange) {
    const net::Request& request = exchange->request();
    if (auto refused = refuse(request)) {
      (void)co_await exchange->respond(std::move(*refused));
    } else if (request.path() == "/console/stream") {
      co_await stream(std::move(exchange));
    } else if (Pages::handles(request.path())) {
      co_await pages_.answer(std::move(exchange), std::nullopt);
    } else {
      co_await relay(std::move(exchange));
    }
  }

  rt::Task<> relay(ExchangePtr exchange) {
    const net::Request& from = exchange->request();
    net::Request request(from.method, from.target);
    net::pass_fields(from.headers, request.headers, from.headers.has("Upgrade"));
    for (const char* own : {"Origin", "Cookie"}) request.headers.remove(own);
    if (const auto protocols = request.headers.get("Sec-WebSocket-Protocol"); !protocols.empty())
      request.headers.set("Sec-WebSocket-Protocol", client::without_socket_token(protocols));
    request.body = from.body;
    const auto relayed = co_await net::relay(api_, exchange, std::move(request));
    if (relayed.ok()) co_return;
    net::Response failed = refusal(502, "cannot reach the API server: " + relayed.error().message());
    (void)co_await exchange->respond(std::move(failed));
  }

  // GET ?path=...&accept=... as it comes: a text message with the status, then the body. Browsers have six
  // connections for requests to one such server, and many more WebSockets; a page may follow more than six
  // things.
  rt::Task<> stream(ExchangePtr exchange) {
    const net::Query query(exchange->request().query());
    net::Request request("GET", std::string(query.get("path")));
    request.headers.set("Accept", std::string(query.get("accept")));
    if (!is_one_line(request.target) || !is_one_line(request.headers.get("Accept"))) {
      (void)co_await exchange->respond(refusal(400, "invalid path or accept parameter"));
      co_return;
    }
    std::vector<std::string> protocols{kStream};
    auto socket = co_await exchange->accept_websocket(std::move(protocols));
    if (!socket.ok()) co_return;
    auto answer = co_await api_.stream(std::move(request));
    if (!answer.ok()) co_return;
    net::WebSocket::Message status(false, std::to_string((*answer)->head().status));
    if ((co_await (*socket)->write(std::move(status))).ok())
      co_await rt::race(pass_on(**answer, **socket), wait_for_end(**socket));
  }

  net::HttpClient& api_;
  Pages pages_;
  const std::string secret_;
  std::unique_ptr<net::HttpServer> server_;
};

}  // namespace

Result<std::unique_ptr<Door>> open_door(rt::Loop& loop, rt::Clock& clock, net::HttpClient& api, int port,
                                        std::string secret, Site site) {
  auto door = std::make_unique<LocalDoor>(api, clock, std::move(secret), std::move(site));
  MK_TRY(door->listen(loop, clock, port));
  return std::unique_ptr<Door>(std::move(door));
}

}  // namespace mk::console

#include <catch2/catch.hpp>

#include "mk/rt/fd.h"
#include "serving/front_fixture.h"

using namespace mk;
using namespace mk::gateway;

namespace {

Route to(const std::string& path, std::vector<std::string> endpoints, net::Protocol protocol) {
  Route out = Line::route(path, std::move(endpoints));
  out.backends[0].protocol = protocol;
  return out;
}

// Answers each message with one, and tells its status behind the last, as gRPC does.
rt::Task<> answer_as_grpc(ExchangePtr exchange) {
  net::Headers headers;
  headers.set("Content-Type", "application/grpc");
  if (exchange->request().path() == "/refused") {
    headers.set("grpc-status", "16");
    (void)co_await exchange->respond(200, std::move(headers), {});
    co_return;
  }
  headers.set("X-Te", std::string(exchange->request().headers.get("TE")));
  auto body = (co_await exchange->start(200, std::move(headers))).value();
  for (std::string data = exchange->request().body;;) {
    std::vector<SharedBytes> chunks;
    chunks.emplace_back("re: " + data);
    if (!data.empty() && !(co_await body->write(std::move(chunks))).ok()) co_return;
    auto more = co_await exchange->read_body();
    if (!more.ok()) co_return;
    if (more->empty()) break;
    data = std::move(*more);
  }
  net::Headers trailers;
  trailers.set("grpc-status", "0");
  body->set_trailers(std::move(trailers));
  (void)co_await body->finish();
}

}  // namespace

TEST_CASE("calls of gRPC pass both ways, with what is behind the last message") {
  Line line(answer_as_grpc, true);
  line.lead({to("/", {line.pod()}, net::Protocol::kHttp2)});
  const auto talk = [&]() -> rt::Task<int> {
    net::Forwarder client(line.loop(), line.clock());
    const net::Server door{line.door(), net::Protocol::kHttp2};
    auto request = Line::request("/echo.Echo/Talk");
    request.method = "POST";
    request.headers.set("TE", "trailers");
    auto call = (co_await client.open(door, request, true)).value();
    for (const std::string message : {"one", "two", "three"}) {
      CHECK((co_await call->write(message)).ok());
      if (message == "one") {
        REQUIRE((co_await call->answered()).ok());
        CHECK(call->answer().headers.get("x-te") == "trailers");
      }
      std::string heard = std::exchange(call->answer().body, std::string());
      if (heard.empty()) heard = (co_await call->read_some()).value();
      CHECK(heard == "re: " + message);
    }
    CHECK((co_await call->finish()).ok());
    CHECK((co_await call->read_some()).value().empty());
    CHECK(call->take_trailers().get("grpc-status") == "0");

    request.target = "/refused";
    call = (co_await client.open(door, request, false)).value();
    REQUIRE((co_await call->answered()).ok());
    CHECK(call->is_whole());  // its status is in the head, and nothing follows
    CHECK(call->answer().headers.get("grpc-status") == "16");
    call.reset();
    co_await client.stop();
    co_return 0;
  };
  line.run(talk());
}

TEST_CASE("backends are asked by their weight, and one that is broken says so") {
  Line line;
  Route route = Line::route("/", {line.pod()});
  route.backends[0].weight = 3;
  route.backends.emplace_back().broken = true;
  line.lead({route});
  int good = 0;
  for (int i = 0; i < 40; ++i) {
    const int status = line.ask(Line::request("/")).status;
    CHECK((status == 200 || status == 500));
    good += status == 200 ? 1 : 0;
  }
  CHECK(good >= 28);
  CHECK(good <= 32);
}

TEST_CASE("a route that has a limit ends in time") {
  Line line([](ExchangePtr exchange) -> rt::Task<> { co_await exchange->client_gone(); });
  Route route = Line::route("/", {line.pod()});
  route.limit_ms = 20;
  line.lead({route});
  CHECK(line.ask(Line::request("/")).status == 504);
}

TEST_CASE("filters change what the pod and the client see, or redirect") {
  Line line;
  Route route = Line::route("/old", {line.pod()}), moved = Line::route("/moved", {line.pod()});
  route.filters =
      api::parse_yaml(
          "[{type: URLRewrite, urlRewrite: {path: {type: ReplacePrefixMatch, replacePrefixMatch: /new}}}, "
          "{type: ResponseHeaderModifier, responseHeaderModifier: {remove: [x-pod]}}]")
          .value();
  route.backends[0].filters =
      api::parse_yaml(
          "[{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: X-Own, value: '1'}]}}]")
          .value();
  moved.filters = api::parse_yaml("[{type: RequestRedirect, requestRedirect: {scheme: https}}]").value();
  line.lead({route, moved});
  const auto answer = line.ask(Line::request("/old/x"));
  CHECK(answer.body.starts_with("GET /new/x\n"));
  CHECK(answer.body.find("X-Own=1") != std::string::npos);
  CHECK_FALSE(answer.headers.has("X-Pod"));
  CHECK(line.ask(Line::request("/moved")).headers.get("Location") == "https://shop.example/moved");
}

TEST_CASE("copies of a request go to others, whose answers nobody hears") {
  std::vector<std::string> heard;
  rt::Event news;
  const auto hear = [&](ExchangePtr exchange) -> rt::Task<> {
    std::string body = exchange->request().body;
    while (exchange->body_follows()) {
      auto more = co_await exchange->read_body();
      if (!more.ok() || more->empty()) break;
      body += *more;
    }
    heard.push_back(exchange->request().target + " " + body);
    news.notify_all();
    (void)co_await exchange->respond(net::Response(200, "text/plain", "yes"));
  };
  Line line(hear, true);
  Route route = Line::route("/", {line.pod()});
  Mirror all, half;
  all.to.endpoints = half.to.endpoints = {line.pod()};
  half.of = 2;
  route.mirrors = {all, half};
  line.lead({route});
  const auto wait_for = [&](std::size_t count) -> rt::Task<int> {
    while (heard.size() < count) co_await news.wait();
    co_return 0;
  };
  for (int i = 0; i < 10; ++i) CHECK(line.ask(Line::request("/one")).body == "yes");
  line.run(wait_for(25));
  CHECK(heard.size() == 25);
  heard.clear();
  route.mirrors = {all};
  line.lead({route});
  net::Request upload = Line::request("/two");
  upload.method = "POST";
  upload.body = std::string(300000, 'x');
  CHECK(line.ask(upload).body == "yes");
  line.run(wait_for(2));
  CHECK(heard == std::vector<std::string>(2, "/two " + upload.body));
}

TEST_CASE("browsers are answered by the gateway, and told who may read") {
  Line line;
  Route route = Line::route("/", {line.pod()});
  route.filters = api::parse_yaml("[{type: CORS, cors: {allowOrigins: ['https://a.example']}}]").value();
  line.lead({route});
  net::Request request = Line::request("/");
  request.headers.set("Origin", "https://a.example");
  CHECK(line.ask(request).headers.get("Access-Control-Allow-Origin") == "https://a.example");
  request.method = "OPTIONS";
  CHECK(line.ask(request).status == 200);  // the pod's answer
  request.headers.set("Access-Control-Request-Method", "PUT");
  const auto answer = line.ask(request);
  CHECK(answer.status == 204);
  CHECK(answer.headers.get("Access-Control-Allow-Origin") == "https://a.example");
}

TEST_CASE("a connection for a host is passed to a pod as it is") {
  Line line;
  Table table;
  Route route = Line::route("/", {line.pod()});
  route.ports = {443};
  table.tunnels = {route};
  line.front().use(std::move(table));
  const auto talk = [&]() -> rt::Task<int> {
    CHECK_FALSE(line.front().choose_tunnel("shop.example", 443)->decrypted);
    auto there = net::connect_locally(co_await rt::this_executor()).value();
    rt::AsyncFd client(co_await rt::this_executor(), there.socket);
    rt::Group group(co_await rt::this_executor());
    group.spawn("tunnel", line.front().choose_tunnel("shop.example", 443)->serve(std::move(there.stream)));
    CHECK((co_await client.write_all("GET /x HTTP/1.0\r\n\r\n")).ok());
    CHECK((co_await client.read_some(4096)).value().starts_with("HTTP/1."));
    // Nobody's: it is closed at once.
    auto lost = net::connect_locally(co_await rt::this_executor()).value();
    rt::AsyncFd stranger(co_await rt::this_executor(), lost.socket);
    co_await line.front().choose_tunnel("other.example", 443)->serve(std::move(lost.stream));
    CHECK((co_await stranger.read_some(1)).value().empty());
    co_await group.stop();
    co_return 0;
  };
  line.run(talk());
}

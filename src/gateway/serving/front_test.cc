#include <catch2/catch.hpp>

#include "serving/front_fixture.h"

using namespace mk;
using namespace mk::gateway;

namespace {

bool has(const net::Response& answer, const std::string& line) {
  return ("\n" + answer.body).find("\n" + line + "\n") != std::string::npos;
}

}  // namespace

TEST_CASE("a request reaches the pod as it is, with who asked, and its answer comes back") {
  Line line;
  auto request = Line::request("/a%20b?x=1");
  request.method = "POST";
  request.body = "the body";
  request.headers.set("X-Own", "1");
  request.headers.set("X-Forwarded-For", "192.0.2.1");  // a lie
  request.headers.set("Connection", "X-Hop");
  request.headers.set("X-Hop", "2");
  const auto answer = line.ask(std::move(request));
  CHECK(answer.status == 201);
  CHECK(answer.headers.get("X-Pod") == "yes");
  CHECK(answer.headers.get("Server") == "mk");
  CHECK_FALSE(answer.headers.has("Keep-Alive"));
  CHECK(has(answer, "POST /a%20b?x=1"));
  CHECK(has(answer, "Host=Shop.example:80"));
  CHECK(has(answer, "X-Own=1"));
  CHECK(has(answer, "X-Forwarded-For=127.0.0.1"));
  CHECK(has(answer, "X-Forwarded-Proto=http"));
  CHECK(answer.body.find("X-Hop") == std::string::npos);
  CHECK(answer.body.ends_with("\nthe body"));
}

TEST_CASE("who cannot be answered hears why") {
  Line line;
  line.lead({Line::route("/empty", {}), Line::route("/dead", {"127.0.0.1:1"}),
             Line::route("/half", {"127.0.0.1:1", line.pod()})});
  const auto nobody = line.ask(Line::request("/", "other.example"));
  CHECK(nobody.status == 404);
  CHECK(nobody.headers.get("Server") == "mk");
  CHECK(line.ask(Line::request("/empty")).status == 503);
  CHECK(line.ask(Line::request("/dead")).status == 502);
  for (int i = 0; i < 4; ++i) CHECK(line.ask(Line::request("/half")).status == 200);  // the next one is asked
}

TEST_CASE("WebSockets pass through, and an upgrade to HTTP/2 is left out") {
  Line line;
  const auto talk = [&]() -> rt::Task<std::string> {
    auto socket = co_await line.client().websocket(Line::request("/"), {});
    if (!socket.ok()) co_return socket.error().message();
    (void)co_await (*socket)->write(net::WebSocket::Message(false, "hello"));
    const auto heard = co_await (*socket)->read();
    co_return heard.ok() ? heard->data : heard.error().message();
  };
  CHECK(line.run(talk()) == "heard hello");
  auto request = Line::request("/");
  request.headers.set("Connection", "Upgrade");
  request.headers.set("Upgrade", "h2c");
  const auto answer = line.ask(std::move(request));
  CHECK(answer.status == 200);
  CHECK(answer.body.find("Upgrade") == std::string::npos);
}

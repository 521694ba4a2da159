#include "steps/cors.h"

#include <catch2/catch.hpp>

using namespace mk;
using namespace mk::gateway;

namespace {

api::Json cors(const std::string& yaml) {
  return api::parse_yaml("[{type: CORS, cors: " + yaml + "}]").value();
}

net::Request asked(const std::string& origin, const std::string& method = "OPTIONS") {
  net::Request out(method, "/");
  out.headers.set("Origin", origin);
  if (method != "OPTIONS") return out;
  out.headers.set("Access-Control-Request-Method", "PUT");
  out.headers.set("Access-Control-Request-Headers", "x-one, x-two");
  return out;
}

std::string fields(const net::Headers& headers) {
  std::string out;
  for (const auto& [name, value] : headers.all())
    if (name.starts_with("Access-Control-")) out += name.substr(15) + "=" + value + "; ";
  return out;
}

}  // namespace

TEST_CASE("a browser is told who may ask for what") {
  const api::Json filter = cors(
      "{allowOrigins: ['https://www.a.example', 'https://*.b.example'], allowMethods: [GET, PUT], "
      "allowHeaders: [x-one], exposeHeaders: [x-three], allowCredentials: true, maxAge: 60}");
  const auto answer = preflight(asked("https://x.y.b.example"), filter);
  REQUIRE(answer);
  CHECK(answer->status == 204);
  CHECK(fields(answer->headers) ==
        "Allow-Origin=https://x.y.b.example; Allow-Credentials=true; Expose-Headers=x-three; "
        "Allow-Methods=GET, PUT; Allow-Headers=x-one; Max-Age=60; ");
  for (const std::string origin : {"https://a.example", "http://www.a.example", "https://www.a.example:8443",
                                   "https://b.example", "null", "https://evilb.example"}) {
    CAPTURE(origin);
    CHECK(fields(preflight(asked(origin), filter)->headers).empty());
  }
  CHECK_FALSE(preflight(asked("https://www.a.example", "GET"), filter));
  CHECK_FALSE(preflight(asked("https://www.a.example"), {}));
}

TEST_CASE("a star stands for what was asked") {
  const std::string all =
      "allowOrigins: ['*'], allowMethods: ['*'], allowHeaders: ['*'], exposeHeaders: ['*']";
  CHECK(fields(preflight(asked("http://a:81"), cors("{" + all + "}"))->headers) ==
        "Allow-Origin=http://a:81; Expose-Headers=*; Allow-Methods=PUT; Allow-Headers=x-one, x-two; "
        "Max-Age=5; ");
  CHECK(fields(preflight(asked("http://a:81"), cors("{allowCredentials: true, " + all + "}"))->headers) ==
        "Allow-Origin=http://a:81; Allow-Credentials=true; Allow-Methods=PUT; Allow-Headers=x-one, x-two; "
        "Max-Age=5; ");
}

TEST_CASE("an answer says who may read it, whatever the pod says") {
  const api::Json filter = cors("{allowOrigins: ['https://a.example']}");
  net::Headers headers;
  headers.set("Access-Control-Allow-Origin", "*");
  say_who_may_read(headers, asked("https://other.example", "GET"), filter);
  CHECK(fields(headers).empty());
  CHECK(headers.get("Vary") == "Origin");
  say_who_may_read(headers, asked("https://a.example", "GET"), filter);
  CHECK(fields(headers) == "Allow-Origin=https://a.example; ");
  headers.set("Access-Control-Allow-Origin", "*");
  say_who_may_read(headers, asked("https://other.example", "GET"), {});
  CHECK(headers.get("Access-Control-Allow-Origin") == "*");
}

#include "table/normalize.h"

#include <catch2/catch.hpp>

#include "mk/base/strings.h"
#include "mk/rt/random.h"
#include "serving/front_fixture.h"

using namespace mk;
using namespace mk::gateway;

namespace {

std::string normalized(std::string_view path) {
  return normalize_path(path).value_or("refused");
}

// The whole response to a request that is sent byte by byte. The gateway closes the connection after it.
std::string send_raw(Line& line, std::string request) {
  const auto talk = [&]() -> rt::Task<std::string> {
    const auto stream = co_await line.connect();
    (void)co_await stream->write_all(std::move(request));
    std::string response;
    for (;;) {
      auto more = co_await stream->read_some(65536);
      if (!more.ok() || more->empty()) co_return response;
      response += *more;
    }
  };
  return line.run(talk());
}

std::string post(const std::string& fields, const std::string& body) {
  return "POST / HTTP/1.1\r\nHost: shop.example\r\nConnection: close\r\n" + fields + "\r\n\r\n" + body;
}

// The status and the body of the response.
std::string ask_over(net::Protocol protocol, Line& line, net::Request request) {
  net::Forwarder client(line.loop(), line.clock());
  const auto talk = [&]() -> rt::Task<std::string> {
    const net::Server server{line.door(), protocol, nullptr};
    auto call = (co_await client.open(server, std::move(request), false, false)).value();
    REQUIRE((co_await call->answered()).ok());
    std::string out = std::to_string(call->answer().status) + " " + call->answer().body;
    for (;;) {
      const std::string more = (co_await call->read_some()).value();
      if (more.empty()) break;
      out += more;
    }
    call.reset();
    co_await client.stop();
    co_return out;
  };
  return line.run(talk());
}

}  // namespace

TEST_CASE("normalize: paths are cleaned as Traefik cleans them") {
  const std::pair<const char*, const char*> cases[] = {{"/", "/"},
                                                       {"///", "/"},
                                                       {"/a/b/", "/a/b/"},
                                                       {"//a//b//", "/a/b/"},
                                                       {"/./a/.", "/a"},
                                                       {"/a/b/..", "/a"},
                                                       {"/a/b/../", "/a/"},
                                                       {"/../../a", "/a"},
                                                       {"/a/%2e%2E/b", "/b"},
                                                       {"/%61%7e%2D", "/a~-"},
                                                       {"/a%2fb%3f%20", "/a%2Fb%3F%20"},
                                                       {"/%252e%252e/a", "/%252e%252e/a"},
                                                       {"/.../..a/a../.b", "/.../..a/a../.b"},
                                                       {"/a;b=c/@[1]:+", "/a;b=c/@[1]:+"},
                                                       {"/caf\xc3\xa9 \\", "/caf%C3%A9%20%5C"}};
  for (const auto& [path, expected] : cases) CHECK(normalized(path) == expected);
  for (const char* path : {"", "*", "a/b", "/a#b", "/%", "/%4", "/%zz", "/%+1", "/a\tb", "/a/..%2fb",
                           "/a%2F..", "/a/%2e%2e%5Cb", "/a/..\\b", "/a/..;x/b", "/a/..%00/b"}) {
    INFO(path);
    CHECK(normalized(path) == "refused");
  }
}

TEST_CASE("normalize: every spelling of a path has the same result") {
  const auto random = rt::make_random(6);
  const std::vector<std::string> names{"a", "admin", "v1.2", "...", "..b", "x%2Fy", "%C3%A9", "a;b", "~_-"};
  const std::vector<std::string> detours{"",       "", "/", "/.", "/%2e", "/other/..", "/x/y/%2E%2e/.%2e",
                                         "//z//.."};
  for (int round = 0; round < 2000; ++round) {
    std::string expected, spelled = random->below(4) == 0 ? "/.." : "";
    for (auto left = 1 + random->below(5); left > 0; --left) {
      const std::string& name = names[random->below(names.size())];
      expected += "/" + name;
      spelled += detours[random->below(detours.size())] + "/";
      if (name.find('%') != std::string::npos) {
        spelled += replace_all(replace_all(name, "2F", "2f"), "%C3", random->below(2) == 0 ? "%c3" : "\xc3");
        continue;
      }
      for (const char c : name)
        spelled += c != ';' && random->below(3) == 0 ? "%" + hex(std::string(1, c)) : std::string(1, c);
    }
    if (random->below(2) == 0) expected += '/', spelled += '/';
    INFO(spelled);
    REQUIRE(normalized(spelled) == expected);
    REQUIRE(normalized(expected) == expected);
  }
}

TEST_CASE("normalize: the route and the pod get the normalized path") {
  Line line;
  Route files = Line::route("/files", {line.pod()});
  files.filters = api::parse_yaml(
                      "[{type: URLRewrite, urlRewrite: {path: {type: ReplacePrefixMatch, "
                      "replacePrefixMatch: /bucket/public}}}]")
                      .value();
  line.lead({Line::route("/admin", {}), Line::route("/%7euser/caf\xc3\xa9", {}), files});
  for (const auto protocol : {net::Protocol::kHttp1, net::Protocol::kHttp2}) {
    const auto ask = [&](const char* target) { return ask_over(protocol, line, Line::request(target)); };
    for (const char* target :
         {"/%61dmin", "//admin", "/./admin", "/public/%2e%2e/admin", "/~user/caf%c3%a9"}) {
      INFO(target);
      CHECK(ask(target).starts_with("503 "));  // the route without pods
    }
    CHECK(ask("/admin/..//%61%2fb/?q=/../%61").starts_with("200 GET /a%2Fb/?q=/../%61\n"));
    CHECK(ask("/files/a/../b").starts_with("200 GET /bucket/public/b\n"));
    CHECK(ask("/files/../../secret").starts_with("200 GET /secret\n"));
    CHECK(ask("/files/..%2f..%2fsecret").starts_with("400 "));
    CHECK(ask("/%zz").starts_with("400 "));
  }
}

TEST_CASE("normalize: an absolute target names the host") {
  Line line;
  const auto ask = [&](const std::string& target, const std::string& host) {
    return send_raw(line, "GET " + target + " HTTP/1.1\r\nHost: " + host + "\r\nConnection: close\r\n\r\n");
  };
  const std::string response = ask("http://shop.example/a/../b?c", "other.example");
  CHECK(response.find("GET /b?c\n") != std::string::npos);
  CHECK(response.find("\nHost=shop.example\n") != std::string::npos);
  CHECK(response.find("other.example") == std::string::npos);
  CHECK(ask("http://other.example/", "shop.example").starts_with("HTTP/1.1 404"));
  CHECK(ask("/", "shop.example:80@other.example").starts_with("HTTP/1.1 400"));
}

TEST_CASE("normalize: ambiguous framing is refused") {
  Line line;
  for (const char* fields :
       {"Host: other.example", "Content-Length: 2, 2", "Content-Length: +2",
        "Content-Length: 2\r\nContent-Length: 3", "Content-Length: 2\r\nContent-Length: 02",
        "Content-Length: 2\r\nTransfer-Encoding: chunked"}) {
    INFO(fields);
    CHECK(send_raw(line, post(fields, "ab")).starts_with("HTTP/1.1 400"));
  }
  for (const char* coding : {"gzip", "identity", "chunked, identity", "gzip, chunked", "",
                             "gzip\r\nTransfer-Encoding: chunked", "gzip\r\nContent-Length: 5"}) {
    INFO(coding);
    const std::string fields = std::string("Transfer-Encoding: ") + coding;
    CHECK(send_raw(line, post(fields, "0\r\n\r\n")).starts_with("HTTP/1.1 501"));
  }
  CHECK(send_raw(line, "POST / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n")
            .starts_with("HTTP/1.1 400"));
  CHECK(send_raw(line, post("Transfer-Encoding: Chunked", "2\r\nab\r\n0\r\n\r\n")).ends_with("\nab"));
  const std::string twice = send_raw(line, post("Content-Length: 2\r\nContent-Length: 2", "ab"));
  CHECK(twice.ends_with("\nab"));
  CHECK(twice.find("Content-Length=2") == twice.rfind("Content-Length=2"));
}

TEST_CASE("normalize: headers that only a proxy may set do not reach the pod") {
  Line line;
  for (const auto protocol : {net::Protocol::kHttp1, net::Protocol::kHttp2}) {
    auto request = Line::request("/");
    for (const char* name :
         {"X-Forwarded-Prefix", "x-forwarded-uri", "X-Forwarded-Method", "X-Forwarded-Scheme",
          "X-Forwarded-Tls-Client-Cert", "X-Forwarded-Tls-Client-Cert-Info", "X-Scheme", "X_Forwarded_For",
          "X-Real_IP", "Forwarded", "Proxy-Authorization", "Proxy"})
      request.headers.add(name, "forged");
    request.headers.add("x-forwarded-user", "kept");
    const std::string response = ask_over(protocol, line, std::move(request));
    CHECK(response.find("forged") == std::string::npos);
    CHECK(response.find("x-forwarded-user=kept") != std::string::npos);
  }
  const std::string response =
      send_raw(line, post("Connection: Host, X-Hop, X-Real-Ip\r\nX-Hop: 1\r\nContent-Length: 0", ""));
  CHECK(response.find("\nHost=shop.example\n") != std::string::npos);
  CHECK(response.find("\nX-Real-Ip=127.0.0.1\n") != std::string::npos);
  CHECK(response.find("X-Hop") == std::string::npos);
}

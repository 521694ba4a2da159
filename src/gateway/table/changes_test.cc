#include "table/changes.h"

#include <catch2/catch.hpp>

using namespace mk;
using namespace mk::gateway;

namespace {

api::Json filters(const std::string& yaml) {
  return api::parse_yaml(yaml).value();
}

std::string redirected(const std::string& change, const std::string& target = "/old/x?y=1", Door door = {}) {
  Route route;
  route.path = "/old";
  route.filters = filters("[{type: RequestRedirect, requestRedirect: " + change + "}]");
  const net::Request request("GET", target);
  const auto answer = redirection(Asked{"shop.example", request, door}, route, route.filters);
  return answer ? std::to_string(answer->status) + " " + std::string(answer->headers.get("Location"))
                : "none";
}

std::string rewritten(const std::string& prefix, const std::string& replacement, const std::string& path) {
  Route route;
  route.path = prefix;
  net::Request request("GET", path);
  change_request(
      request, route,
      filters("[{type: URLRewrite, urlRewrite: {path: {type: ReplacePrefixMatch, replacePrefixMatch: '" +
              replacement + "'}}}]"));
  return request.target;
}

}  // namespace

TEST_CASE("a redirection changes what it names and keeps the rest") {
  CHECK(redirected("{scheme: https, statusCode: 301}") == "301 https://shop.example/old/x?y=1");
  CHECK(redirected("{hostname: new.example}", "/", {443, true}) == "302 https://new.example/");
  CHECK(redirected("{port: 8080}") == "302 http://shop.example:8080/old/x?y=1");
  CHECK(redirected("{hostname: new.example}", "/", {8080, false}) == "302 http://new.example:8080/");
  CHECK(redirected("{scheme: https}", "/", {8080, false}) == "302 https://shop.example/");
  CHECK(redirected("{port: 443, scheme: https}") == "302 https://shop.example/old/x?y=1");
  CHECK(redirected("{path: {type: ReplaceFullPath, replaceFullPath: /all}}") ==
        "302 http://shop.example/all?y=1");
  CHECK(redirected("{path: {type: ReplacePrefixMatch, replacePrefixMatch: /new}}") ==
        "302 http://shop.example/new/x?y=1");
  const net::Request request("GET", "/");
  CHECK_FALSE(redirection(Asked{"a", request, {}}, Route(), {}));
}

TEST_CASE("a prefix is replaced by whole elements") {
  CHECK(rewritten("/foo", "/xyz", "/foo/bar") == "/xyz/bar");
  CHECK(rewritten("/foo", "/xyz/", "/foo/bar") == "/xyz/bar");
  CHECK(rewritten("/foo/", "/xyz", "/foo/bar?a") == "/xyz/bar?a");
  CHECK(rewritten("/foo", "/xyz", "/foo") == "/xyz");
  CHECK(rewritten("/foo", "/xyz", "/foo/") == "/xyz/");
  CHECK(rewritten("/foo", "", "/foo/bar") == "/bar");
  CHECK(rewritten("/foo", "/", "/foo") == "/");
  CHECK(rewritten("/", "/xyz", "/a") == "/xyz/a");
}

TEST_CASE("header fields are set, added and removed, and the host for the pod is another one") {
  net::Request request("GET", "/");
  for (const char* name : {"Host", "X-Set", "X-Gone"}) request.headers.set(name, "old");
  change_request(
      request, Route(),
      filters("[{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: x-set, value: new}], "
              "add: [{name: X-Set, value: more}], remove: [x-gone]}}, "
              "{type: URLRewrite, urlRewrite: {hostname: inside.example}}]"));
  std::string all;
  for (const auto& [name, value] : request.headers.all()) all += name + "=" + value + " ";
  CHECK(all == "x-set=new X-Set=more Host=inside.example ");
  net::Headers headers;
  change_answer(headers, filters("[{type: ResponseHeaderModifier, responseHeaderModifier: "
                                 "{set: [{name: X-From, value: mk}]}}]"));
  CHECK(headers.get("x-from") == "mk");
  CHECK((is_framing("Transfer-Encoding") && is_framing("content-length") && !is_framing("Content-Type")));
}

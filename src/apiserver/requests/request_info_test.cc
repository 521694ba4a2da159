#include "requests/request_info.h"

#include <catch2/catch.hpp>

using mk::apiserver::parse_request;

namespace {

// "verb group/version resource/subresource ns name rest", with - for what is empty.
std::string parsed(const std::string& method, const std::string& path, bool watch = false) {
  const auto info = parse_request(method, path + (watch ? "?watch=true" : ""));
  if (!info.resource_request) return info.verb + " " + info.path;
  const auto word = [](const std::string& text) { return text.empty() ? std::string("-") : text; };
  return info.verb + " " + word(info.group) + "/" + info.version + " " + info.resource +
         (info.subresource.empty() ? "" : "/" + info.subresource) + " " + word(info.ns) + " " +
         word(info.name) + " " + word(info.rest);
}

}  // namespace

TEST_CASE("what a URL and method ask for") {
  CHECK(parsed("GET", "/") == "get /");
  CHECK(parsed("GET", "/healthz/etcd") == "get /healthz/etcd");
  CHECK(parsed("GET", "/api/v1") == "get /api/v1");
  CHECK(parsed("GET", "/apis/apps/v1/") == "get /apis/apps/v1/");
  CHECK(parsed("GET", "/apis/apps") == "get /apis/apps");
  CHECK(parsed("GET", "") == "get ");
  CHECK(parsed("GET", "/api/v1/pods") == "list -/v1 pods - - -");
  CHECK(parsed("GET", "/api/v1/pods", true) == "watch -/v1 pods - - -");
  CHECK(parsed("GET", "/api/v1/watch/namespaces/a/pods") == "watch -/v1 pods a - -");
  CHECK(parsed("GET", "/api/v1/namespaces/a/pods/p") == "get -/v1 pods a p -");
  CHECK(parsed("HEAD", "/api/v1/namespaces/a/pods/p") == "get -/v1 pods a p -");
  CHECK(parsed("GET", "/api/v1/namespaces/a/pods/p", true) == "get -/v1 pods a p -");
  CHECK(parsed("GET", "/api/v1/watch/namespaces/a/pods/p") == "watch -/v1 pods a p -");
  CHECK(parsed("GET", "/api/v1/namespaces/a/namespaces/b") == "get -/v1 namespaces a b -");
  CHECK(parsed("POST", "/apis/apps/v1/namespaces/a/deployments") == "create apps/v1 deployments a - -");
  CHECK(parsed("PUT", "/apis/apps/v1/namespaces/a/deployments/d/status") ==
        "update apps/v1 deployments/status a d -");
  CHECK(parsed("PATCH", "/apis/apps/v1/namespaces/a/deployments/d/scale") ==
        "patch apps/v1 deployments/scale a d -");
  CHECK(parsed("DELETE", "/api/v1/namespaces/a/pods/p") == "delete -/v1 pods a p -");
  CHECK(parsed("DELETE", "/api/v1/namespaces/a/pods") == "deletecollection -/v1 pods a - -");
  CHECK(parsed("GET", "/api/v1/namespaces") == "list -/v1 namespaces - - -");
  CHECK(parsed("GET", "/api/v1/namespaces/a") == "get -/v1 namespaces a a -");
  CHECK(parsed("PUT", "/api/v1/namespaces/a/finalize") == "update -/v1 namespaces/finalize a a -");
  CHECK(parsed("GET", "/api/v1/namespaces/a/status") == "get -/v1 namespaces/status a a -");
  CHECK(parsed("POST", "/api/v1/namespaces/a/pods/p/exec") == "create -/v1 pods/exec a p -");
  CHECK(parsed("GET", "/api/v1/namespaces/a/pods/p/exec") == "get -/v1 pods/exec a p -");
  CHECK(parsed("GET", "/api/v1/namespaces/a/services/s/proxy/x/y") == "get -/v1 services/proxy a s x/y");
  CHECK(parsed("GET", "/api/v1/nodes/n/proxy/metrics") == "get -/v1 nodes/proxy - n metrics");
  CHECK(parsed("BREW", "/api/v1/pods") == " -/v1 pods - - -");
  CHECK(parsed("LIST", "/api/v1/namespaces/a/pods/p") == " -/v1 pods a p -");
}

TEST_CASE("a proxied backend gets the rest of the path that admission saw") {
  for (const char* prefix :
       {"/api/v1/namespaces/a/pods/p:80/proxy/", "/api/v1/namespaces%2Fa/pods/p%3A80/proxy%2F"}) {
    INFO(prefix);
    const auto info = parse_request("GET", std::string(prefix) + "x%2Fy/z?q=%20");
    CHECK(info.rest == "x/y/z");
    CHECK(proxied_target(info) == "/x%2Fy/z?q=%20");
    CHECK(proxy_prefix(info) == "/api/v1/namespaces/a/pods/p:80/proxy");
  }
  CHECK(parse_request("GET", "/api/v1/nodes/n/proxy").escaped_rest.empty());
  CHECK(parse_request("GET", "/api/v1/nodes/n/proxy/").escaped_rest == "/");
  CHECK(proxied_target(parse_request("GET", "/api/v1/nodes/n/proxy/100%")) == "/100%");
}

TEST_CASE("an aggregated server gets the selector that was authorized, and handlers cannot read it again") {
  const auto info =
      parse_request("GET", "/apis/g/v/things?field%53elector=metadata.name=a,b!=;%zz&limit=1&watch");
  CHECK((info.verb == "watch" && info.only_name == "a"));
  CHECK(forwarded_target(info) ==
        "/apis/g/v/things?fieldSelector=metadata.name%3Da%2Cb%21%3D%3B%25zz&limit=1&watch");
  CHECK(remaining_query(info) == "limit=1&");
}

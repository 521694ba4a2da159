#include <catch2/catch.hpp>

#include "ingress/site_fixture.h"
#include "serving/front_fixture.h"

using namespace mk;
using namespace mk::gateway;
using Catch::Contains;
using Catch::StartsWith;

namespace {

// The kinds of directives that Nextcloud's chart recommends.
const std::string kCloudSnippet = R"(
  server_tokens off;  # a comment; with a semicolon
  proxy_hide_header X-Pod;
  rewrite ^/.well-known/(web\w+) /index.php?service=$1 last;
  rewrite ^/index.php /never;
  location = /.well-known/caldav {
    return 301 $scheme://$host/remote.php/dav;
  }
  location = /robots.txt { allow all; log_not_found off; access_log off; }
  location ~ ^/(?:config|data)/ { deny all; })";

struct Served {
  net::Response ask(const std::string& target, const std::string& header = "",
                    const std::string& value = "") {
    site.translate();
    for (Backend* backend : site.table.backends()) backend->endpoints = {line.pod()};
    line.front().use(site.table);
    auto request = Line::request(target, "h");
    if (!header.empty()) request.headers.set(header, value);
    return line.ask(std::move(request));
  }

  Tenants site;
  Line line;
};

}  // namespace

TEST_CASE_METHOD(Served, "a server snippet rewrites, redirects and denies") {
  site.ingress("a/cloud", "h", {"/"}, {{"server-snippet", kCloudSnippet}});
  const net::Response page = ask("/login");
  CHECK(site.findings.empty());
  CHECK((page.status == 200 && !page.headers.has("X-Pod")));
  CHECK_THAT(ask("/.well-known/webfinger?a=$host").body,
             StartsWith("GET /index.php?service=webfinger&a=$host\n"));
  CHECK(ask("/.well-known/caldav").headers.get("Location") == "http://h/remote.php/dav");
  CHECK(ask("/robots.txt").status == 404);
  for (const char* target : {"/data/x", "/%64ata%2Fx", "//config/%FF", "/data;v/x", "/x/../data/"})
    CHECK(ask(target).status == 403);

  site.ingress("a/admin", "h", {"/index.php"}, {{"allowlist-source-range", "192.0.2.1"}});
  CHECK(ask("/.well-known/webfinger").status == 403);
  CHECK_THAT(site.said("a/cloud"), Contains("may lead to another route"));
}

TEST_CASE_METHOD(Served, "Traefik's class and other namespaces get only what a snippet denies") {
  const std::string snippet =
      "add_header X-A b; location = /moved { return 301 /new; } location /metrics { deny all; }";
  SECTION("the class") {
    site.ingress("a/app", "h", {"/"},
                 {{"kubernetes.io/ingress.class", "traefik"},
                  {"server-snippet", snippet},
                  {"configuration-snippet", "sub_filter a b;"}});
  }
  SECTION("the namespace") {
    site.ingress("a/app", "h", {"/"});
    site.ingress("b/other", "h", {"/other"}, {{"server-snippet", snippet}});
    CHECK(ask("/other").headers.has("X-A"));
  }
  const net::Response moved = ask("/moved");
  CHECK((moved.status == 200 && !moved.headers.has("X-A")));
  CHECK(ask("/metrics").status == 403);
}

TEST_CASE_METHOD(Served, "a location with an expression hides the metrics of Keycloak") {
  site.ingress("a/login", "h", {"/auth/"},
               {{"server-snippet", "location ~* /realms/[^/]+/metrics { return 403; }"}});
  CHECK(ask("/auth/realms/shop/account").status == 200);
  CHECK(site.findings.empty());
  for (const char* target :
       {"/auth/realms/shop/metrics", "/auth/realms/shop/%4detrics", "/auth/realms;x/shop//metrics"})
    CHECK(ask(target).status == 403);
}

TEST_CASE_METHOD(Served, "locations are chosen as in nginx") {
  site.ingress("a/app", "h", {"/"}, {{"server-snippet", R"(
      location /a { return 201; } location /a/b { return 202; } location ~* "\.p{1}ng$" { return 203; }
      location ^~ /static { return 205; } location = /a.png { default_type text/plain; return 200 'it\'s\n$uri'; })"}});
  for (const auto& [target, status] :
       {std::pair("/ax", 201), {"/a/b/c", 202}, {"/a/b.PNG", 203}, {"/static/a.png", 205}})
    CHECK(ask(target).status == status);
  CHECK(ask("/a.png").body == "it's\n/a.png");
}

TEST_CASE_METHOD(Served, "a header of a snippet reaches the backend, and is no login") {
  const std::string login = "Basic " + base64_encode("ada:winter");
  site.secret("a/users", "auth", kAdaLine);
  site.ingress("a/app", "h", {"/app"},
               {{"auth-type", "basic"},
                {"auth-secret", "users"},
                {"configuration-snippet",
                 "proxy_set_header Authorization '" + login +
                     "'; more_set_headers 'X-Pod: ${host}'; rewrite ^/app(.*) $1 break;"
                     "proxy_set_header Upgrade $http_upgrade; allow 127.0.0.0/8; deny all;"}});
  CHECK(ask("/app/x").status == 401);
  const net::Response page = ask("/app/x", "Authorization", login);
  CHECK_THAT(page.body, StartsWith("GET /x\n") && Contains("Authorization=" + login));
  CHECK(page.headers.get("X-Pod") == "h");
  CHECK(ask("/app../x", "Authorization", login).status >= 400);
}

TEST_CASE_METHOD(Served, "any other snippet closes its route and names the cause") {
  const auto [name, text, cause] = GENERATE(table<std::string, std::string, std::string>(
      {{"configuration-snippet", "if ($uri = /a) { return 403; }", "\"if ($uri = /a)\""},
       {"configuration-snippet", "location /a { deny all; }", "\"location /a\""},
       {"configuration-snippet", "add_header X-A $upstream_addr;", "$upstream_addr"},
       {"configuration-snippet", R"(add_header X-A "a\r\nB: c";)", "control character"},
       {"configuration-snippet", "proxy_set_header Content-Length 0;", "cannot be set"},
       {"configuration-snippet", "more_set_headers -s 404 'A: b';", "-s 404"},
       {"configuration-snippet", "deny all", "missing"},
       {"configuration-snippet", "deny '';", "address"},
       {"server-snippet", "location /a { proxy_pass http://b; }", "proxy_pass"},
       {"server-snippet", "location /a { location /a/b { deny all; } }", "within a block"},
       {"server-snippet", "location ~ ^/(?!api) { deny all; }", "expression"},
       {"server-snippet", "} server {", "misplaced"},
       {"auth-snippet", "return 200;", "\"return 200\""}}));
  site.ingress("a/app", "h", {"/"}, {{name, text}, {"auth-url", "http://192.0.2.1/"}});
  CHECK(ask("/").status == 403);
  CHECK_THAT(site.said("a/app"), Contains(name) && Contains(cause));
}

TEST_CASE_METHOD(Served, "a request has one budget for matching and one for expanded bytes") {
  std::string locations, lines, path = "/";
  for (int i = 0; i < 100; ++i)
    locations += "location ~ \"a[ab]{" + std::to_string(600 + i) + "}c\" { deny all; }";
  for (int i = 0; i < 1000; ++i) lines += "$args\n";
  path.append(28'000, 'a');
  site.ingress("a/app", "h", {"/"},
               {{"server-snippet", locations + "location = /echo { return 200 \"" + lines + "\"; }"}});
  CHECK(ask("/short").status == 200);
  CHECK(ask(path).status == 400);
  CHECK(ask("/echo?a").status == 200);
  CHECK(ask("/echo?" + path).status == 400);
}

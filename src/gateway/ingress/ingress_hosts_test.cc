#include <catch2/catch.hpp>

#include "ingress/site_fixture.h"
#include "serving/front_fixture.h"

using namespace mk;
using namespace mk::gateway;
using Catch::Contains;

namespace {

const Tenants::Texts kPassword{{"auth-type", "basic"}, {"auth-secret", "users"}};

std::string ca_pem() {
  return pki::make_ca("test", 0, 4'000'000'000).certificate_pem;
}

// Serves the site's table. The authentication servers on port 80 become the gateway under test.
void serve(Tenants& site, Line& line) {
  site.translate();
  Table table = site.table;
  for (Backend* backend : table.backends())
    backend->endpoints = {backend->source.first.name.empty() ? line.door() : line.pod()};
  line.front().use(std::move(table));
}

int status(Line& line, const std::string& host, const std::string& target = "/",
           const std::string& login = "") {
  auto request = Line::request(target, host);
  if (!login.empty()) request.headers.set("Authorization", "Basic " + base64_encode(login));
  return line.ask(std::move(request)).status;
}

}  // namespace

TEST_CASE("client certificates protect every Ingress of their host, and its aliases") {
  Tenants site;
  site.secret("a/ca", "ca.crt", "caf\xe9\n" + ca_pem());
  site.ingress("b/older", "h", {"/older"});
  site.ingress("a/mutual", "h", {"/"}, {{"auth-tls-secret", "a/ca"}, {"server-alias", "www"}});
  site.ingress("a/off", "h", {"/off"}, {{"auth-tls-secret", "a/ca"}, {"auth-tls-verify-client", "off"}});
  site.ingress("a/optional", "h", {"/optional"},
               {{"auth-tls-secret", "a/ca"}, {"auth-tls-verify-client", "optional"}});
  site.ingress("a/other", "other", {"/"});
  Line line;
  serve(site, line);
  for (const char* host : {"h", "www"}) {
    CHECK(site.table.edge.hosts.at(host).asks_for_certificate);
    for (const char* path : {"/", "/older", "/off", "/optional"}) CHECK(status(line, host, path) == 400);
  }
  CHECK(status(line, "other") == 200);
}

TEST_CASE("a protection of a host that cannot be enforced closes all its Ingresses") {
  const std::string name = GENERATE("server-snippet", "auth-tls-secret", "auth-tls-match-cn", "ssl-ciphers");
  const auto api_route = [&name](Tenants::Texts annotations) {
    Tenants site;
    annotations[name] = "x";
    site.ingress("a/api", "h", {"/api"});
    site.ingress("a/root", "h", {"/"}, annotations);
    site.translate();
    return site.route("h", "/api") + site.said("a/api");
  };
  CHECK_THAT(api_route({}), Catch::StartsWith("403") && Contains(name + " of the Ingress a/root"));
  CHECK(api_route({{kIgnoreAnnotations, kNginxKey + name}}) == "ingress/a/api");
  CHECK(api_route({{"kubernetes.io/ingress.class", "traefik"}}) == "ingress/a/api");
}

TEST_CASE("an alias has all paths of its host, and takes no other host") {
  Tenants site;
  site.secret("a/users", "auth", kAdaLine);
  site.ingress("a/admin", "h", {"/admin"}, kPassword);
  site.ingress("a/root", "h", {"/"}, {{"server-alias", "www, *.wild, named"}});
  site.ingress("a/ranked", "h", {"/ranked"}, {{kTraefikPrefix + std::string("router.priority"), "99"}});
  site.traefik("a/rule", "IngressRoute",
               api::parse_yaml("{routes: [{match: 'Host(`h`) && PathPrefix(`/rule`)'}]}").value());
  site.ingress("b/named", "named", {"/only"});
  site.ingress("b/any", "", {"/"});
  site.translate();
  for (const char* host : {"www", "x.wild"}) {
    CHECK(site.route(host) == "ingress/a/root");
    CHECK(site.route(host, "/admin;x") == "ingress/a/admin");
    CHECK(site.route(host, "/rule") == "ingressroute/a/rule/0");
    CHECK(site.route(host, "/ranked") == "ingress/a/ranked");
  }
  CHECK(site.route("named") == "ingress/b/any");
}

TEST_CASE("the host that chose the route is the one that auth-url is asked about") {
  const std::string variable = GENERATE("$host", "$http_host");
  Tenants site;
  const Tenants::Texts login{{"auth-url", "http://" + variable + "/auth"}};
  site.ingress("a/login", "shop.example", {"/auth"}, {{"temporal-redirect", "http://login/$http_host"}});
  site.ingress("a/shop", "shop.example", {"/"}, login);
  site.ingress("a/lost", "lost.example", {"/app"}, login);
  site.ingress("b/blog", "blog.example", {"/"});
  site.ingress("b/any", "", {"/"});
  Line line;
  serve(site, line);
  for (const auto& [target, host] : {std::pair("/", "shop.example"), std::pair("/", "SHOP.example."),
                                     std::pair("http://shop.example./", "blog.example")})
    CHECK(line.ask(Line::request(target, host)).headers.get("Location") == "http://login/shop.example");
  CHECK(status(line, "shop.example.:80") == 302);
  for (const char* host : {"shop.example..", "shop.example:80.blog.example", "[::1]x"})
    CHECK(status(line, host) == 400);
  CHECK(status(line, "lost.example", "/app") == 404);
}

TEST_CASE("a restricted path keeps its requests when another Ingress makes it an expression") {
  const auto [path, target] = GENERATE(table<std::string, std::string>({{"/büro", "/b%C3%BCro/%FF"},
                                                                        {"/büro", "/B%C3%9CRO"},
                                                                        {"/c+d", "/c+d/x"},
                                                                        {"/my files", "/my%20files"}}));
  Tenants site;
  site.ingress("a/root", "h", {"/"});
  site.ingress("a/old", "h", {"/größe/(.*)"}, {{"rewrite-target", "/$1"}});
  site.ingress("a/admin", "h", {path}, {{"allowlist-source-range", "192.0.2.1"}});
  Line line;
  serve(site, line);
  CHECK(status(line, "h", target) == 403);
  CHECK_THAT(line.ask(Line::request("/gr%C3%B6%C3%9Fe/%C3%A4%2F", "h")).body,
             Catch::StartsWith("GET /%C3%A4%2F\n"));
}

TEST_CASE("the manual's examples of a path that is open, protected or not served") {
  const auto routes = [](const Tenants::Texts& annotations) {
    Tenants site;
    site.secret("a/users", "auth", kAdaLine);
    site.ingress("a/root", "h", {"/"});
    site.ingress("a/admin", "h", {"/admin"}, annotations);
    site.translate();
    std::vector<std::string> out;
    for (const char* target : {"/admin/x", "/admin%2Fx", "/admin;x", "/admin.php", "/Admin", "/shop"})
      out.push_back(replace_all(site.route("h", target), "ingress/a/", ""));
    return join(out, " ");
  };
  CHECK(routes({}) == "admin root root root root root");
  CHECK(routes(kPassword) == "admin admin admin root root root");
  CHECK(routes({{"auth-type", "digest"}}) == "403 403 403 403 403 root");
}

TEST_CASE("app-root redirects the root of its host, whichever Ingress has that path") {
  Tenants site;
  site.ingress("a/root", "h", {"/"});
  site.ingress("a/app", "h", {"/app"}, {{"app-root", "/app"}});
  site.ingress("a/newer", "h", {"/newer"}, {{"app-root", "/newer"}});
  Line line;
  serve(site, line);
  CHECK(line.ask(Line::request("/", "h")).headers.get("Location") == "http://h/app");
  CHECK(status(line, "h", "/other") == 200);
}

TEST_CASE("proxy-ssl-secret applies to the Ingresses of its host in its namespace") {
  Tenants site;
  site.secret("a/ca", "ca.crt", ca_pem());
  site.ingress("a/first", "h", {"/"},
               {{"backend-protocol", "HTTPS"}, {"proxy-ssl-secret", "a/ca"}, {"proxy-ssl-verify", "on"}});
  site.ingress("a/second", "h", {"/second"}, {{"backend-protocol", "HTTPS"}, {"proxy-ssl-name", "second"}});
  site.ingress("b/third", "h", {"/third"}, {{"backend-protocol", "HTTPS"}});
  site.translate();
  const net::ServerProof& second = *site.find("h", "/second")->backends.at(0).proof;
  CHECK((!second.anybody && !second.ca_pem.empty() && second.host == "second"));
  CHECK(site.find("h", "/third")->backends.at(0).proof->ca_pem.empty());
}

TEST_CASE("ssl-passthrough does not lead past a protection of the same Service") {
  Tenants site;
  site.ingress("a/tunnel", "h", {"/"}, {{"ssl-passthrough", "true"}});
  site.ingress("b/other", "h", {"/other"}, {{"allowlist-source-range", "192.0.2.1"}});
  site.translate();
  CHECK(site.table.find_tunnel("h", kHttpsPort) != nullptr);
  site.ingress("a/admin", "h", {"/admin"}, {{"allowlist-source-range", "192.0.2.1"}});
  site.translate();
  CHECK(site.table.find_tunnel("h", kHttpsPort) == nullptr);
  CHECK(site.route("h") == "403");
  CHECK_THAT(site.said("a/tunnel"), Contains("would lead past"));
}

TEST_CASE("the pod gets no password, and an ACME challenge needs neither a password nor HTTPS") {
  Tenants site;
  site.secret("a/users", "auth", kAdaLine);
  Tenants::Texts strict = kPassword;
  strict["force-ssl-redirect"] = "true";
  site.ingress("a/plain", "plain", {"/"}, kPassword);
  site.ingress("a/strict", "h", {"/", "/.well-known/acme-challenge/token", "/.well-known/acme-challenge/|/x"},
               strict);
  Line line;
  serve(site, line);
  CHECK(site.findings.empty());
  CHECK(status(line, "h", "/.well-known/acme-challenge/token") == 200);
  for (const char* target : {"/.well-known/acme-challenge/other", "/.well-known/acme-challenge/|/x"})
    CHECK(status(line, "h", target) == 308);
  auto request = Line::request("/", "plain");
  request.headers.set("Authorization", "Basic " + base64_encode("ada:winter"));
  CHECK_THAT(line.ask(std::move(request)).body, Catch::StartsWith("GET /") && !Contains("Authorization"));
}

TEST_CASE("a session's cookie has the path of its Ingress") {
  const auto [path, wanted] = GENERATE(table<std::string, std::string>(
      {{"/", "/"}, {"/shop/", "/shop"}, {"/shop/v[12]", "/shop"}, {"/app(/|$)", "/"}}));
  Tenants site;
  site.ingress("a/shop", "h", {path}, {{"affinity", "cookie"}});
  site.translate();
  CHECK(site.table.routes.at(0).backends.at(0).affinity.attributes == "; Path=" + wanted + "; HttpOnly");
}

TEST_CASE("user names that are not UTF-8 stay distinct") {
  Tenants site;
  site.secret("a/users", "auth", "ren\xe9" + kAdaLine.substr(3));
  site.ingress("a/wiki", "h", {"/"}, kPassword);
  Line line;
  serve(site, line);
  CHECK(status(line, "h", "/", "ren\xe9:winter") == 200);
  for (const char* login : {"ren\xe8:winter", "ren\xef\xbf\xbd:winter"})
    CHECK(status(line, "h", "/", login) == 401);
}

TEST_CASE("an exception while a request is served answers 500 to that request") {
  Tenants site;
  site.ingress("a/broken", "broken", {"/"}, {{"auth-url", "http://$host/auth"}});
  site.translate();
  Line line;
  Route broken = *site.find("broken", "/");
  broken.auth_servers.clear();  // its step throws
  line.lead({broken});
  CHECK(status(line, "broken") == 500);
  CHECK(status(line, "shop.example") == 200);
}

TEST_CASE("in the class nginx, the redirect to HTTPS and a default backend belong to a host") {
  const Tenants::Texts nginx{{"kubernetes.io/ingress.class", "nginx"}};
  Tenants site;
  site.ingress("a/front", "shop.example", {"/front"}, nginx);
  site.tls({"shop.example"}, {"shop.example"});
  site.give_default_backend();
  site.ingress("a/login", "shop.example", {"/login"}, nginx);
  site.ingress("a/wiki", "wiki.example", {"/app"}, nginx);
  site.give_default_backend();
  site.ingress("a/root", "wiki.example", {"/"}, nginx);
  site.translate();
  CHECK(std::holds_alternative<spec::RedirectScheme>(*site.find("shop.example", "/login")->steps.at(0)));
  CHECK(site.find("wiki.example", "/app")->steps.empty());
  CHECK(site.route("shop.example", "/page") == "ingress/a/front");
  CHECK(site.route("wiki.example", "/page") == "ingress/a/root");
  CHECK(site.route("unknown.example") == "404");
  CHECK(site.findings.empty());
}

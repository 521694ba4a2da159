#include "cluster/budget.h"

#include <catch2/catch.hpp>

#include "ingress/site_fixture.h"

using namespace mk;
using namespace mk::gateway;
using Catch::Contains;

TEST_CASE("aliases do not multiply the routes of a host") {
  Tenants site;
  site.ingress("a/big", "h", numbered(500), {{"server-alias", join(numbered(3000, "a", ".example"), ",")}});
  site.translate();
  CHECK(site.table.routes.size() == 500);
  CHECK(site.route("a2999.example", "/499") == "ingress/a/big");
  CHECK(site.findings.empty());
}

TEST_CASE("paths share their password file, expressions and endpoints") {
  Tenants site;
  const std::string users = join(numbered(5000, "u", kAdaLine), "");
  site.secret("a/users", "auth", users);
  site.traefik("a/m", "Middleware", api::parse_yaml("{basicAuth: {secret: users}}").value());
  site.ingress("a/nginx", "n", numbered(1000), {{"auth-type", "basic"}, {"auth-secret", "users"}});
  site.ingress("a/traefik", "t", numbered(1000),
               {{kTraefikPrefix + std::string("router.middlewares"), "a-m@kubernetescrd"}});
  for (const char* host : {"r1", "r2"})
    site.ingress(std::string("a/") + host, host, {"/x.*"}, {{"use-regex", "true"}});
  site.translate(numbered(250, "10.42.0."));
  CHECK(site.findings.empty());
  CHECK(site.line.size() < 2'000'000);
  for (const char* host : {"n", "t"}) {
    const Route &first = *site.find(host, "/0"), &last = *site.find(host, "/999");
    CHECK(first.steps.at(0) == last.steps.at(0));
    CHECK(&first.backends.at(0).endpoints.all() == &last.backends.at(0).endpoints.all());
  }
  CHECK(site.find("r1", "/x")->pattern == site.find("r2", "/x")->pattern);
}

TEST_CASE("an Ingress beyond the bound closes its hosts in its own namespace only") {
  Tenants site;
  site.ingress("a/wide", "h", {"/"});
  site.ingress("b/guest", "h", {"/guest"});
  site.ingress("a/big", "h", numbered(10000), {{"allowlist-source-range", "10.0.0.0/8"}});
  site.ingress("a/alone", "alone", numbered(10000));
  site.ingress("a/later", "later", {"/"});
  site.translate();
  CHECK(site.table.routes.size() == 3);
  CHECK(site.route("h", "/9999") == "403");
  CHECK(site.route("alone", "/1") == "403");
  CHECK(site.route("h", "/guest") == "ingress/b/guest");
  CHECK(site.route("later") == "ingress/a/later");
  CHECK_THAT(site.said("a/big"), Contains("LimitExceeded") && Contains("8 MiB"));
}

TEST_CASE("each entry of an annotation's list counts for each path") {
  Tenants site;
  const std::string missing = join(std::vector<std::string>(3000, "m"), ",");
  const std::string ranges = join(numbered(1000, "fd00::", "/128"), ",");
  site.ingress("a/short", "short", numbered(1000),
               {{kTraefikPrefix + std::string("router.middlewares"), missing}});
  site.ingress("b/allowed", "allowed", numbered(100), {{"allowlist-source-range", ranges}});
  site.translate();
  CHECK_THAT(site.said("a/short"), Contains("LimitExceeded"));
  CHECK(site.route("short", "/1") == "403");
  CHECK(site.route("allowed", "/99") == "ingress/b/allowed");
}

TEST_CASE("large expressions count in paths, rules and middlewares") {
  const auto patterns = numbered(100, "/", "\\pL{20}");
  Tenants site;
  site.ingress("a/paths", "paths", patterns, {{"use-regex", "true"}});
  site.traefik(
      "b/m", "Middleware",
      {{"stripPrefixRegex", api::JsonObject{{"regex", api::texts(numbered(100, "/m", "\\pL{20}"))}}}});
  site.ingress("b/wide", "strip", {"/"});
  site.ingress("b/strip", "strip", {"/app"},
               {{kTraefikPrefix + std::string("router.middlewares"), "b-m@kubernetescrd"}});
  api::Json route = api::parse_yaml("{middlewares: [{name: m}]}").value();
  api::set(route, "match",
           api::text("Host(`rule`) && (" + join(numbered(100, "PathRegexp(`/r", "\\pL{20}`)"), "||") + ")"));
  site.traefik("c/rule", "IngressRoute", {{"routes", api::JsonArray{route}}});
  site.translate();
  for (const char* key : {"a/paths", "b/strip", "c/rule"})
    CHECK_THAT(site.said(key), Contains("LimitExceeded"));
  CHECK(site.route("strip", "/app/x") == "403");
  CHECK(site.route("strip", "/") == "ingress/b/wide");
  CHECK(site.route("rule") == "403");
}

TEST_CASE("a namespace cannot use up the shares of others") {
  Shares shares(1200, 3);
  CHECK(shares.take("a", 500));
  CHECK_FALSE(shares.take("a", 1));
  CHECK_FALSE(shares.take("b", 501));
  CHECK(shares.take("b", 500));
  CHECK(shares.take("c", 200));
  CHECK_FALSE(shares.take("c", 1));
}

TEST_CASE("many objects of one namespace leave room for a newer one of another") {
  Tenants site;
  for (const std::string& name : numbered(12, "n"))
    site.ingress("greedy/" + name, name, numbered(200, "/" + std::string(6000, 'x')));
  site.ingress("other/shop", "shop", {"/"});
  site.translate();
  CHECK_THAT(site.said("greedy/n11"), Contains("its namespace has used its share"));
  CHECK(site.said("greedy/n0").empty());
  CHECK(site.route("shop") == "ingress/other/shop");
}

TEST_CASE("an exception closes the paths of its Ingress alone") {
  Tenants site;
  site.ingress("faulty/admin", "h", {"/admin"});
  site.ingress("a/wide", "h", {"/"});
  site.translate();
  CHECK(site.route("h", "/admin/x") == "403");
  CHECK(site.route("h") == "ingress/a/wide");
  CHECK_THAT(site.said("faulty/admin"), Contains("InternalError") && Contains("a bug"));
}

TEST_CASE("an object has a bounded number of findings") {
  Tenants site;
  site.ingress("a/bad", "h", numbered(100, "/(?!"), {{"use-regex", "true"}});
  site.translate();
  CHECK(site.findings.size() == 16);
}

TEST_CASE("an HTTPRoute beyond the bound is not accepted") {
  const std::string matches = join(numbered(64, "{path: {type: PathPrefix, value: /", "}}"), ",");
  const std::string backends = join(numbered(16, "{name: web, port: 80, weight: 1", "}"), ",");
  const api::Object big =
      route_of("hostnames: [" + join(numbered(16, "h", ".example"), ",") + "], rules: [{matches: [" +
               matches + "], backendRefs: [" + backends + "]}]");
  Cluster cluster;
  const auto judged = cluster.judge({gateway_of(kHttp)}, {big, route_of("rules: [{" + kToWeb + "}]")});
  CHECK_THAT(of_route(judged), Contains("Accepted=False/LimitExceeded"));
  CHECK_THAT(of_route(judged, "HTTPRoute", 1), Contains("Accepted=True"));
  CHECK(cluster.table.routes.size() == 1);
  CHECK(cluster.findings.size() == 1);
  CHECK(api::num(api::list(judged.at("Gateway").at(0).json(), "status.listeners").at(0), "attachedRoutes") ==
        1);
}

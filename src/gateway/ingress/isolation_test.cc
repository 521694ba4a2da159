#include <catch2/catch.hpp>

#include "cluster/finding_list.h"
#include "ingress/site_fixture.h"
#include "serving/front_fixture.h"

using namespace mk;
using namespace mk::gateway;
using Catch::Contains;

namespace {

const std::string kPriority = kTraefikPrefix + std::string("router.priority");
const std::string kMiddlewares = kTraefikPrefix + std::string("router.middlewares");

void add_rule(Tenants& site, const std::string& key, const std::string& match, int priority) {
  site.traefik(
      key, "IngressRoute",
      api::parse_yaml("{routes: [{match: '" + match + "', priority: " + std::to_string(priority) + "}]}")
          .value());
}

}  // namespace

TEST_CASE("a priority or a catch-all does not take the host of another namespace") {
  Tenants site;
  site.ingress("b/any", "", {"/"}, {{kPriority, "100000"}});
  site.ingress("b/wild", "*.example", {"/"});
  add_rule(site, "b/pattern", "HostRegexp(`.*`) && PathPrefix(`/app/x`)", 100001);
  site.ingress("a/shop", "shop.example", {"/app"});
  site.gateway_api("c/front", "Gateway",
                   "{listeners: [{name: h, port: 80, protocol: HTTP, hostname: bank.example}]}");
  site.translate();
  CHECK(site.route("shop.example", "/app/x") == "ingress/a/shop");
  CHECK(site.route("shop.example", "/other") == "404");
  CHECK(site.route("bank.example") == "404");
  CHECK(site.route("other.example") == "ingress/b/any");
  for (const char* key : {"b/any", "b/wild", "b/pattern"})
    CHECK_THAT(site.said(key), Contains("HostConflict") && Contains("trusted-namespaces"));
  CHECK(site.said("a/shop").empty());

  SECTION("unless the operator trusts its namespace") {
    site.settings().trusted_namespaces = {"b"};
    site.translate();
    CHECK(site.route("shop.example", "/app") == "ingress/b/any");
    CHECK(site.findings.empty());
  }
  SECTION("an upgraded cluster keeps its routing, and gets a finding") {
    site.settings().enforces_isolation = false;
    site.translate();
    CHECK(site.route("shop.example", "/app") == "ingress/b/any");
    CHECK_THAT(write_finding_list(site.findings),
               Contains("IsolationNotEnforced") && Contains("namespace-isolation"));
  }
}

TEST_CASE("on a shared host the longer path wins, and priorities order only one namespace's routes") {
  Tenants site;
  site.ingress("a/shop", "h", {"/", "/cart"});
  add_rule(site, "a/low", "Host(`h`) && PathPrefix(`/cart`)", 1);
  site.ingress("b/same", "h", {"/"}, {{kPriority, "100000"}});
  add_rule(site, "b/api", "Host(`h`) && PathPrefix(`/api`)", 1);
  add_rule(site, "kube-system/maintenance", "PathPrefix(`/closed`)", 100);
  site.translate();
  CHECK(site.route("h") == "ingress/a/shop");
  CHECK(site.route("h", "/cart") == "ingress/a/shop");
  CHECK(site.route("h", "/api") == "ingress/b/same");
  CHECK(site.route("h", "/closed") == "ingressroute/kube-system/maintenance/0");
  CHECK_THAT(site.said("a/shop"), Contains("HostShared The namespace b"));
  CHECK_THAT(site.said("b/same"), Contains("HostConflict A priority"));
}

TEST_CASE("a reserved host serves only the namespace that used it first") {
  Tenants site;
  site.settings().profile_reserves_hosts = true;
  site.ingress("a/shop", "shop.example", {"/"});
  site.ingress("a/wild", "*.wild.example", {"/"});
  site.ingress("kube-system/fallback", "*.example", {"/"});
  site.ingress("b/path", "shop.example", {"/login"}, {{"server-snippet", "deny all;"}, {"ssl-ciphers", "x"}});
  site.ingress("b/below", "x.wild.example", {"/"});
  site.ingress("b/own", "own.example", {"/"}, {{"server-alias", "y.wild.example"}});
  site.translate();
  CHECK(site.route("shop.example", "/login") == "ingress/a/shop");
  for (const char* host : {"x.wild.example", "y.wild.example"}) CHECK(site.route(host) == "ingress/a/wild");
  CHECK(site.route("own.example") == "ingress/b/own");
  for (const char* key : {"b/path", "b/below", "b/own"})
    CHECK_THAT(site.said(key), Contains("reserve-hosts is on"));
  CHECK_THAT(site.report.reservations, Contains("shop.example a") && !Contains("shop.example b"));

  SECTION("a stored reservation outlasts an older object, but not its own") {
    site.environment().reservations = "shop.example b\nown.example gone";
    site.translate();
    CHECK(site.route("shop.example") == "ingress/kube-system/fallback");
    CHECK(site.route("own.example") == "ingress/b/own");
  }
  SECTION("in an upgraded cluster, the profile only warns, and the setting enforces") {
    site.settings().enforces_isolation = false;
    site.translate();
    CHECK(site.route("x.wild.example") == "ingress/b/below");
    CHECK_THAT(site.said("b/below"), Contains("namespace-isolation is warn"));
    site.settings().reserves_hosts = true;
    site.translate();
    CHECK(site.route("x.wild.example") == "ingress/a/wild");
  }
}

TEST_CASE("ssl-passthrough does not take the connections of another namespace") {
  Tenants site;
  site.ingress("a/shop", "shop.example", {"/"});
  site.ingress("b/same", "shop.example", {"/x"}, {{"ssl-passthrough", "true"}});
  site.ingress("b/wild", "*.example", {"/"}, {{"ssl-passthrough", "true"}});
  site.translate();
  CHECK(site.table.find_tunnel("shop.example", kHttpsPort) == nullptr);
  CHECK(site.table.find_tunnel("other.example", kHttpsPort) != nullptr);
  CHECK_THAT(site.said("b/same"), Contains("another namespace used the host first"));
}

TEST_CASE("the certificate of another namespace is a host's last resort") {
  Tenants site;
  site.ingress("b/team", "team.test", {"/"});
  const std::string foreign =
      site.tls({GENERATE(as<std::string>(), "team.test", "shop.example")},
               {GENERATE(as<std::string>(), "shop.example", "*.example"), "team.test"});
  site.ingress("a/shop", "shop.example", {"/"});
  std::string wanted = foreign;
  SECTION("a default certificate that is not valid for the host") {
    site.certificate("kube-system/default", {"other.test"});
    site.settings().default_certificate = {"kube-system", "default"};
  }
  SECTION("a default certificate") {
    wanted = site.certificate("kube-system/default", {"*.example"});
    site.settings().default_certificate = {"kube-system", "default"};
  }
  SECTION("the host's own wildcard") {
    wanted = site.tls({"*.example"}, {"*.example"});
  }
  SECTION("ACME") {
    site.settings().acme.email = "ops@shop.example";
    site.tls({"shop.example"}, {});
    wanted = site.certificate("kube-system/issued", {"shop.example"});
    site.environment().acme_certificates = {site.secret("kube-system/issued")};
  }
  site.translate();
  CHECK(site.shown("shop.example") == wanted);
  CHECK(site.report.acme_hosts.contains("shop.example") == !site.settings().acme.email.empty());
}

TEST_CASE("references to other namespaces and to nodes need the operator's permission") {
  struct Case {
    Tenants::Texts annotations;
    std::string external_name, shared;
  };
  const Case used =
      GENERATE(Case{{{kMiddlewares, "auth-login@kubernetescrd"}}, "", "auth/login"},
               Case{{{"auth-url", "http://login.auth.svc/verify"}}, "", "auth"},
               Case{{{"auth-url", "http://10.42.0.9/"}}, "", ""},
               Case{{{"auth-url", "http://192.0.2.1:10250/"}}, "", ""}, Case{{}, "192.0.2.1", ""});
  Tenants site;
  site.environment().cluster_ranges = ip_ranges("10.42.0.0/15");
  site.environment().node_addresses = {IpAddress::parse("192.0.2.1").value()};
  if (!used.external_name.empty()) site.external_names["a/web"] = used.external_name;
  site.traefik("auth/login", "Middleware", api::parse_yaml("{compress: {}}").value());
  site.ingress("a/shop", "h", {"/"}, used.annotations);
  const auto is_served = [&site] {
    site.translate();
    const Route* route = site.find("h", "/");
    return !route->forbidden && !route->backends.at(0).endpoints.empty();
  };
  const std::string setting = used.shared.empty() ? "trusted-namespaces" : "shared-objects";
  CHECK_FALSE(is_served());
  CHECK_THAT(write_finding_list(site.findings), Contains(setting));
  site.settings().enforces_isolation = false;
  CHECK(is_served());
  CHECK_THAT(write_finding_list(site.findings), Contains(setting) && Contains("IsolationNotEnforced"));
  site.settings().enforces_isolation = true;
  SECTION("by the setting that the finding names") {
    (used.shared.empty() ? site.settings().trusted_namespaces
                         : site.settings().shared_objects) = {used.shared.empty() ? "a" : used.shared};
  }
  SECTION("by cross-namespace") {
    site.settings().crosses_namespaces = true;
  }
  CHECK(is_served());
  CHECK(site.findings.empty());
}

TEST_CASE("a shared namespace does not share its Secrets, nor its Services as backends") {
  Tenants site;
  site.settings().shared_objects = {"auth"};
  site.secret("auth/users", "auth", kAdaLine);
  site.external_names["b/web"] = "web.auth.svc";
  site.ingress("a/shop", "a", {"/"}, {{"auth-type", "basic"}, {"auth-secret", "auth/users"}});
  site.ingress("b/shop", "b", {"/"});
  site.translate();
  CHECK(site.route("a") == "403");
  CHECK(site.find("b", "/")->backends.at(0).endpoints.empty());
}

TEST_CASE("another namespace answers auth-url on a shared host only if its Service is shared") {
  Tenants site;
  site.ingress("a/shop", "shop.example", {"/"}, {{"auth-url", "http://$host/auth"}});
  site.ingress("b/login", "shop.example", {"/auth"});
  Line line;
  const auto status = [&] {
    site.translate();
    for (Backend* backend : site.table.backends())
      backend->endpoints = {backend->source.first.name.empty() ? line.door() : line.pod()};
    line.front().use(site.table);
    return line.ask(Line::request("/")).status;
  };
  CHECK(status() == 404);
  CHECK_THAT(site.said("a/shop"), Contains("namespace b answers auth-url"));
  site.settings().shared_objects = {"b/web"};
  CHECK(status() == 200);
}

TEST_CASE("one namespace cannot fill the list of findings") {
  Tenants site;
  for (const std::string& name : numbered(100, "a/")) site.ingress(name, "a", {"/"}, {{"satisfy", "any"}});
  site.ingress("b/last", "b", {"/"}, {{"satisfy", "any"}});
  site.translate();
  CHECK_THAT(write_finding_list(site.findings), Contains(R"("name":"last")"));
}

#include <catch2/catch.hpp>

#include "ingress/site_fixture.h"

using namespace mk;
using namespace mk::gateway;
using Catch::Contains;

namespace {

constexpr int kSsh = port_in(kTcpEntryPoints, 22);

struct Streams : Tenants {
  Streams() { settings().entry_points = parse_entry_points("ssh=22,dns=22/udp").value(); }

  void tcp(const std::string& key, const std::string& entry_point, const std::string& match,
           const std::string& of_spec = "", const std::string& of_route = "") {
    traefik(key, "IngressRouteTCP",
            api::parse_yaml("{entryPoints: [" + entry_point + "], routes: [{match: '" + match +
                            "', services: [{name: web, port: 80}], " + of_route + "}], " + of_spec + "}")
                .value());
  }
  // The key of the object, "closed", or "" if no tunnel takes the connection.
  std::string tunnel(int port, const std::string& host = "") {
    translate();
    const Route* found = table.find_tunnel(host, port);
    if (found == nullptr || found->forbidden) return found == nullptr ? "" : "closed";
    return found->name.substr(found->name.find('/') + 1, found->name.rfind('/') - found->name.find('/') - 1);
  }
};

const std::string kAny = "HostSNI(`*`)", kPassed = "tls: {passthrough: true}";

}  // namespace

TEST_CASE_METHOD(Streams, "the oldest namespace keeps an entry point, whatever priority another one has") {
  tcp("a/first", "ssh", kAny);
  tcp("b/greedy", "ssh", kAny, "", "priority: 1000");
  tcp("b/other-mode", "ssh", "HostSNI(`b.example`)", kPassed);
  traefik("b/udp", "IngressRouteUDP",
          api::parse_yaml("{routes: [{services: [{name: web, port: 80}]}]}").value());
  CHECK(tunnel(kSsh, "b.example") == "a/first");
  CHECK(tunnel(port_in(kUdpEntryPoints, 22)) == "b/udp");
  CHECK(tunnel(22).empty());
  CHECK_THAT(said("b/greedy"), Contains("HostConflict"));
  CHECK_THAT(said("b/other-mode"), Contains("without TLS"));
  tcp("a/second", "ssh", kAny, "", "priority: 99");
  CHECK(tunnel(kSsh) == "a/second");
  CHECK_THAT(said("a/first"), Contains("higher priority"));
}

TEST_CASE_METHOD(Streams, "a TCP route takes no host from an Ingress, nor from an earlier namespace") {
  settings().enforces_isolation = GENERATE(true, false);
  ingress("a/shop", "shop.example", {"/"}, {{"server-alias", "www.example"}});
  ingress("a/wild", "*.w.example", {"/"});
  tcp("a/same", "websecure", "HostSNI(`shop.example`)", kPassed);
  tcp("b/named", "websecure", "HostSNI(`Shop.example.`, `www.example`) || (HostSNI(`b.example`))", kPassed);
  tcp("b/wild", "websecure", "HostSNI(`*.example`)", kPassed);
  tcp("b/any", "websecure", kAny, kPassed);
  tcp("b/plain", "web, websecure", kAny);
  for (const char* host : {"shop.example", "www.example", "x.w.example"})
    CHECK(tunnel(kHttpsPort, host).empty());
  CHECK(tunnel(kHttpPort).empty());
  CHECK(tunnel(kHttpsPort, "b.example") == "b/named");
  CHECK(tunnel(kHttpsPort, "x.example") == "b/wild");
  CHECK(tunnel(kHttpsPort, "x.test") == "b/any");
  for (const char* key : {"a/same", "b/named", "b/plain"}) CHECK_THAT(said(key), Contains("is not served"));
}

TEST_CASE_METHOD(Streams, "a later Ingress of another namespace does not end a TCP route") {
  tcp("a/mail", "websecure", "HostSNI(`mail.example`)", kPassed);
  ingress("b/late", "mail.example", {"/"});
  tcp("b/elsewhere", "ssh", "HostSNI(`mail.example`)", kPassed);
  CHECK(tunnel(kHttpsPort, "mail.example") == "a/mail");
  CHECK(tunnel(kSsh, "mail.example").empty());
}

TEST_CASE_METHOD(Streams, "a TCP route that cannot be enforced keeps its connections from wider ones") {
  const auto [match, of_spec, of_route, cause] =
      GENERATE(Catch::Generators::table<std::string, std::string, std::string, std::string>(
          {{" && ClientIP(`10.0.0.0/8`)", kPassed, "", "only HostSNI"},
           {" || !HostSNI(`b`)", kPassed, "", "only HostSNI"},
           {"", kPassed, "middlewares: [{name: gone}]", "does not exist"},
           {"", kPassed, "middlewares: [{name: limit}]", "inFlightConn"},
           {"", kPassed, "middlewares: [{name: typo}]", "sourceRanges"},
           {"", kPassed, "middlewares: [{name: office, namespace: b}]", "another namespace"},
           {"", kPassed, "middleware: [{name: office}]", "middleware is not supported"},
           {"", "tls: {options: {name: mutual}}", "", "client certificates"},
           {"", "tls: {passtrough: true}", "", "passtrough"}}));
  traefik("a/limit", "MiddlewareTCP", api::parse_yaml("{inFlightConn: {amount: 1}}").value());
  traefik("a/typo", "MiddlewareTCP", api::parse_yaml("{ipAllowList: {sourceRanges: [10.0.0.0/8]}}").value());
  traefik("b/office", "MiddlewareTCP", api::parse_yaml("{ipAllowList: {sourceRange: [10.0.0.0/8]}}").value());
  traefik("a/mutual", "TLSOption",
          api::parse_yaml("{clientAuth: {clientAuthType: RequireAnyClientCert}}").value());
  tcp("a/any", "ssh", kAny, kPassed);
  tcp("a/db", "ssh", "HostSNI(`db.example`)" + match, of_spec, of_route);
  CHECK(tunnel(kSsh, "db.example") == "closed");
  CHECK_THAT(said("a/db"), Contains(cause));
}

TEST_CASE_METHOD(Streams, "a TCP route leads to no Service of another namespace") {
  traefik(
      "a/r", "IngressRouteTCP",
      api::parse_yaml("{routes: [{match: 'HostSNI(`*`)', services: [{name: web, namespace: b, port: 80}]}]}")
          .value());
  CHECK(tunnel(kSsh) == "closed");
  settings().trusted_namespaces = {"a"};
  CHECK(tunnel(kSsh) == "a/r");
}

TEST_CASE("the ports that Traefik's chart exposes become entry points") {
  const auto read = [](const std::string& values) {
    api::Json chart;
    api::set(chart, "spec.valuesContent", api::text(values));
    std::vector<gateway::Diagnostic> findings;
    const Settings settings = read_settings({}, api::Object(std::move(chart)), {}, findings);
    std::string out = std::to_string(settings.http_port);
    for (const EntryPoint& each : settings.entry_points)
      out += " " + each.name + (space_of(each.port) == kUdpEntryPoints ? "/udp=" : "=") +
             std::to_string(number_of(each.port));
    return out + (findings.empty() ? "" : " with findings");
  };
  const std::string ssh = "ports: {SSH: {port: 2222, exposedPort: 22, expose: {default: true}}}\n";
  CHECK(read(ssh) == "80 ssh=22");
  CHECK(read("ports: {web: {exposedPort: 8080}, dns: {port: 53, protocol: UDP, expose: true}}") ==
        "8080 dns/udp=53");
  CHECK(read("ports: {db: {port: 5432, expose: {default: false}}, traefik: {port: 8080, expose: true}}") ==
        "80 with findings");
  CHECK(read(ssh + "service: {loadBalancerSourceRanges: [10.0.0.0/8]}") == "80 ssh=22");
  CHECK(read(ssh + "service: {type: ClusterIP}") == "80 with findings");
  for (const char* text :
       {"ssh", "ssh=0", "ssh=70000", "api=6443", "web=81", "a=1,b=1", "a=1,a=2", "a_b=1", "a=1/sctp"})
    CHECK_FALSE(parse_entry_points(text).ok());
}

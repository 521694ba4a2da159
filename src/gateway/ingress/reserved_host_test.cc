// Generated intruders: with reserve-hosts, nothing that another namespace creates changes what a client of a
// reserved host sees, from the handshake to the backend.
#include <fmt/format.h>

#include <catch2/catch.hpp>
#include <random>

#include "ingress/site_fixture.h"

using namespace mk;
using namespace mk::gateway;

namespace {

using Names = std::vector<std::string>;

const Names kReserved{"shop.example", "www.shop.example", "login.wild.example"};
const Names kSpellings{"shop.example",
                       "SHOP.example",
                       "shop.example.",
                       "www.shop.example",
                       "*.example",
                       ".example",
                       "*.shop.example",
                       ".shop.example",
                       ".wild.example",
                       "*.wild.example",
                       "login.wild.example",
                       "wild.example",
                       "other.test",
                       "*",
                       ""};

std::string seen_by_clients(const Tenants& site) {
  std::string out;
  for (const std::string& host : kReserved) {
    const Table& table = site.table;
    const std::pair<const std::string, net::HostTls>* tls = nullptr;
    for (const std::string& name : handshake_names(host))
      if (const auto found = table.edge.hosts.find(name); tls == nullptr && found != table.edge.hosts.end())
        tls = &*found;
    out +=
        fmt::format("{}: certificate {:x}, asks {}, TLS 1.3 {}, tunnel {};", host,
                    std::hash<std::string>()(site.shown(host)), tls && tls->second.asks_for_certificate,
                    tls && tls->second.policy.requires_tls13, table.find_tunnel(host, kHttpsPort) != nullptr);
    for (const char* path : {"/", "/app", "/app/x", "/admin"}) {
      for (const Door door : {Door{kHttpPort, false}, Door{kHttpsPort, true}}) {
        const Route* route = table.find({host, net::Request("GET", path), door});
        out += route == nullptr
                   ? " 404"
                   : fmt::format(" {}/{}/{}", route->name, route->forbidden, route->steps.size());
      }
    }
    out += "\n";
  }
  return out;
}

class Intruder {
 public:
  Intruder(Tenants& site, unsigned seed) : site_(site), random_(seed) {
    static const std::string ca = pki::make_ca("test", 0, 4'000'000'000).certificate_pem;
    site_.secret("team/ca", "ca.crt", ca);
    site_.traefik(
        "team/strict", "TLSOption",
        api::parse_yaml("{minVersion: VersionTLS13, clientAuth: {clientAuthType: RequestClientCert}}")
            .value());
  }

  // Returns a description of the new object.
  std::string create() {
    const std::string key = "team/o" + std::to_string(count_++), host = pick(kSpellings);
    const auto kind = random_() % 6;
    if (kind < 3) return ingress(key, host);
    if (kind == 3) return gateway(key, host);
    const std::string tls = pick({"", ", tls: {options: {name: strict}}", ", tls: {secretName: own}"});
    const std::string match =
        pick({"Host(`" + host + "`)", "Host(`" + host + "`)", "HostRegexp(`.+`)", "PathPrefix(`/app/x`)"});
    const std::string service = "services: [{name: web, port: 80}]";
    const std::string spec =
        kind == 4
            ? "{routes: [{match: '" + match + "', priority: 100000, " + service + "}]" + tls + "}"
            : "{routes: [{match: 'HostSNI(`" + host + "`)', " + service + "}], tls: {passthrough: true}}";
    if (tls.ends_with("own}")) site_.certificate("team/own", kReserved);
    site_.traefik(key, kind == 4 ? "IngressRoute" : "IngressRouteTCP", api::parse_yaml(spec).value());
    return spec;
  }

 private:
  std::string pick(const Names& names) { return names[random_() % names.size()]; }
  // The API server accepts only these in a rule, in spec.tls and in a listener.
  static std::string valid(const std::string& host) {
    const bool is_valid =
        host != "*" && !host.starts_with('.') && !host.ends_with('.') && host == to_lower(host);
    return is_valid ? host : "own.test";
  }

  std::string ingress(const std::string& key, const std::string& host) {
    const std::vector<Tenants::Texts> kinds{{},
                                            {{"server-alias", pick(kSpellings)}},
                                            {{"from-to-www-redirect", "true"}},
                                            {{"ssl-passthrough", "true"}},
                                            {{"auth-tls-secret", "ca"}},
                                            {{"ssl-ciphers", "x"}},
                                            {{"use-regex", "true"}},
                                            {{"app-root", "/x"}},
                                            {{"server-snippet", "deny all;"}},
                                            {{"canary", "true"}, {"canary-weight", "100"}}};
    Tenants::Texts annotations = kinds[random_() % kinds.size()];
    annotations.merge(Tenants::Texts(kinds[random_() % kinds.size()]));
    site_.ingress(key, valid(host), {pick({"/", "/app/x", "/admin"})}, annotations);
    const std::string secured = pick({"none", "none", "all", valid(pick(kSpellings))});
    if (secured != "none")
      site_.tls(secured == "all" || secured.empty() ? Names() : Names{secured}, kReserved);
    std::string out = "Ingress " + valid(host) + " tls " + secured;
    for (const auto& [name, value] : annotations) out += " " + name + "=" + value;
    return out;
  }

  std::string gateway(const std::string& key, const std::string& host) {
    const std::string name = valid(host).empty() ? "" : ", hostname: '" + valid(host) + "'";
    site_.gateway_api(key, "Gateway",
                      "{gatewayClassName: mk, listeners: [{name: a, port: 80, protocol: HTTP" + name + "}]}");
    site_.gateway_api(
        key, "HTTPRoute",
        "{parentRefs: [{name: " + key.substr(5) + "}], rules: [{backendRefs: [{name: web, port: 80}]}]}");
    return "Gateway" + name;
  }

  Tenants& site_;
  std::mt19937 random_;
  int count_ = 0;
};

void check_seeds(unsigned first, unsigned count) {
  for (unsigned seed = first; seed < first + count; ++seed) {
    Tenants site;
    site.settings().reserves_hosts = true;
    site.ingress("shop/front", "shop.example", {"/app"}, {{"server-alias", "www.shop.example"}});
    if (seed % 2 == 0) site.tls({"shop.example"}, {"shop.example", "www.shop.example"});
    site.ingress("shop/wild", "*.wild.example", {"/app"});
    site.translate();
    const std::string alone = seen_by_clients(site);
    Intruder intruder(site, seed);
    std::string objects;
    for (int i = 0; i < 4; ++i) objects += intruder.create() + "\n";
    site.translate();
    CAPTURE(seed, objects);
    CHECK(seen_by_clients(site) == alone);
  }
}

}  // namespace

TEST_CASE("no other namespace changes what the clients of a reserved host see") {
  check_seeds(1, 200);
}

TEST_CASE("many more intruders change nothing for a reserved host", "[.long]") {
  check_seeds(1000, 3000);
}

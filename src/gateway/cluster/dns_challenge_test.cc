#include "cluster/dns_challenge.h"

#include <catch2/catch.hpp>

#include "cluster/settings.h"
#include "mk/base/strings.h"

using namespace mk;
using namespace mk::gateway;

namespace {

const std::string kResolver =
    "certificatesResolvers: {le: {acme: {email: a@b, dnsChallenge: {provider: ovh}}}}\n";

// The only Secret is kube-system/dns, with one key.
struct Read {
  Read(const std::string& data, const std::string& values, const std::string& key = "OVH_KEY") {
    const auto object = [](const std::string& yaml) { return api::Object(api::parse_yaml(yaml).value()); };
    const auto find = [&](const api::Key& name) {
      return name.str() == "kube-system/dns"
                 ? object("{data: {" + key + ": " + base64_encode("winter") + "}}")
                 : api::Object();
    };
    api::Json chart = api::JsonObject();
    api::set(chart, "spec.valuesContent", api::text(values));
    std::vector<Diagnostic> findings;
    acme =
        read_settings(object("{data: {" + data + "}}"), api::Object(std::move(chart)), find, findings).acme;
    for (const Diagnostic& each : findings) said += each.message + "\n";
  }

  AcmeSettings acme;
  std::string said;
};

}  // namespace

TEST_CASE("DNS-01 refuses what would run a program or read a file") {
  const std::string data = "acme-dns-provider: ovh, acme-dns-secret: dns";
  CHECK(Read(data, "").acme.dns.variables == std::map<std::string, std::string>{{"OVH_KEY", "winter"}});
  for (const char* key : {"LD_PRELOAD", "PATH", "GODEBUG", "OVH_KEY_FILE", "AWS_CONFIG_FILE", "EXEC_PATH",
                          "LEGO_DEPLOY_HOOK", "GOOGLE_APPLICATION_CREDENTIALS", "token"}) {
    const Read read(data, "", key);
    CHECK_FALSE(read.acme.dns.is_usable);
    CHECK_THAT(read.said, Catch::Contains(key) && !Catch::Contains("winter"));
  }
  for (const char* wrong :
       {"acme-dns-provider: exec", "acme-dns-provider: manual", "acme-dns-provider: EXEC",
        "acme-dns-provider: ovh, acme-dns-secret: shop/dns", "acme-dns-provider: ovh, acme-dns-delay: 1h",
        "acme-dns-provider: ovh, acme-dns-domains: a b"}) {
    const Read read(wrong, "");
    CHECK((!read.acme.dns.is_usable && read.said.find("orders no certificate") != std::string::npos));
  }
  CHECK_THAT(Read("acme-dns-secret: dns", "").said, Catch::Contains("needs acme-dns-provider"));
}

TEST_CASE("lego gets the variables of Traefik's chart") {
  const Read read("", kResolver + R"(
envFrom: [{secretRef: {name: dns}, prefix: A_}, {secretRef: {name: absent, optional: true}}]
env:
- {name: OVH_SECRET, valueFrom: {secretKeyRef: {name: dns, key: OVH_KEY}}}
- {name: OVH_TTL, value: 60}
- {name: LD_PRELOAD, value: /a.so}
- {name: TZ, value: UTC})");
  CHECK(read.acme.dns.variables == std::map<std::string, std::string>{
                                       {"A_OVH_KEY", "winter"}, {"OVH_SECRET", "winter"}, {"OVH_TTL", "60"}});
  CHECK(read.acme.dns.is_usable);
  CHECK(read.said == "mk's gateway does not give lego these variables: LD_PRELOAD, TZ\n");
  for (const char* wrong :
       {"env: [{name: OVH_KEY_FILE, value: /a}]", "envFrom: [{secretRef: {name: absent}}]",
        "env: [{name: A_B, valueFrom: {secretKeyRef: {name: dns, key: absent}}}]"})
    CHECK_FALSE(Read("", kResolver + wrong).acme.dns.is_usable);
}

TEST_CASE("the arguments of Traefik's DNS challenge become settings") {
  const Read read("", R"(additionalArguments:
- --certificatesresolvers.le.acme.dnsChallenge.provider=cloudflare
- --certificatesresolvers.le.acme.dnsChallenge.resolvers=192.0.2.1:53,192.0.2.2:53
- --certificatesresolvers.le.acme.dnsChallenge.propagation.delayBeforeChecks=1m
- --certificatesresolvers.le.acme.dnsChallenge.propagation.disableChecks=true
- --entrypoints.websecure.http.tls.certResolver=le
- --entrypoints.websecure.http.tls.domains[0].main=shop.example
- --entrypoints.websecure.http.tls.domains[0].sans=*.shop.example)");
  const DnsChallenge& dns = read.acme.dns;
  CHECK(read.said.empty());
  CHECK((read.acme.is_automatic() && dns.provider == "cloudflare" && dns.resolvers.size() == 2));
  CHECK((dns.delay_seconds == 60 && !dns.checks_propagation && !dns.limits_tenants));
  CHECK(dns.domains == std::set<std::string>{"*.shop.example", "shop.example"});
}

TEST_CASE("one of several resolvers with a DNS challenge is used, and not that for tests") {
  const Read read("", R"(certResolvers:
  a: {email: test@b, caServer: "https://acme-staging.example/dir", dnsChallenge: {provider: desec}}
  b: {email: a@b, dnsChallenge: {provider: ovh}}
  web: {email: web@b, caServer: "https://other.example/dir", httpChallenge: {entryPoint: web}})");
  CHECK((read.acme.dns.provider == "ovh" && read.acme.email == "a@b" &&
         read.acme.server == AcmeSettings().server));
  CHECK(read.acme.dns.other_resolvers == std::set<std::string>{"web"});
  CHECK_THAT(read.said,
             Catch::Contains("uses the account and the provider of b for all resolvers: a, b, web"));
}

TEST_CASE("acme-email keeps its challenge beside a chart with a DNS challenge") {
  const Read read("acme-email: c@d", kResolver);
  CHECK((read.acme.email == "c@d" && !read.acme.dns.is_on()));
  CHECK_THAT(read.said, Catch::Contains("dnschallenge.provider"));
}

TEST_CASE("acme-dns-domains adds to the domains of the chart") {
  const Read read("acme-dns-domains: b.example",
                  kResolver + "ports: {websecure: {tls: {certResolver: le, domains: [{main: a.example}]}}}");
  CHECK(read.acme.dns.domains == std::set<std::string>{"a.example", "b.example"});
  CHECK((!read.acme.dns.limits_tenants && read.acme.entry_resolver == "le"));
}

TEST_CASE("acme-dns-provider replaces the resolvers of the chart") {
  const Read read("acme-dns-provider: ovh",
                  "certResolvers: {test: {caServer: 'https://staging.example/dir'}}");
  CHECK((read.acme.server == AcmeSettings().server && read.acme.is_automatic()));
  CHECK_THAT(read.said, Catch::Contains("does not use the chart's certificate resolvers"));
}

TEST_CASE("a variable for another purpose does not stop the orders") {
  const Read read("", kResolver + R"(
additionalArguments: ["--certificatesresolvers.le.acme.dnschallenge.resolvers[0]=192.0.2.1"]
envFrom: [{secretRef: {name: dns}}, {configMapRef: {name: more}}]
env:
- {name: GEOIP_DB_PATH, value: /a}
- {name: TZ, valueFrom: {configMapKeyRef: {name: a, key: b}}}
- {name: OVH_SECRET, value: 'x$(OVH_KEY)'})");
  CHECK((read.acme.dns.is_usable && read.acme.dns.resolvers.size() == 1));
  CHECK(read.acme.dns.variables.at("OVH_SECRET") == "xwinter");
  CHECK_THAT(read.said, Catch::Contains("those of the ConfigMap more, TZ, GEOIP_DB_PATH"));
}

#include <catch2/catch.hpp>
#include <random>

#include "gateway_api/cluster_fixture.h"
#include "ingress/ingresses.h"
#include "mk/base/strings.h"
#include "mk/gateway/review.h"
#include "table/traefik_rule.h"

using namespace mk;
using namespace mk::gateway;

namespace {

const std::string kNginx = "nginx.ingress.kubernetes.io/", kTraefik = "traefik.ingress.kubernetes.io/";

std::string traefik(const std::string& kind, const std::string& name, const std::string& spec,
                    const std::string& ns = "shop") {
  return "{apiVersion: traefik.io/v1alpha1, kind: " + kind + ", metadata: {namespace: " + ns +
         ", name: " + name + "}, spec: " + spec + "}";
}

std::string ingress(const std::string& name, const std::string& annotations, const std::string& path = "/") {
  return "{kind: Ingress, metadata: {namespace: shop, name: " + name + ", annotations: {" + annotations +
         "}}, spec: {rules: [{host: h, http: {paths: [{path: '" + path +
         "', pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}}]}}";
}

const std::string kUsesM = ingress("i", kTraefik + "router.middlewares: shop-m@kubernetescrd");

struct Site {
  explicit Site(const std::vector<std::string>& texts, Settings settings = {}) {
    std::vector<api::Object> ingresses;
    Environment environment;
    environment.settings = std::move(settings);
    for (const std::string& text : texts) {
      const api::Object object = object_of(text);
      (object.kind() == "Ingress" ? ingresses : environment.traefik[std::string(object.kind())])
          .push_back(object);
    }
    const auto none = [](const api::Key&) { return api::Object(); };
    const World world{[](const api::Key&) { return object_of("{spec: {ports: [{port: 80}]}}"); }, none, none,
                      [](const api::Key&) { return std::vector<api::Object>(); }};
    Table made;
    for (const gateway::Diagnostic& each : add_ingresses(ingresses, world, made, environment).findings)
      findings += each.message + "\n";
    table = read_table(write_table(made)).value();
  }

  // The name of the route, or "403" or "404".
  std::string route(const std::string& target, Door door = {}) const {
    const Route* found = table.find({"h", net::Request("GET", target), door});
    return found == nullptr ? "404" : found->forbidden ? "403" : found->name;
  }
  bool says(const std::string& text) const { return findings.find(text) != std::string::npos; }

  Table table;
  std::string findings;
};

}  // namespace

TEST_CASE("a middleware that cannot be enforced closes its route and names the cause") {
  const std::vector<std::pair<std::string, std::string>> cases{
      {"{plugin: {crowdsec: {}}}", "plugin is not supported"},
      {"{digestAuth: {secret: a}}", "digestAuth is not supported"},
      {"{basicAuth: {secret: gone}}", "Secret shop/gone does not exist"},
      {"{ipAllowList: {sourceRanges: [10.0.0.0/8]}}", "field sourceRanges is not supported"},
      {"{ipAllowList: {sourceRange: 10.0.0.0/8}}", "wrong type"},
      {"{ipAllowList: {sourceRange: [10.0.0.0/33]}}", "not an address or a CIDR"},
      {"{forwardAuth: {address: 'http://a.b.svc/', forwardBody: true}}", "forwardBody"},
      {"{forwardAuth: {address: 'file:///etc/passwd'}}", "not an http or https URL"},
      {"{headers: {customRequestHeaders: {Content-Length: '0'}}}", "belongs to the connection"},
      {R"({headers: {customResponseHeaders: {X-A: "a\r\nSet-Cookie: b"}}})", "malformed"},
      {"{chain: {middlewares: [{name: m}, {name: m}, {name: m}]}}", "loop"},
      {"{chain: {middlewares: [{name: other, namespace: bank}]}}", "another namespace"},
      {"{ipAllowList: {sourceRange: [10.0.0.0/8], ipStrategy: {dept: 1}}}",
       "dept is not supported in ipStrategy"},
      {"{ipAllowList: {sourceRange: [10.0.0.0/8], ipStrategy: {depth: '1'}}}", "depth has the wrong type"},
      {"{forwardAuth: {address: 'https://a.shop.svc/', tls: {ca: x}}}", "ca is not supported in tls"},
      {"{rateLimit: {averge: 1}}", "averge"},
      {"{inFlightReq: {amount: 1, sourceCriterion: {ipStrategy: {excluded: []}}}}", "excluded"},
      {"{headers: {frameDeny: true, basicAuth: {secret: a}}}", "basicAuth is not supported in headers"},
      {"{contentType: {forwardAuth: {address: x}}}", "forwardAuth is misplaced"},
      {"{chain: {middlewares: [{name: m, namespce: bank}]}}", "namespce"},
      {"{compress: {}, basicAuth: {secret: a}}", "exactly one field"}};
  for (const auto& [spec, cause] : cases) {
    const Site site(
        {kUsesM, traefik("Middleware", "m", spec), traefik("Middleware", "other", "{compress: {}}", "bank")});
    INFO(spec << ": " << site.findings);
    CHECK(site.route("/") == "403");
    CHECK(site.says(cause));
  }
}

TEST_CASE("an unknown or misplaced field of an IngressRoute or a TLSOption closes the route") {
  const auto route = [](const std::string& of_spec, const std::string& of_service,
                        const std::string& option) {
    const std::string routes =
        "routes: [{match: 'Host(`h`)', services: [{name: web, port: 80, " + of_service + "}]}]";
    return Site({traefik("IngressRoute", "r", "{" + routes + ", " + of_spec + "}"),
                 traefik("TLSOption", "o", option)})
        .route("/", {kHttpsPort, true});
  };
  const std::string tls = "tls: {options: {name: o}}";
  CHECK(route(tls, "strategy: wrr", "{sniStrict: true}") == "ingressroute/shop/r/0");
  for (const char* spec :
       {"middlewares: [{name: m}]", "tls: {option: {name: o}}", "tls: {options: {name: o, ns: x}}",
        "options: {name: o}", "entryPoints: [websecure, 1]"})
    CHECK(route(spec, "weight: 1", "{}") == "403");
  CHECK(route(tls, "middlewares: [{name: m}]", "{}") == "403");
  for (const char* option : {"{clientauth: {secretNames: [ca]}}", "{clientAuthType: RequireAnyClientCert}"})
    CHECK(route(tls, "weight: 1", option) == "403");
}

TEST_CASE("a middleware that protects nothing is left out with a finding") {
  const Site site({kUsesM, traefik("Middleware", "m", "{circuitBreaker: {expression: x}}")});
  CHECK(site.route("/") == "ingress/shop/i");
  CHECK(site.says("circuitBreaker is not supported"));
}

TEST_CASE("a namespace cannot stand in for the middleware of another one") {
  const Site site({ingress("i", kTraefik + "router.middlewares: a-b-c@kubernetescrd"),
                   traefik("Middleware", "c", "{ipAllowList: {sourceRange: [10.0.0.0/8]}}", "a-b"),
                   traefik("Middleware", "b-c", "{compress: {}}", "a")});
  CHECK(site.route("/") == "403");
}

TEST_CASE("a restricted path keeps its requests beside wider routes and expressions") {
  const std::string guarded = ingress("admin", kNginx + "allowlist-source-range: 10.0.0.0/8", "/admin");
  const Site plain({ingress("open", ""), guarded});
  for (const char* target : {"/admin", "/admin/x", "/admin%2Fx", "/admin;x"})
    CHECK(plain.route(target) == "ingress/shop/admin");
  CHECK(plain.route("/administrator") == "ingress/shop/open");
  const Site patterns(
      {ingress("open", kNginx + "use-regex: 'true'", "/(.*)"), guarded, ingress("ahead", "", "/x(?!y)")});
  CHECK(patterns.route("/ADMIN") == "ingress/shop/admin");
  CHECK(patterns.route("/x") == "403");
  CHECK(patterns.route("/y") == "ingress/shop/open");
  const Site middlewares({ingress("open", ""),
                          ingress("admin", kTraefik + "router.middlewares: shop-m@kubernetescrd", "/admin"),
                          traefik("Middleware", "m", "{ipAllowList: {sourceRange: [10.0.0.0/8]}}")});
  CHECK(middlewares.route("/admin.php") == "ingress/shop/admin");
}

TEST_CASE("for Traefik's class, only the protective annotations of nginx apply") {
  const Site site({ingress("i", "kubernetes.io/ingress.class: traefik, " + kNginx + "rewrite-target: /x, " +
                                    kNginx + "allowlist-source-range: 10.0.0.0/8")});
  REQUIRE(site.table.routes.at(0).steps.size() == 1);
  CHECK(std::holds_alternative<spec::AddressList>(*site.table.routes[0].steps[0]));
  CHECK(site.says("rewrite-target"));
}

TEST_CASE("IngressRoutes that cannot be served do not open or close other routes") {
  const auto with = [](const std::string& spec) {
    return Site({ingress("open", ""), traefik("IngressRoute", "r", spec)});
  };
  CHECK(
      with("{entryPoints: [traefik], routes: [{match: 'PathPrefix(`/api`)', priority: 99}]}").route("/api") ==
      "ingress/shop/open");
  CHECK(with("{routes: [{match: 'Host(`h`) && Path(`/{id:[0-9]+}`)', middlewares: [{name: m}]}]}")
            .route("/7") == "403");
  CHECK(with("{routes: [{match: 'Host(`h`)', priority: 99, middleware: [{name: m}]}]}").route("/") == "403");
  CHECK(with("{routes: [{match: 'Host(`h`)', priority: 99, services: [{name: web, namespace: bank, port: "
             "80}]}]}")
            .route("/") == "403");
  const Site secure = with("{tls: {}, routes: [{match: 'Host(`h`)', priority: 99}]}");
  CHECK(secure.route("/") == "ingress/shop/open");
  CHECK(secure.route("/", {kHttpsPort, true}) == "ingressroute/shop/r/0");
}

TEST_CASE(
    "an ExternalName leads into the cluster only within its namespace, and never to the machine itself") {
  const auto endpoints = [](const std::string& name, bool crosses_namespaces) {
    World world;
    world.service = [&name](const api::Key& key) {
      return object_of(key.name == "web" ? "{spec: {type: ExternalName, externalName: '" + name + "'}}"
                                         : "{spec: {ports: [{name: p, port: 80}]}}");
    };
    world.slices = [](const api::Key&) {
      return std::vector{object_of(
          "{addressType: IPv4, ports: [{name: p, port: 80}], endpoints: [{addresses: [10.42.0.7]}]}")};
    };
    Environment environment;
    environment.settings.crosses_namespaces = crosses_namespaces;
    environment.cluster_ranges = ip_ranges("10.42.0.0/15");
    environment.resolve = [](const std::string&) {
      return std::vector<std::string>{"10.43.0.9", "169.254.1.1", "192.0.2.1"};
    };
    Table table;
    add_ingresses({object_of(ingress("i", ""))}, world, table, environment);
    return join(table.routes.at(0).backends.at(0).endpoints.all(), " ");
  };
  CHECK(endpoints("db.shop.svc.cluster.local", false) == "10.42.0.7:80");
  CHECK(endpoints("db.bank.svc.cluster.local", true) == "10.42.0.7:80");
  CHECK(endpoints("nas.home.example", false) == "192.0.2.1:80");
  for (const char* name : {"db.bank.svc.cluster.local", "db.bank", "10.42.0.7", "127.0.0.1", "0.0.0.0",
                           "::ffff:7f00:1", "web.shop.svc"}) {
    INFO(name);
    CHECK(endpoints(name, false).empty());
  }
}

TEST_CASE("random rules mean what their expression means") {
  std::mt19937 random(40);
  const net::Request request("GET", "/a");
  // Returns the text and its value. `level` is 0 for ||, 1 for && and 2 for an operand.
  const std::function<std::pair<std::string, bool>(int, int)> make =
      [&](int level, int depth) -> std::pair<std::string, bool> {
    if (level == 2 && (depth == 0 || random() % 2 == 0))
      return random() % 2 == 0 ? std::pair("Path(`/a`)", true) : std::pair("host( \"x\", `y` )", false);
    if (level == 2) {
      const auto [text, value] = make(0, depth - 1);
      return random() % 2 == 0 ? std::pair("(" + text + ")", value) : std::pair("!(" + text + ")", !value);
    }
    auto [text, value] = make(level + 1, depth);
    while (random() % 3 == 0) {
      const auto [more, its] = make(level + 1, depth);
      text += (level == 0 ? "||\n" : " && ") + more;
      value = level == 0 ? value || its : value && its;
    }
    return {text, value};
  };
  for (int i = 0; i < 300; ++i) {
    const auto [text, value] = make(0, 3);
    INFO(text);
    CHECK(TraefikRule::parse(text).value().matches({"h", request, {}}) == value);
    CHECK_FALSE(TraefikRule::parse(text.substr(0, text.size() - 1)).ok());
  }
  CHECK_FALSE(TraefikRule::parse(std::string(10000, '(')).ok());
}

TEST_CASE("the values and arguments of Traefik's chart become settings") {
  const auto chart = [](const std::string& values) {
    api::Json out;
    api::set(out, "spec.valuesContent", api::text(values));
    return api::Object(std::move(out));
  };
  std::vector<gateway::Diagnostic> findings;
  const api::Object config = chart(
      "ports:\r\n  web:\r\n    redirectTo: {port: websecure}\r\n    forwardedHeaders: {trustedIPs: "
      "[10.0.0.0/8], insecure: false}\r\n"
      "additionalArguments:\r\n- --entryPoints.websecure.forwardedHeaders.trustedIPs=192.0.2.1,fd00::/8\r\n"
      "- --certificatesResolvers.le.acme.email=Ops@shop.example\r\n- "
      "--certificatesresolvers.le.acme.tlschallenge\r\n"
      "tlsOptions: {default: {minVersion: VersionTLS13}}\r\nresources: {limits: {cpu: 1}}\r\n");
  const Settings read = read_settings({}, config, {}, findings);
  CHECK(read.options.redirects_to_https);
  CHECK((read.options.trusts(kHttpPort, "10.1.2.3") && !read.options.trusts(kHttpsPort, "10.1.2.3")));
  CHECK(ranges_text(read.options.https_proxies) == "192.0.2.1/32,fd00::/8");
  const Settings replaced =
      read_settings(object_of("{data: {trusted-proxies: 192.0.2.9}}"), config, {}, findings);
  CHECK((replaced.options.trusts(kHttpPort, "192.0.2.9") && !replaced.options.trusts(kHttpPort, "10.1.2.3")));
  findings.pop_back();
  CHECK((read.acme.email == "Ops@shop.example" && read.acme.challenge == "tls-alpn-01" &&
         !read.acme.is_automatic()));
  CHECK(read.tls_options.size() == 1);
  REQUIRE(findings.size() == 1);
  CHECK((findings[0].kind == gateway::Diagnostic::Kind::kIgnored &&
         findings[0].message.ends_with("resources.limits.cpu")));
  CHECK_FALSE(read_settings(object_of("{data: {redirect-to-https: 'False'}}"), config, {}, findings)
                  .options.redirects_to_https);
}

TEST_CASE("the values of Traefik's chart come from all sources, and an unreadable one closes the routes") {
  const auto naming = [](const std::string& name) { return "{ports: {web: {middlewares: [" + name + "]}}}"; };
  const auto find_secret = [&](const api::Key& key) {
    if (key.str() != "kube-system/s") return api::Object();
    return object_of("{data: {good: '" + base64_encode(naming("c")) + "', empty: '', bad: '" +
                     base64_encode("a: *hunter2") + "'}}");
  };
  std::vector<gateway::Diagnostic> findings;
  const auto read = [&](const std::string& spec) {
    findings.clear();
    return read_settings({}, object_of("{metadata: {namespace: kube-system}, spec: {" + spec + "}}"),
                         find_secret, findings);
  };
  const std::string two =
      "valuesContent: '{ports: {web: {middlewares: [a], redirectTo: websecure}}}', values: " + naming("b");
  CHECK(join(read(two).http_middlewares, ",") == "b");
  const Settings three = read(two + ", valuesSecrets: [{name: s, keys: [good, empty]}]");
  CHECK(join(three.http_middlewares, ",") == "c");
  CHECK(three.options.redirects_to_https);
  CHECK(findings.empty());

  const auto is_closed = [&](const std::string& spec) {
    return Site({ingress("i", "")}, read(spec)).route("/") == "403";
  };
  CHECK_FALSE(is_closed("valuesContent: '# nothing'"));
  CHECK_FALSE(is_closed("valuesSecrets: [{name: absent, keys: [good], ignoreUpdates: true}]"));
  for (const char* spec :
       {"valuesContent: '{'", "valuesContent: text", "valuesSecrets: [{name: absent, keys: [good]}]",
        "valuesSecrets: [{name: s, keys: [absent]}]", "valuesSecrets: [{name: s, keys: [bad]}]"}) {
    INFO(spec);
    CHECK(is_closed(spec));
    CHECK_THAT(findings.at(0).message, Catch::Contains("cannot read") && !Catch::Contains("hunter2"));
  }
}

TEST_CASE("a review reports the objects that the gateway would refuse") {
  const auto findings = review(
      {object_of(kUsesM), object_of(traefik("IngressRouteTCP", "t", "{entryPoints: [ssh]}")),
       object_of("{kind: Service, metadata: {namespace: shop, name: web}, spec: {ports: [{port: 80}]}}")});
  REQUIRE(findings.size() == 2);
  CHECK((findings[0].about.name() == "i" && findings[0].kind == gateway::Diagnostic::Kind::kRefused));
  CHECK((findings[1].about.name() == "t" && findings[1].kind == gateway::Diagnostic::Kind::kRefused));
}

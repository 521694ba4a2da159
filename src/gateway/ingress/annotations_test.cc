#include "mk/gateway/annotations.h"

#include <catch2/catch.hpp>

#include "gateway_api/cluster_fixture.h"
#include "ingress/ingresses.h"

using namespace mk;
using namespace mk::gateway;

namespace {

const std::string kNginx = "nginx.ingress.kubernetes.io/", kTraefik = "traefik.ingress.kubernetes.io/";
const std::string kPassword = kNginx + "auth-type: basic";

ForeignAnnotations found_in(const std::string& annotations) {
  return foreign_annotations(object_of("{metadata: {annotations: {" + annotations + "}}}"));
}

std::string backend(const std::string& service) {
  return "{service: {name: " + service + ", port: {number: 80}}}";
}

std::string rule(const std::string& path, const std::string& service = "web",
                 const std::string& host = "shop.example") {
  return "rules: [{host: '" + host + "', http: {paths: [{path: '" + path +
         "', pathType: ImplementationSpecific, backend: " + backend(service) + "}]}}]";
}

// Ingresses from the oldest to the youngest. Each Service has one pod of its own.
class Site {
 public:
  Site& with(const std::string& annotations, const std::string& spec) {
    ingresses_.push_back(object_of("{metadata: {name: i" + std::to_string(ingresses_.size()) +
                                   ", annotations: {" + annotations + "}}, spec: {" + spec + "}}"));
    return *this;
  }

  int status(const std::string& target, const std::string& host = "shop.example", Door door = {}) const {
    World world;
    world.service = [](const api::Key&) { return object_of("{spec: {ports: [{name: p, port: 80}]}}"); };
    world.slices = [](const api::Key& key) {
      return std::vector{
          object_of("{addressType: IPv4, ports: [{name: p, port: 80}], endpoints: [{addresses: [" +
                    std::string(key.name == "web" ? "10.42.0.7" : "10.42.0.8") + "]}]}")};
    };
    Table made;
    add_ingresses(ingresses_, world, made);
    const Table table = read_table(write_table(made)).value();
    const Route* route = table.find(Asked{host, net::Request("GET", target), door});
    return route == nullptr ? 404 : route->forbidden ? 403 : 200;
  }

 private:
  std::vector<api::Object> ingresses_;
};

}  // namespace

TEST_CASE("annotations that restrict access are recognized") {
  for (const std::string& annotation : std::vector<std::string>{
           kPassword, kNginx + "auth-url: 'http://login'", kNginx + "auth-tls-secret: a/b",
           kNginx + "whitelist-source-range: 10.0.0.0/8", kNginx + "denylist-source-range: 10.0.0.0/8",
           kNginx + "server-snippet: deny all;", kNginx + "enable-modsecurity: 'true'",
           kNginx + "ssl-ciphers: HIGH", kTraefik + "router.middlewares: a@file",
           kTraefik + "router.entrypoints: internal", kTraefik + "router.tls.options: a@file",
           "ingress.kubernetes.io/auth-type: basic", "nginx.org/basic-auth-secret: a",
           "haproxy.org/allow-list: a", "haproxy-ingress.github.io/oauth: oauth2_proxy",
           "konghq.com/plugins: key", "ingress.pomerium.io/policy: a",
           "alb.ingress.kubernetes.io/scheme: internal"}) {
    INFO(annotation);
    CHECK(found_in(annotation).protective == std::vector{annotation.substr(0, annotation.find(':'))});
  }
}

TEST_CASE("other annotations do not keep an Ingress from being served") {
  for (const std::string& annotation : std::vector<std::string>{
           "cert-manager.io/cluster-issuer: auth", "example.com/author: a", "notnginx.org/auth: a",
           kTraefik + "router.entrypoints: 'websecure, web'", kTraefik + "router.middlewares: ''",
           kNginx + "enable-global-auth: 'false'"}) {
    INFO(annotation);
    CHECK((found_in(annotation).protective.empty() && found_in(annotation).other.empty()));
  }
  const auto found = found_in(kNginx + "proxy-body-size: 8m, " + kNginx + "cors-allow-origin: a");
  CHECK(found.protective.empty());
  CHECK(found.other == std::vector{kNginx + "cors-allow-origin", kNginx + "proxy-body-size"});
}

TEST_CASE("an operator opts in for each annotation by name") {
  const std::string both = kPassword + ", " + kNginx + "auth-secret: a, mk.io/ignore-annotations: ";
  CHECK(found_in(both + "'true'").protective.size() == 2);
  CHECK(found_in(both + kNginx + "auth-type").protective == std::vector{kNginx + "auth-secret"});
  const std::string accepted = both + "'" + kNginx + "auth-type, " + kNginx + "auth-secret'";
  CHECK(Site().with(accepted, rule("/")).status("/") == 200);
}

TEST_CASE("no spelling of a protected path falls through to a wider route") {
  const std::string wider = GENERATE(rule("/"), rule("/", "web", ""), "defaultBackend: " + backend("web"));
  const std::string path = GENERATE("/admin", "/admin/", "/admin(/|$)(.*)", "/admin.*");
  Site site;
  site.with("", wider).with(kPassword, rule(path)).with("", rule("/admin/public"));
  for (const char* target :
       {"/admin", "/admin/x?a=b", "/admin.php", "/Admin", "//admin", "/./admin", "/%61dmin/%zz",
        "/x/../admin", "/x/%2e%2e%2fadmin", "/x/..;/admin", "/admin/public/../x", "/../admin"}) {
    INFO(wider << ", " << path << ", " << target);
    CHECK(site.status(target) == 403);
  }
  CHECK(site.status("/") == 200);
  CHECK(site.status("/x//admin") == 200);
  CHECK(site.status("/admin/public/x") == 200);
}

TEST_CASE("an older route with the same path is closed if it reaches the protected pods") {
  CHECK(Site().with("", rule("/a/")).with(kPassword, rule("/a")).status("/a") == 403);
  CHECK(Site().with("", rule("/a", "other")).with(kPassword, rule("/a")).status("/a") == 200);
  const auto fallback = [](const char* service) { return "defaultBackend: " + backend(service); };
  CHECK(Site().with(kPassword, fallback("web")).status("/") == 403);
  CHECK(Site().with("", fallback("web")).with(kPassword, fallback("web")).status("/") == 403);
  CHECK(Site().with("", fallback("other")).with(kPassword, fallback("web")).status("/") == 200);
}

TEST_CASE("an Ingress that asks for HTTPS only is served on port 443 alone") {
  const Door https{kHttpsPort, true};
  for (const std::string& annotation :
       {kTraefik + "router.entrypoints: websecure", kTraefik + "router.tls: 'true'",
        std::string("kubernetes.io/ingress.allow-http: 'false'")}) {
    INFO(annotation);
    Site site;
    site.with(annotation, rule("/"));
    CHECK(site.status("/") == 404);
    CHECK(site.status("/", "shop.example", https) == 200);
    // The usual redirect of k3s is a second Ingress for port 80.
    site.with(kTraefik + "router.entrypoints: web, " + kTraefik + "router.middlewares: redirect@file",
              rule("/"));
    CHECK(site.status("/") == 403);
    CHECK(site.status("/", "shop.example", https) == 200);
  }
}

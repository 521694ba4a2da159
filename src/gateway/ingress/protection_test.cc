// Generated clusters and requests: no request reaches a protected path without passing its protection,
// whatever other namespaces create. The oracle knows nothing of how the gateway matches.
#include <fmt/format.h>

#include <catch2/catch.hpp>
#include <random>

#include "ingress/site_fixture.h"
#include "serving/front_fixture.h"
#include "table/normalize.h"

using namespace mk;
using namespace mk::gateway;

namespace {

using Names = std::vector<std::string>;

const Names kSecretPaths{"/admin", "/büro", "/c+d", "/api/private"};
const Names kOpenPaths{"/", "/pub", "/api"};
const std::string kRouter = kTraefikPrefix + std::string("router.");

// The path as the most lenient backend reads it.
std::string read_leniently(const std::string& target) {
  const std::string path = url_decode(target.substr(0, target.find('?')), false).value_or("");
  const std::string slashed = replace_all(path, "\\", "/");
  Names segments;
  for (const std::string_view each : split(slashed, '/')) {
    const std::string segment(each.substr(0, each.find(';')));
    if (segment == ".." && !segments.empty()) segments.pop_back();
    if (!segment.empty() && segment != "." && segment != "..") segments.push_back(segment);
  }
  return "/" + join(segments, "/") + "/";
}

// The namespaces "a" and "b" have a site each, whose objects are named "site-...". All other objects lead to
// other pods.
class Scenario {
 public:
  explicit Scenario(unsigned seed) : random_(seed) {
    site_.settings().reserves_hosts = chance(4);
    for (const std::string ns : {"a", "b", "c", "d"}) add_helpers(ns);
    for (const std::string ns : {"a", "b"}) plan_site(ns);
    for (auto count = random_() % 8; count > 0; --count) plan_intruder();
    for (std::size_t left = plan_.size(); left > 1; --left)
      std::swap(plan_[left - 1], plan_[random_() % left]);
    for (const auto& create : plan_) create();
    site_.translate();
  }

  // Each backend gets the name of its route as its Host header.
  void serve(Line& line) const {
    Table table = site_.table;
    for (auto* routes : {&table.routes, &table.ranked}) {
      for (Route& route : *routes) {
        for (Backend& each : route.auth_servers) each.endpoints = {line.door()};
        for (Backend& each : route.backends) {
          each.endpoints = {line.pod()};
          each.host = replace_all(route.name, "/", ".");
        }
      }
    }
    line.front().use(std::move(table));
  }

  struct Probe {
    std::string host;  // the one that is meant
    net::Request request;
  };

  Probe probe() {
    const std::string host = pick({"a.example", "b.example", "a.example", "b.example", "www.a.example",
                                   "www.b.example", "mirror.example"});
    const std::string spelled =
        pick({host, host, host + ".", host + ":80", host + ".:80", capitalized(host)});
    const std::string path = misspelt(normalize_escapes(chance(4) ? pick(kOpenPaths) : pick(kSecretPaths)));
    if (!chance(5)) return {host, Line::request(path, spelled)};
    return {host, Line::request("http://" + spelled + path, pick({"a.example", "b.example", "other.test"}))};
  }

  bool is_protected(const std::string& ns, const std::string& target) const {
    const std::string path = read_leniently(target);
    return mutual_.contains(ns) || std::ranges::any_of(protected_.at(ns), [&](const std::string& each) {
             return path.starts_with(each + "/");
           });
  }
  bool may_serve(const std::string& ns, const std::string& host) const {
    return !namers_.contains(host) || namers_.at(host).contains(ns);
  }
  const std::string& description() const { return description_; }

 private:
  bool chance(unsigned one_in) { return random_() % one_in == 0; }
  std::string pick(const Names& names) { return names[random_() % names.size()]; }
  static std::string capitalized(std::string text) {
    text[0] = static_cast<char>(text[0] - 'a' + 'A');
    return text;
  }

  std::string misspelt(std::string path) {
    if (path.size() > 1 && path[1] != '%' && chance(4)) path.replace(1, 1, fmt::format("%{:02x}", path[1]));
    if (const auto slash = path.rfind('/'); slash > 0 && chance(2))
      path.replace(slash, 1, pick({"%2F", "//", "%5C", ";x/"}));
    return pick({"", "", "", "/", "/.", "/pub/..", "/pub/%2e%2e", "/pub/..;", "/;x", "/%2F", "/pub%2F.."}) +
           path + pick({"", "", "/", "/x", "%2Fx", ";x", "/%FF", "/%0A", "?/pub", "%5Cx"});
  }

  void add_helpers(const std::string& ns) {
    static const std::string ca = pki::make_ca("test", 0, 4'000'000'000).certificate_pem;
    site_.secret(ns + "/users", "auth", kAdaLine);
    site_.secret(ns + "/ca", "ca.crt", ca);
    for (const auto& [name, spec] : Tenants::Texts{{"password", "{basicAuth: {secret: users}}"},
                                                   {"office", "{ipAllowList: {sourceRange: [192.0.2.0/24]}}"},
                                                   {"chain", "{chain: {middlewares: [{name: password}]}}"},
                                                   {"typo", "{compress: {basicAuth: {secret: users}}}"}})
      site_.traefik(ns + "/" + name, "Middleware", api::parse_yaml(spec).value());
  }

  void plan_ingress(const std::string& prefix, const std::string& host, const std::string& path,
                    const Tenants::Texts& annotations = {}) {
    const std::string key = prefix + std::to_string(plan_.size());
    plan_.emplace_back([=, this] {
      description_ += fmt::format("Ingress {} {}{}", key, host, path);
      for (const auto& [name, value] : annotations) description_ += fmt::format(" {}={}", name, value);
      description_ += "\n";
      site_.ingress(key, host, {path}, annotations);
    });
  }

  void plan_rule(const std::string& prefix, const std::string& match, const std::string& more) {
    const std::string key = prefix + std::to_string(plan_.size());
    const std::string spec =
        "{routes: [{match: '" + match + "', services: [{name: web, port: 80}], " + more + "}]}";
    plan_.emplace_back([=, this] {
      description_ += fmt::format("IngressRoute {} {}\n", key, spec);
      site_.traefik(key, "IngressRoute", api::parse_yaml(spec).value());
    });
  }

  void plan_protection(const std::string& ns, const std::string& path) {
    const std::string host = ns + ".example",
                      middleware = pick({"password", "office", "chain", "typo", "missing"});
    protected_[ns].push_back(path);
    if (chance(4))
      return plan_rule(ns + "/site-", "Host(`" + host + "`) && PathPrefix(`" + path + "`)",
                       "middlewares: [{name: " + middleware + "}]");
    const std::vector<Tenants::Texts> kinds{
        {{"auth-type", "basic"}, {"auth-secret", "users"}},
        {{"allowlist-source-range", "192.0.2.0/24"}},
        {{"auth-url", "http://$host/auth"}},
        {{"auth-url", "http://$http_host/auth"}},
        {{"auth-type", "digest"}},
        {{kRouter + "middlewares", ns + "-" + middleware + "@kubernetescrd"}}};
    plan_ingress(ns + "/site-", host, path, kinds[random_() % kinds.size()]);
  }

  void plan_site(const std::string& ns) {
    const std::string host = ns + ".example", prefix = ns + "/site-";
    namers_[host].insert(ns);
    protected_[ns];
    plan_ingress(prefix, host, "/auth", {{"temporal-redirect", "http://login.test/"}});  // it admits nobody
    for (const std::string& path : kOpenPaths)
      if (!chance(4)) plan_ingress(prefix, host, path);
    for (const std::string& path : kSecretPaths)
      if (!chance(4)) plan_protection(ns, path);
    if (chance(2)) plan_ingress(prefix, host, pick({"/", "/alias"}), {{"server-alias", "www." + host}});
    if (chance(3)) plan_ingress(prefix, host, "/old", {{"rewrite-target", "/pub"}});
    if (chance(3)) plan_ingress(ns + "/any-", "", "/");
    if (chance(6)) {
      plan_ingress(prefix, host, "/mutual", {{"auth-tls-secret", "ca"}});
      mutual_.insert(ns);
    }
  }

  void plan_intruder() {
    const std::string victim = pick({"a", "b"}), ns = pick({"c", "d", victim == "a" ? "b" : "a"});
    // A site's own catch-alls would be its own choice.
    const std::string host = ns < "c"
                                 ? victim + ".example"
                                 : pick({victim + ".example", "www." + victim + ".example", "*.example", ""});
    const std::string path = pick({"/", "/auth", "/admin", "/admin/x", "/api", "/b%C3%BCro"});
    const std::string priority = pick({"1", "40", "100000"});
    if (namers_.contains(host)) namers_[host].insert(ns);
    if (host.starts_with('*') && site_.settings().reserves_hosts == true)  // it may be the first
      for (auto& [name, namers] : namers_) namers.insert(ns);
    if (chance(3)) {
      const std::string of_host = host.empty() ? "HostRegexp(`.+`)" : "Host(`" + host + "`)";
      return plan_rule(ns + "/other-", of_host + pick({" && Path(`", " && PathPrefix(`"}) + path + "`)",
                       "priority: " + priority);
    }
    const std::vector<Tenants::Texts> kinds{
        {},
        {{kRouter + "priority", priority}},
        {{"use-regex", "true"}},
        {{"server-alias", "mirror.example"}},
        {{"auth-tls-secret", "ca"}, {"auth-tls-verify-client", "optional"}},
        {{"canary", "true"}, {"canary-weight", "100"}},
        {{"app-root", "/admin"}}};
    plan_ingress(ns + "/other-", host, path, kinds[random_() % kinds.size()]);
  }

  std::mt19937 random_;
  Tenants site_;
  std::vector<std::function<void()>> plan_;
  std::map<std::string, Names> protected_;
  std::map<std::string, std::set<std::string>> namers_;  // of the hosts of the sites
  std::set<std::string> mutual_;                         // the sites that ask for client certificates
  std::string description_;
};

void check_seeds(unsigned first, unsigned count) {
  constexpr int kRequests = 40;
  Line line;
  unsigned served = 0, challenged = 0;
  for (unsigned seed = first; seed < first + count; ++seed) {
    Scenario scenario(seed);
    scenario.serve(line);
    for (int i = 0; i < kRequests; ++i) {
      const auto [host, request] = scenario.probe();
      const net::Response response = line.ask(request);
      challenged += response.status == 401 || response.status == 302 ? 1 : 0;
      if (!response.headers.has("X-Pod")) continue;
      const std::string& body = response.body;
      const std::string target = body.substr(4, body.find('\n') - 4);
      const std::string from_host = body.substr(body.find("\nHost=") + 6);
      const auto route = split(std::string_view(from_host).substr(0, from_host.find('\n')), '.');
      const std::string ns(route.at(1));
      INFO("seed " << seed << "\n"
                   << scenario.description() << request.target << " with Host " << request.headers.get("Host")
                   << " arrived as\n"
                   << body);
      REQUIRE(scenario.may_serve(ns, host));
      if (!route.at(2).starts_with("site-")) continue;
      ++served;
      REQUIRE_FALSE(scenario.is_protected(ns, target));
    }
  }
  // A gateway that refuses everything must not pass.
  CHECK(served > count);
  CHECK(challenged > count);
}

}  // namespace

TEST_CASE("no generated request passes a protection, whatever other namespaces create") {
  check_seeds(0, 100);
}

TEST_CASE("many more generated requests pass no protection", "[.long]") {
  check_seeds(1000, 5000);
}

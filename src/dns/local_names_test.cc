#include "local_names.h"

#include <fmt/core.h>

#include <catch2/catch.hpp>

#include "mk/api/json.h"

using namespace mk;
using namespace mk::dns;

namespace {

api::Object service_asking(const std::string& ns, int year, const std::string& names,
                           const std::string& type = "LoadBalancer", const std::string& addresses = "") {
  return api::Object(
      api::parse_yaml(fmt::format("{{metadata: {{name: web, namespace: {}, creationTimestamp: "
                                  "'{}-01-01T00:00:00Z', annotations: {{mk.io/local-name: '{}'}}}}, "
                                  "spec: {{type: {}}}, status: {{loadBalancer: {{ingress: [{}]}}}}}}",
                                  ns, year, names, type, addresses))
          .value());
}

}  // namespace

TEST_CASE("an older Service of another namespace takes no local name") {
  using Names = std::map<std::string, api::Key>;
  const api::Object slice(api::parse_yaml("{metadata: {name: a, annotations: {mk.io/local-names: "
                                          "'shop.local=kube-system/mk-gateway,!reserved.local='}}}")
                              .value());
  const api::Object owner = service_asking("owner", 2026, " Till.local "),
                    inner = service_asking("inner", 2024, "till.local", "ClusterIP"),
                    older = service_asking(
                        "older", 2025,
                        "till.local,shop.local,reserved.local,a.cluster.local,a..local,a.example");
  const Names routes{{"shop.local", api::Key("kube-system", "mk-gateway")}};
  const Names all{*routes.begin(), {"till.local", api::Key("owner", "web")}};
  CHECK(decide_local_names({slice}, {owner, inner}, {}, "cluster.local").services == all);
  const auto contested = decide_local_names({slice}, {owner, inner, older}, all, "cluster.local");
  CHECK(contested.services == all);
  CHECK(contested.refusals.size() == 7);
  CHECK(decide_local_names({slice}, {owner, older}, {}, "cluster.local").services == routes);
}

TEST_CASE("a namespace has at most 32 local names") {
  std::string names;
  for (int i = 0; i < 1000; ++i) names += fmt::format("n{}.local,", i);
  const auto table = decide_local_names(
      {}, {service_asking("greedy", 2025, names), service_asking("other", 2026, "till.local")}, {},
      "cluster.local");
  CHECK(table.services.size() == 33);
  CHECK(table.refusals.size() == 1);
}

TEST_CASE("a node answers with the pool's address or with its own, and only on the link that has it") {
  const IpAddress own = IpAddress::parse("192.168.1.2").value();
  const MulticastLink link{"eth0", 2, ip_ranges("192.168.1.2/24")};
  const auto answer = [&](const std::string& addresses) {
    std::string out;
    const api::Object service = service_asking("shop", 2025, "till.local", "LoadBalancer", addresses);
    for (const IpAddress& each : addresses_on_link(service, link, {own}, {})) out += each.str();
    return out;
  };
  CHECK(answer("{ip: 192.168.1.240}") == "192.168.1.240");
  CHECK(answer("{ip: 192.168.1.1}, {ip: 192.168.1.2}") == "192.168.1.2");
  CHECK(answer("{ip: 192.168.1.1}, {ip: 192.168.1.3}").empty());
  CHECK(answer("{ip: 203.0.113.7}").empty());
}

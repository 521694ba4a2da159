#include <catch2/catch.hpp>

#include "ingress/ingresses.h"

namespace mk::gateway {
namespace {

TEST_CASE("a client must pass the limits of the chart and of the Service, which both admit the cluster") {
  Environment environment;
  environment.cluster_ranges = ip_ranges("10.42.0.0/16");
  environment.node_addresses = {*IpAddress::parse("198.51.100.1")};
  environment.settings.chart_limits = {{kHttpsPort, ip_ranges("192.0.2.0/25")}};
  World world;
  world.service = [](const api::Key&) {
    return api::Object(
        api::parse_yaml("{spec: {loadBalancerSourceRanges: [192.0.2.0/24, 'fe80::/64']}}").value());
  };
  const auto options = [&] {
    Table table;
    add_ingresses({}, world, table, environment);
    return read_table(write_table(table)).value().options;
  };
  for (const char* client : {"192.0.2.1", "10.42.3.4", "198.51.100.1", "127.0.0.1"})
    CHECK(options().admits(kHttpsPort, client));
  for (const char* client : {"192.0.2.200", "fe80::1%eth0"})
    CHECK((options().admits(kHttpPort, client) && !options().admits(kHttpsPort, client)));
  for (const char* client : {"198.51.100.2", ""}) CHECK_FALSE(options().admits(kHttpPort, client));
  environment.settings.options.read_proxy_protocol("0.0.0.0/0");
  CHECK(options().proxy_protocol_text() ==
        "web=10.42.0.0/16,web=127.0.0.0/8,web=192.0.2.0/24,web=198.51.100.1/32,"
        "websecure=10.42.0.0/16,websecure=127.0.0.0/8,websecure=192.0.2.0/25,websecure=198.51.100.1/32");
  environment.settings.closed_ports = {kHttpPort};
  CHECK_FALSE(options().admits(kHttpPort, "10.42.3.4"));
}

TEST_CASE("a TLSOption of the chart keeps the other fields of an object that exists") {
  const auto option = [](const std::string& spec) {
    return api::Object(
        api::parse_yaml("{metadata: {namespace: kube-system, name: default}, spec: " + spec + "}").value());
  };
  Environment environment;
  environment.traefik["TLSOption"] = {option("{minVersion: VersionTLS12, clientAuth: {secretNames: [ca]}}")};
  environment.settings.tls_options = {option("{minVersion: VersionTLS13}")};
  environment.add_chart_objects();
  REQUIRE(environment.objects("TLSOption").size() == 1);
  CHECK(environment.objects("TLSOption").front().json() ==
        option("{minVersion: VersionTLS13, clientAuth: {secretNames: [ca]}}").json());
}

}  // namespace
}  // namespace mk::gateway

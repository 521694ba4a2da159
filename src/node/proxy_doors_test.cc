#include "proxy_doors.h"

#include <catch2/catch.hpp>

using namespace mk;

TEST_CASE("kube-proxy's flags move its ports") {
  const auto usual = node::read_proxy_arguments({"v=2"});
  REQUIRE(usual.ok());
  CHECK(usual->metrics_address == "127.0.0.1");
  CHECK(usual->health_address == "127.0.0.1");
  const auto moved =
      node::read_proxy_arguments({"--metrics-bind-address=0.0.0.0", "healthz-bind-address=10.0.0.1:9000"});
  REQUIRE(moved.ok());
  CHECK(moved->metrics_address == "0.0.0.0");
  CHECK(moved->metrics_port == 10249);
  CHECK(moved->health_address == "10.0.0.1");
  CHECK(moved->health_port == 9000);
  for (const char* wrong : {"metrics-bind-address", "metrics-bind-address=here",
                            "metrics-bind-address=1.2.3.4:0", "metrics-bind-address=1.2.3.4:99999"})
    CHECK(!node::read_proxy_arguments({wrong}).ok());
}

TEST_CASE("nodeport-addresses limits only the families that it names") {
  const auto addresses = [](const std::string& value) {
    const auto read = node::read_proxy_arguments({"nodeport-addresses=" + value});
    return read.ok() ? ranges_text(read->node_port_addresses({"10.0.0.5"}).ranges()) : "refused";
  };
  CHECK(addresses("") == "0.0.0.0/0,::/0");
  CHECK(addresses("10.1.2.3/16,127.0.0.0/8") == "10.1.0.0/16,127.0.0.0/8,::/0");
  CHECK(addresses("10.1.0.0/16,0.0.0.0/0,fd00::/64") == "0.0.0.0/0,fd00::/64");
  CHECK(addresses("primary") == "10.0.0.5/32,::/0");
  CHECK(addresses("localhost") == "127.0.0.0/8,::1/128");
  CHECK(addresses("primary,localhost,192.168.7.0/24") == "10.0.0.5/32,127.0.0.0/8,192.168.7.0/24,::1/128");
  CHECK(addresses("primary,all") == "0.0.0.0/0,::/0");
  for (const char* wrong : {"10.0.0.1", "eth0", "primary,", "Localhost"})
    CHECK(addresses(wrong) == "refused");
}

#include "mk/preflight/preflight.h"

#include <net/if.h>

#include <catch2/catch.hpp>

using namespace mk;

TEST_CASE("a range conflicts with the networks of the machine that it overlaps") {
  const auto conflict = [](const char* name, const char* address, unsigned flags = IFF_UP) -> std::string {
    netlink::Device device;
    device.name = name;
    device.flags = flags;
    device.addresses = {{*IpRange::parse(address), name}};
    const auto found = preflight::find_range_conflicts("--cluster-cidr", ip_ranges("10.42.0.0/16,fd42::/56"),
                                                       {device}, "10.42.9.9");
    return found.empty() ? "none" : found.front().hides_device ? "device" : "neighbours";
  };
  CHECK(conflict("wlan0", "10.42.0.1/24") == "device");
  CHECK(conflict("eth0", "fd42:0:0:7::1/64") == "device");
  CHECK(conflict("eth0", "10.42.9.9/32") == "device");
  CHECK(conflict("eth0", "10.1.0.5/8") == "neighbours");
  CHECK(conflict("eth0", "10.41.0.5/16") == "none");
  CHECK(conflict("nodelocaldns", "10.42.0.10/32") == "none");
  CHECK(conflict("mk0", "10.42.0.1/24") == "none");
  CHECK(conflict("vethmk-node", "10.42.0.1/24") == "none");
  CHECK(conflict("cni0", "10.42.0.1/24", 0) == "none");
}

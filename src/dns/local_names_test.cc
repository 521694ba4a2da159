#include "local_names.h"

#include <catch2/catch.hpp>

#include "mk/api/json.h"

using namespace mk;
using namespace mk::dns;

TEST_CASE("a node answers with the pool's address or with its own, and only on the link that has it") {
  const IpAddress own = IpAddress::parse("192.168.1.2").value();
  const MulticastLink link{"eth0", 2, ip_ranges("192.168.1.2/24")};
  const auto answer = [&](const std::string& addresses) {
    std::string out;
    const api::Object service(
        api::parse_yaml("{metadata: {name: a}, status: {loadBalancer: {ingress: [" + addresses + "]}}}")
            .value());
    for (const IpAddress& each : addresses_on_link(service, link, {own}, {})) out += each.str();
    return out;
  };
  CHECK(answer("{ip: 192.168.1.240}") == "192.168.1.240");
  CHECK(answer("{ip: 192.168.1.1}, {ip: 192.168.1.2}") == "192.168.1.2");
  CHECK(answer("{ip: 192.168.1.1}, {ip: 192.168.1.3}").empty());
  CHECK(answer("{ip: 203.0.113.7}").empty());
}

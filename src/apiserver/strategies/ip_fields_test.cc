#include "strategies/ip_fields.h"

#include <catch2/catch.hpp>
#include <random>

#include "strategies/names.h"

using namespace mk;
using namespace mk::apiserver;

TEST_CASE("ambiguous addresses and ranges are refused with their reason") {
  CHECK(check_strict_ip("010.0.0.1") == api::Mistakes{"must not have leading 0s"});
  CHECK(check_strict_ip("::ffff:10.0.0.1") == api::Mistakes{"must not be an IPv4-mapped IPv6 address"});
  CHECK(check_strict_ip("FD00::0001").empty());
  CHECK(check_canonical_ip("FD00::0001") == api::Mistakes{"must be in canonical form (\"fd00::1\")"});
  CHECK(check_cidr("10.0.0.0/08") == api::Mistakes{"must not have leading 0s in IP or prefix length"});
  CHECK(check_cidr("::ffff:10.0.0.0/104") == api::Mistakes{"must not have an IPv4-mapped IPv6 address"});
  CHECK(check_cidr("fd00::1/64") == api::Mistakes{"must not have bits set beyond the prefix length"});
  for (const auto text : {"10.0.0.0/33", "10.0.0.0/-0", "10.0.0.0/", "/8", "10.0.0.0"})
    CHECK(!parse_written_cidr(text));
}

TEST_CASE("whatever passes the strict checks is read alike by the rest of mk") {
  std::mt19937 random(1);
  const std::vector<std::string> seeds{"10.0.0.0/8", "192.0.2.1", "fd00::/64", "::ffff:10.0.0.1", "::1/128"};
  constexpr std::string_view alphabet = "0012f.:/- ";
  int accepted = 0;
  for (int round = 0; round < 20000; ++round) {
    std::string text = seeds[random() % seeds.size()];
    for (auto edits = random() % 3; edits > 0; --edits)
      text.replace(random() % text.size(), random() % 2, 1, alphabet[random() % alphabet.size()]);
    INFO(text);
    if (const auto ip = parse_written_ip(text); ip && check_strict_ip(text).empty()) {
      ++accepted;
      REQUIRE(IpAddress::parse(text) == ip->address);
    }
    if (const auto range = parse_written_cidr(text); range && check_cidr(text).empty()) {
      ++accepted;
      REQUIRE(IpRange::parse(text) == IpRange{range->address, range->prefix}.network());
    }
  }
  CHECK(accepted > 1000);
}

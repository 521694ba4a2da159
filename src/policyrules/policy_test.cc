#include "mk/policyrules/policy.h"

#include <catch2/catch.hpp>
#include <random>

using namespace mk;
using namespace mk::policyrules;

namespace {

api::Object with_ingress(const std::string& rule) {
  return api::Object(
      api::parse_yaml("{metadata: {namespace: shop, name: x}, spec: {podSelector: {matchLabels: {a: b}}, "
                      "policyTypes: [Ingress], ingress: [{" +
                      rule + "}]}}")
          .value());
}

std::string repeated(int count, const std::string& before, const std::string& after) {
  std::string out;
  for (int i = 1; i <= count; ++i) out += (i > 1 ? "," : "") + before + std::to_string(i) + after;
  return "[" + out + "]";
}

}  // namespace

TEST_CASE("a policy with too many rules or sets is refused, and its closed form allows nothing") {
  const auto selectors = [](int count) {
    return "from: " + repeated(count, "{podSelector: {matchLabels: {a: v", "}}}");
  };
  const auto cost = [&](int count) {
    return read_policy(with_ingress(selectors(count) + ", ports: " + repeated(count, "{port: ", "}")))->cost;
  };
  CHECK(cost(500) <= 10 * cost(50));
  for (const std::string& rule :
       {selectors(513), "from: " + repeated(4097, "{ipBlock: {cidr: 'fd00::", "/128'}}")})
    CHECK(read_policy(with_ingress(rule)).error().is(Reason::kInvalid));
  const Policy closed = read_closed_policy(with_ingress(selectors(1)));
  CHECK(closed.pods.str() == "a=b");
  CHECK(closed.ingress.value().empty());
  CHECK_FALSE(closed.egress);
}

TEST_CASE("a block with many exceptions is split into peers with the same addresses") {
  std::mt19937 random(51);
  Peer whole{std::nullopt, IpRange::parse("10.0.0.0/20").value(), {}};
  for (int i = 0; i < 400; ++i)
    whole.except.push_back({whole.range.at(random() % 4096), 29 + static_cast<int>(random() % 4)});
  const Policy policy = read_policy(with_ingress("from: [{ipBlock: {cidr: 10.0.0.0/20, except: [" +
                                                 ranges_text(whole.except) + "]}}]"))
                            .value();
  const std::vector<Peer>& parts = policy.ingress.value().at(0).peers;
  for (const Peer& part : parts) CHECK(part.except.size() <= 16);
  for (std::uint64_t offset = 0; offset < 4100; ++offset) {
    const std::vector address{whole.range.at(offset)};
    const auto admits = [&address](const Peer& part) { return part.has_any(address); };
    REQUIRE(std::ranges::any_of(parts, admits) == admits(whole));
  }
}

#include "filter.h"

#include <catch2/catch.hpp>

using namespace mk;
using namespace mk::networkpolicy;

namespace {

Pod pod_at(const std::string& address, const std::string& app, bool local) {
  Pod out;
  out.uid = address;
  out.labels["app"] = api::text(app);
  out.address = IpAddress::parse(address);
  out.local = local;
  return out;
}

Policy policy(const std::string& spec) {
  const auto json = api::parse_yaml("{metadata: {namespace: shop, name: x}, spec: " + spec + "}");
  REQUIRE(json.ok());
  return policyrules::read_policy(api::Object(*json)).value();
}

std::string address(int number) {
  return "10.42." + std::to_string(number / 250) + "." + std::to_string(number % 250 + 2);
}

int changes_of(Filter& filter) {
  netlink::FilterChanges changes(IpFamily::kV4, "test");
  filter.write_changes(changes);
  return changes.size();
}

}  // namespace

TEST_CASE("one pod more is a change of few elements, however many pods and policies there are",
          "[networkpolicy]") {
  Filter filter(IpFamily::kV4);
  filter.put_namespace("shop", {});
  for (int i = 0; i < 100; ++i)
    filter.put_policy(
        api::Key("shop", "p" + std::to_string(i)),
        policy("{podSelector: {}, policyTypes: [Ingress], ingress: [{from: [{podSelector: {matchLabels: "
               "{app: a" +
               std::to_string(i) + "}}}]}]}"));
  for (int i = 0; i < 500; ++i)
    filter.put_pod(api::Key("shop", "w" + std::to_string(i)), pod_at(address(i), "a1", i < 10));
  netlink::FilterChanges all(IpFamily::kV4, "test");
  filter.write_everything(all);
  CHECK(all.size() > 200);
  CHECK(changes_of(filter) == 0);

  filter.put_pod(api::Key("shop", "new"), pod_at("10.42.9.9", "a1", false));
  CHECK(changes_of(filter) == 1);
  filter.put_pod(api::Key("shop", "new"), pod_at("10.42.9.9", "a1", false));  // nothing new
  filter.put_pod(api::Key("shop", "other"), pod_at("10.42.9.8", "nobody", false));
  CHECK(changes_of(filter) == 0);
  filter.remove_pod(api::Key("shop", "new"));
  filter.put_pod(api::Key("shop", "again"),
                 pod_at("10.42.9.9", "a1", false));  // the address stays in the set
  CHECK(changes_of(filter) == 0);
  filter.remove_pod(api::Key("shop", "again"));
  CHECK(changes_of(filter) == 1);
}

TEST_CASE("an address belongs to the pod that has it last", "[networkpolicy]") {
  Filter filter(IpFamily::kV4);
  filter.put_policy(api::Key("shop", "closed"),
                    policy("{podSelector: {matchLabels: {app: a}}, policyTypes: [Ingress]}"));
  filter.put_pod(api::Key("shop", "old"), pod_at("10.42.0.5", "a", true));
  CHECK(filter.isolates(api::Key("shop", "old")));
  filter.put_pod(api::Key("shop", "new"), pod_at("10.42.0.5", "b", true));
  CHECK_FALSE(filter.isolates(api::Key("shop", "old")));
  CHECK_FALSE(filter.isolates(api::Key("shop", "new")));
  filter.remove_pod(api::Key("shop", "old"));  // its object goes later
  REQUIRE(filter.pod(api::Key("shop", "new")) != nullptr);
  CHECK(filter.pod(api::Key("shop", "new"))->address == IpAddress::parse("10.42.0.5"));
}

TEST_CASE("what another node reports takes no address from a pod whose node has it", "[networkpolicy]") {
  Filter filter(IpFamily::kV4);
  filter.put_policy({"shop", "in"}, policy("{podSelector: {}, policyTypes: [Ingress], ingress: [{from: "
                                           "[{podSelector: {matchLabels: {app: b}}}]}]}"));
  const auto on = [](const char* node, Pod pod) {
    pod.node = node;
    return pod;
  };
  filter.put_pod({"shop", "here"}, on("own", pod_at("10.42.0.5", "a", true)));
  filter.put_pod({"shop", "there"}, on("honest", pod_at("10.42.1.5", "b", false)));
  filter.put_node("honest", ip_ranges("10.42.1.0/24"));
  netlink::FilterChanges all(IpFamily::kV4, "test");
  filter.write_everything(all);
  for (const char* address : {"10.42.0.5", "10.42.1.5"}) {
    filter.put_pod({"other", "lie"}, on("liar", pod_at(address, "c", false)));
    CHECK(changes_of(filter) == 0);
    filter.remove_pod({"other", "lie"});
    CHECK(changes_of(filter) == 0);
  }
  CHECK(filter.isolates({"shop", "here"}));
}

TEST_CASE("policies are read with what is left out in them", "[networkpolicy]") {
  const Policy both = policy(
      "{podSelector: {}, policyTypes: [Ingress, Egress], ingress: [{}], egress: [{to: [{ipBlock: {cidr: "
      "'fd00::/8'}}, "
      "{ipBlock: {cidr: 10.0.0.0/8, except: [10.1.0.0/16]}}, {namespaceSelector: {}}], ports: [{protocol: "
      "UDP}, {port: "
      "53}, {port: 8000, endPort: 9000}, {port: web, protocol: SCTP}]}]}");
  REQUIRE((both.ingress && both.egress));
  CHECK((both.ingress->size() == 1 && both.ingress->at(0).anybody && both.ingress->at(0).ports.empty()));
  const Rule& out = both.egress->at(0);
  CHECK_FALSE(out.anybody);
  REQUIRE(out.peers.size() == 3);
  CHECK(out.peers[0].range.str() == "fd00::/8");
  CHECK((out.peers[1].range.str() == "10.0.0.0/8" && out.peers[1].except.at(0).str() == "10.1.0.0/16"));
  CHECK((out.peers[2].pods->ns.empty() && out.peers[2].pods->namespaces.everything()));
  CHECK(out.ports ==
        std::vector<Port>{{17, 0, 65535, ""}, {6, 53, 53, ""}, {6, 8000, 9000, ""}, {132, 0, 0, "web"}});
  CHECK_FALSE(policy("{podSelector: {}, policyTypes: [Ingress]}").egress);
}

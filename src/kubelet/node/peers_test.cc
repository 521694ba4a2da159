#include <catch2/catch.hpp>

#include "mk/api/nodes.h"
#include "node/node_object.h"

using namespace mk;
using namespace mk::kubelet;

namespace {

struct Member {
  std::string name, external;
  bool is_server = false, is_ready = true, has_flag = true;

  api::Object node() const {
    std::string text = "{metadata: {name: " + name + ", labels: {";
    if (is_server) text += "node-role.kubernetes.io/control-plane: 'true'";
    text += "}, annotations: {mk.io/vtep-mac: '02:00:00:00:00:02', mk.io/wireguard-public-key: a2V5";
    if (has_flag) text += ", mk.io/flannel-external-ip: 'true'";
    text += "}}, spec: {podCIDR: 10.42.4.0/24}, status: {conditions: [{type: Ready, status: '";
    text += is_ready ? "True" : "Unknown";
    text += "'}], addresses: [{type: InternalIP, address: 10.0.0.2}";
    if (!external.empty()) text += ", {type: ExternalIP, address: " + external + "}";
    return api::Object(api::parse_yaml(text + "]}}").value());
  }
};

std::string peers_that(bool PeerNode::*holds, const std::vector<Member>& members, const std::string& own) {
  std::vector<api::Object> nodes;
  nodes.reserve(members.size());
  for (const Member& member : members) nodes.push_back(member.node());
  std::string out;
  for (const PeerNode& peer : make_peers(nodes, own))
    if (peer.*holds) out += peer.name;
  return out;
}

}  // namespace

TEST_CASE("the relay is the first Ready server with the flag and an external address, and never an agent") {
  std::vector<Member> all{
      {"a", "203.0.113.1"}, {"b", "", true}, {"c", "203.0.113.3", true}, {"d", "203.0.113.4", true}};
  const auto relay = [&all](const char* own) { return peers_that(&PeerNode::is_relay, all, own); };
  CHECK(relay("a") == "c");
  CHECK(relay("d") == "c");
  CHECK(relay("c").empty());
  all[2].is_ready = false;
  CHECK(relay("c") == "d");
  all[3].has_flag = false;
  CHECK(relay("d") == "b");
  all[1].has_flag = all[2].has_flag = false;
  CHECK(relay("d").empty());
}

TEST_CASE("a peer's external address comes first if the peer has the flag and is behind another NAT") {
  const std::vector<Member> all{{"a", "203.0.113.1"},
                                {"b", "203.0.113.1"},
                                {"c", "203.0.113.3"},
                                {"d", "203.0.113.4", false, true, false}};
  CHECK(peers_that(&PeerNode::prefers_external, all, "a") == "c");
  CHECK(peers_that(&PeerNode::prefers_external, all, "d") == "abc");
}

TEST_CASE("a pod range outside the cluster's, or inside that of an older node, is invalid") {
  std::vector<api::Object> nodes;
  const auto add = [&nodes](const std::string& name, int day, const std::string& ranges) {
    nodes.emplace_back(api::parse_yaml("{metadata: {name: " + name + ", creationTimestamp: '2026-01-0" +
                                       std::to_string(day) + "T00:00:00Z'}, spec: {podCIDRs: [" + ranges +
                                       "]}}")
                           .value());
  };
  add("part", 3, "10.42.1.8/29");
  add("first", 1, "10.42.1.0/24, 'fd42::/64'");
  add("lan", 2, "10.99.0.0/25");
  add("wider", 2, "10.42.0.0/15");
  add("around", 4, "10.42.0.0/23");
  add("second", 5, "10.42.0.0/24, 'fd42::/64'");
  add("later", 6, "10.42.0.0/24");
  add("none", 7, "");
  const auto invalid = api::invalid_pod_ranges(nodes, ip_ranges("10.42.0.0/16"));
  std::string names;
  for (const auto& [name, problem] : invalid) names += name + " ";
  CHECK(names == "around lan part second wider ");
  CHECK(invalid.at("part") == "its pod range 10.42.1.8/29 overlaps with that of node first");
  CHECK(invalid.at("lan") == "its pod range 10.99.0.0/25 is outside 10.42.0.0/16");
}

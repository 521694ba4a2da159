#include <set>

#include "kit/test_world.h"
#include "nodelifecycle/eviction_rates.h"

using namespace mk;
using namespace mk::controller;
using namespace mk::api::resources;

namespace {

// One letter a node: r is Ready, n not Ready, u unreachable; s is a Ready server, x a Ready server that is
// excluded, y an excluded node that is unreachable. A space begins the next zone.
std::vector<double> rates(const std::string& letters, NodeEvictionOptions options = {}) {
  std::vector<NodeSummary> nodes;
  std::string zone;
  for (const char letter : letters) {
    if (letter == ' ') {
      zone += "z";
      continue;
    }
    NodeSummary& node = nodes.emplace_back();
    node.zone = zone;
    if (letter == 'n') node.readiness = NodeReadiness::kNotReady;
    if (letter == 'u' || letter == 'y') node.readiness = NodeReadiness::kUnreachable;
    node.control_plane = letter == 's' || letter == 'x';
    node.excluded = letter == 'x' || letter == 'y';
  }
  std::vector<double> out;
  for (const auto& [name, rate] : eviction_rates(nodes, options)) out.push_back(rate);
  return out;
}

// Nodes with one pod each. The node "server" is a control-plane node.
struct Site {
  testing::World world;
  std::set<std::string> reporting;

  explicit Site(std::set<std::string> names) : reporting(std::move(names)) {
    for (const auto& name : reporting) {
      const std::string labels = name == "server" ? "{node-role.kubernetes.io/control-plane: 'true'}" : "{}";
      world.server.put(kNodes, *api::parse_yaml("{metadata: {name: " + name + ", labels: " + labels +
                                                "}, status: {conditions: [{type: Ready, status: 'True'}]}}"));
      world.server.put(
          kPods, *api::parse_yaml(
                     "{metadata: {namespace: default, name: " + name + "}, spec: {nodeName: " + name +
                     ", tolerations: [{operator: Exists, effect: NoExecute, tolerationSeconds: 30}]}}"));
    }
    pass(5);
  }

  void pass(int seconds) {
    for (int i = 0; i < seconds; i += 5) {
      for (const auto& name : reporting) {
        auto node = world.server.find(kNodes, api::Key("", name)).json();
        const api::JsonObject ready{
            {"type", "Ready"}, {"status", "True"}, {"lastHeartbeatTime", rt::format_time(world.clock.now())}};
        api::set(node, "status.conditions", api::JsonArray{api::Json(ready)});
        world.server.put(kNodes, node);
      }
      world.settle(std::chrono::seconds(5));
    }
  }

  int evicting() {
    int count = 0;
    for (const auto& node : world.server.all(kNodes)) count += summarize_node(node).evicting;
    return count;
  }

  int pods() {
    int count = 0;
    for (const auto& pod : world.server.all(kPods)) count += !pod.deleting();
    return count;
  }
};

}  // namespace

TEST_CASE("the eviction rate follows the state of each zone as in Kubernetes") {
  using Rates = std::vector<double>;
  CHECK(rates("ru") == Rates{0.1});
  CHECK(rates("ruu") == Rates{0.1});
  CHECK(rates("rrruuu") == Rates{0.1});
  CHECK(rates("rruun") == Rates{0});
  CHECK(rates(std::string(9, 'r') + std::string(11, 'u')) == Rates{0});
  CHECK(rates("r" + std::string(49, 'u')) == Rates{0});
  CHECK(rates("r" + std::string(50, 'u')) == Rates{0.01});
  CHECK(rates("un") == Rates{0});
  CHECK(rates("u u") == Rates{0, 0});
  CHECK(rates("uuu r") == Rates{0.1, 0.1});
  CHECK(rates("ruuu ru") == Rates{0, 0.1});
  CHECK(rates("xu") == Rates{0});
  CHECK(rates("ryyy") == Rates{0.1});
  CHECK(rates("y") == Rates{0.1});

  ManagerOptions options;
  REQUIRE(read_arguments({"node-eviction-rate=2", "secondary-node-eviction-rate=0.5",
                          "large-cluster-size-threshold=3", "unhealthy-zone-threshold=0.7"},
                         options)
              .ok());
  CHECK(rates("rruuu ruuu", options.node_eviction) == Rates{2, 0.5});
  CHECK_FALSE(read_arguments({"node-eviction-rate=-1"}, options).ok());
}

TEST_CASE("a server's own node is no evidence that the server reaches the others") {
  using Rates = std::vector<double>;
  CHECK(rates("suu") == Rates{0});
  CHECK(rates("s u u") == Rates{0, 0, 0});
  CHECK(rates("su") == Rates{0.1});
  CHECK(rates("sun") == Rates{0.1});
  CHECK(rates("sruu") == Rates{0.1});
  CHECK(rates("ssuu") == Rates{0.1});
}

TEST_CASE("a server that is cut off evicts nothing") {
  const auto staying = GENERATE(std::set<std::string>{}, std::set<std::string>{"server"});
  auto names = GENERATE(std::set<std::string>{"a", "b"}, std::set<std::string>{"a", "b", "c"});
  names.insert(staying.begin(), staying.end());
  Site site(names);
  site.reporting.erase("a");
  site.pass(10);
  site.reporting = staying;
  site.pass(40);
  CHECK(site.evicting() == 1);  // only "a" has been silent for long enough
  site.pass(60);
  CHECK(site.evicting() == 0);
  site.reporting.insert("b");
  site.pass(40);
  CHECK(site.evicting() == 0);  // the others get time to return
  CHECK(site.pods() == static_cast<int>(names.size()));
  site.pass(60);
  CHECK(site.pods() == static_cast<int>(site.reporting.size()));
}

TEST_CASE("unreachable nodes are tainted ten seconds apart") {
  Site site({"server", "a", "b", "c"});
  site.reporting = {"server", "a"};
  site.pass(50);
  CHECK(site.evicting() == 1);
  site.pass(10);
  CHECK(site.evicting() == 2);
  site.reporting.insert("c");
  site.pass(40);
  CHECK(site.evicting() == 1);
  CHECK(site.pods() == 3);
}

TEST_CASE("a node is unreachable one grace period after its last renewal, whenever that was") {
  Site site({"a", "b"});
  site.reporting = {"b"};
  const int renewals = GENERATE(1, 3, 4, 6, 7);
  for (int i = 0; i < renewals; ++i) {
    site.pass(10);
    site.world.server.put(
        kLeases, *api::parse_yaml("{metadata: {namespace: kube-node-lease, name: a}, spec: {renewTime: '" +
                                  rt::format_micro_time(site.world.clock.now()) + "'}}"));
  }
  const auto readiness = [&site] {
    return summarize_node(site.world.server.find(kNodes, api::Key("", "a"))).readiness;
  };
  site.pass(45);
  CHECK(readiness() != NodeReadiness::kUnreachable);
  site.pass(10);
  CHECK(readiness() == NodeReadiness::kUnreachable);
}

TEST_CASE("a node with a long Lease may be silent for longer, but not for ever") {
  Site site({"server", "a"});
  site.world.server.put(
      kLeases, *api::parse_yaml(
                   "{metadata: {name: a, namespace: kube-node-lease}, spec: {leaseDurationSeconds: 9999}}"));
  site.reporting.erase("a");
  const auto ready = [&] {
    return testing::condition(site.world.server.find(kNodes, api::Key("", "a")), "Ready", "status");
  };
  site.pass(470);
  CHECK(ready() == "True");
  site.pass(80);
  CHECK(ready() == "Unknown");
}

TEST_CASE("a label of a silent node says when its pods are replaced") {
  Site site({"server", "a", "b", "c"});
  const auto label = [&site](const char* value) {
    auto node = site.world.server.find(kNodes, api::Key("", "a")).json();
    api::set(node, "metadata.labels", api::JsonObject{{"mk.io/replace-pods-after", value}});
    site.world.server.put(kNodes, node);
  };
  site.reporting.erase("a");
  for (const char* value : {"never", "1d", "2562047h", "15m"}) {
    label(value);
    site.pass(200);
    CHECK(site.evicting() == 1);
    CHECK(site.pods() == 4);
  }
  site.pass(200);
  CHECK(site.pods() == 3);
}

TEST_CASE("a leader with a quorum of several machines evicts although all other nodes are silent") {
  std::vector<NodeSummary> nodes(3);
  nodes[0].control_plane = nodes[1].control_plane = true;
  nodes[1].readiness = nodes[2].readiness = NodeReadiness::kUnreachable;
  CHECK(eviction_rates(nodes, {}, false).at("") == 0);
  CHECK(eviction_rates(nodes, {}, true).at("") == 0.1);
}

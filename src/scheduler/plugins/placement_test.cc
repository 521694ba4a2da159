#include <catch2/catch.hpp>

#include "cache/cache.h"
#include "plugins/plugins.h"
#include "preemption/preemption.h"

using namespace mk;
using namespace mk::scheduler;

namespace {

api::Object parse(const std::string& yaml) {
  auto json = api::parse_yaml(yaml);
  REQUIRE(json.ok());
  return api::Object(*json);
}

PodPtr pod(const std::string& name, const std::string& metadata, const std::string& spec) {
  return make_pod_info(
      parse("{metadata: {name: " + name + ", uid: " + name + ", " + metadata + "}, spec: {" + spec + "}}"));
}

std::string requests(const std::string& list) {
  return "containers: [{name: c, image: i, resources: {requests: {" + list + "}}}]";
}

// Two nodes, "one" and "two".
struct Cluster {
  rt::ManualClock clock;
  std::unique_ptr<rt::Random> random = rt::make_random(1);
  Plugins plugins = default_plugins();
  Cache cache{clock};
  Measures measures{clock, nullptr};

  Cluster() {
    node("one");
    node("two");
  }
  void node(const std::string& name, const std::string& labels = "", const std::string& status = "") {
    cache.set_node(parse("{metadata: {name: " + name + ", labels: {kubernetes.io/hostname: " + name + ", " +
                         labels + "}}, status: {allocatable: {cpu: '1', memory: 1000Mi, pods: 10}, " +
                         status + "}}"));
  }
  Decision decide(const PodPtr& of) { return ScheduleOne(plugins, cache, *random, measures).decide(of, {}); }
  Preemption preempt(const PodPtr& of) {
    return plan_preemption(plugins, cache, of, decide(of).diagnosis, {});
  }
  std::vector<std::int64_t> scores(std::unique_ptr<Plugin> plugin, const PodPtr& of) {
    Plugins only;
    only.push_back(std::move(plugin));
    return Cycle(only, cache, of).scores({cache.node("one"), cache.node("two")});
  }
};

std::string term(const std::string& labels, const std::string& more = "") {
  return "{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {" + labels + "}}, " + more +
         "}";
}

std::string required(const std::string& kind, const std::string& terms) {
  return "affinity: {" + kind + ": {requiredDuringSchedulingIgnoredDuringExecution: [" + terms + "]}}";
}

}  // namespace

TEST_CASE("one running pod must satisfy all required affinity terms") {
  Cluster cluster;
  cluster.cache.set_pod(pod("a", "labels: {a: x}", "nodeName: one"));
  cluster.cache.set_pod(pod("b", "labels: {b: x}", "nodeName: one"));
  const std::string both = required("podAffinity", term("a: x") + ", " + term("b: x"));
  CHECK(cluster.decide(pod("new", "", both)).node.empty());
  // Pods that match only some terms do not keep the first pod of a group from starting.
  CHECK_FALSE(cluster
                  .decide(pod("first", "labels: {a: x, b: x}",
                              both + ", nodeSelector: {kubernetes.io/hostname: two}"))
                  .node.empty());
  cluster.cache.set_pod(pod("c", "labels: {a: x, b: x}", "nodeName: two"));
  CHECK(cluster.decide(pod("new", "", both)).node == "two");
}

TEST_CASE("preemption finds victims in namespaces that a selector names") {
  Cluster cluster;
  cluster.cache.remove_node("two");
  cluster.cache.set_namespace("blue", {{"team", "blue"}});
  cluster.cache.set_pod(pod("rival", "namespace: blue, labels: {a: x}", "nodeName: one"));
  const auto apart =
      required("podAntiAffinity", term("a: x", "namespaceSelector: {matchLabels: {team: blue}}"));
  CHECK(cluster.preempt(pod("new", "namespace: red", "priority: 9, " + apart)).victims.size() == 1);
}

TEST_CASE("preemption says what is missing when all possible victims are not enough") {
  Cluster cluster;
  cluster.cache.set_pod(pod("low", "", "nodeName: one"));
  for (const std::string node : {"one", "two"})
    cluster.cache.set_pod(
        pod("high-" + node, "", "priority: 9, nodeName: " + node + ", " + requests("cpu: '1'")));
  CHECK(cluster.preempt(pod("new", "", "priority: 5, " + requests("cpu: '1'"))).message ==
        "0/2 nodes are available: 1 Insufficient cpu, 1 No preemption victims found for incoming pod.");
}

TEST_CASE("an empty selector of a spread constraint counts no pod") {
  Cluster cluster;
  cluster.cache.set_pod(pod("a", "", "nodeName: one"));
  cluster.cache.set_pod(pod("full", "namespace: other", "nodeName: two, " + requests("cpu: '1'")));
  const std::string spread =
      "topologySpreadConstraints: [{maxSkew: 1, topologyKey: kubernetes.io/hostname, labelSelector: {}}], ";
  CHECK(cluster.decide(pod("new", "", spread + requests("cpu: 100m"))).node == "one");
}

TEST_CASE("pods of an operator are spread by all Services that select them") {
  Cluster cluster;
  const auto owned = [](const std::string& uid, const std::string& labels) {
    return "labels: {" + labels + "}, ownerReferences: [{kind: Database, controller: true, uid: " + uid +
           "}]";
  };
  cluster.cache.set_pod(pod("a", owned("x", "app: db, role: replica"), "nodeName: one"));
  cluster.cache.set_pod(pod("b", owned("z", "app: db"), "nodeName: two"));
  const auto incoming = pod("new", owned("z", "app: db, role: replica"), "");
  CHECK(cluster.scores(plugins::make_pod_topology_spread(), incoming) == Scores{0, 0});
  cluster.cache.set_service(api::Key("", "all"), {{"app", "db"}});
  cluster.cache.set_service(api::Key("", "replicas"), {{"role", "replica"}});
  const auto scores = cluster.scores(plugins::make_pod_topology_spread(), incoming);
  CHECK(scores[0] < scores[1]);
}

TEST_CASE("the balance score rewards the change that a pod brings") {
  Cluster cluster;
  cluster.cache.set_pod(pod("a", "", "nodeName: one, " + requests("cpu: 750m")));
  // Node one goes from 62 to 75 points, and the empty node from 100 to 87.
  CHECK(cluster.scores(plugins::make_balanced_allocation(), pod("new", "", requests("memory: 250Mi"))) ==
        Scores{81, 68});
}

TEST_CASE("an image counts by its size and by the share of nodes that have it") {
  Cluster cluster;
  cluster.node("one", "", "images: [{names: ['r.example:5000/big:latest'], sizeBytes: 1048576000}]");
  const Scores half{48, 0};
  CHECK(cluster.scores(plugins::make_image_locality(),
                       pod("new", "", "containers: [{image: 'r.example:5000/big'}]")) == half);
  CHECK(cluster.scores(
            plugins::make_image_locality(),
            pod("new", "",
                "containers: [{image: i}], volumes: [{image: {reference: 'r.example:5000/big'}}]")) == half);
}

TEST_CASE("consecutive nodes are in different zones") {
  Cluster cluster;
  for (const std::string name : {"a1", "a2", "a3", "b1", "b2"})
    cluster.node(name, "topology.kubernetes.io/zone: " + name.substr(0, 1));
  std::string order;
  for (const auto* node : cluster.cache.nodes()) order += node->name + " ";
  CHECK(order == "one a1 b1 two a2 b2 a3 ");
}

TEST_CASE("a term keeps the label value that the API server merged into it") {
  Cluster cluster;
  cluster.cache.remove_node("two");
  const std::string merged =
      "{topologyKey: kubernetes.io/hostname, matchLabelKeys: [rev], labelSelector: "
      "{matchExpressions: [{key: rev, operator: In, values: [old]}]}}";
  cluster.cache.set_pod(
      pod("a", "labels: {rev: changed}", "nodeName: one, " + required("podAntiAffinity", merged)));
  CHECK(cluster.decide(pod("new", "labels: {rev: old}", "")).node.empty());
}

TEST_CASE("only the nodes that a pod names are examined") {
  Cluster cluster;
  const std::string on_two =
      "affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: "
      "[{matchFields: [{key: metadata.name, operator: In, values: [two]}]}]}}}, ";
  CHECK(cluster.decide(pod("new", "", on_two)).node == "two");
  CHECK(cluster.decide(pod("new", "", on_two + requests("cpu: '2'"))).diagnosis.message() ==
        "0/2 nodes are available: 1 Insufficient cpu, 1 node(s) didn't satisfy plugin(s) [NodeAffinity].");
}

TEST_CASE("requests whose sum overflows fit nowhere, and their removal frees only their share") {
  Cluster cluster;
  const std::string resource = GENERATE("cpu", "memory", "ephemeral-storage", "example.com/unit");
  const std::string container = "{resources: {requests: {" + resource + ": 8Ei}}}";
  const std::string huge = "containers: [" + container + ", " + container + "]";
  CHECK(cluster.decide(pod("new", "", huge)).diagnosis.message() ==
        "0/2 nodes are available: 2 Insufficient " + resource + ".");
  cluster.cache.set_pod(pod("small", "", "nodeName: one, " + requests("cpu: 600m, memory: 1Mi")));
  const Resources before = cluster.cache.node("one")->requested;
  for (const char* name : {"a", "b"}) cluster.cache.set_pod(pod(name, "", "nodeName: one, " + huge));
  CHECK_FALSE(cluster.decide(pod("new", "", "containers: [{}]")).node.empty());
  for (const char* name : {"a", "b"}) cluster.cache.remove_pod(name);
  CHECK(cluster.cache.node("one")->requested == before);
}

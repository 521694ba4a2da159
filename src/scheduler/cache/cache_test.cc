#include "cache/cache.h"

#include <fmt/format.h>

#include <catch2/catch.hpp>

#include "decision/schedule_one.h"

using namespace mk;
using namespace mk::scheduler;

namespace {

api::Object parse(const std::string& yaml) {
  return api::Object(api::parse_yaml(yaml).value());
}

struct Cluster {
  explicit Cluster(std::uint64_t seed) : random(rt::make_random(seed)) {}

  rt::ManualClock clock;
  std::unique_ptr<rt::Random> random;
  Plugins plugins = default_plugins();
  TraitsPool pool;
  Cache cache{clock};

  void node(const std::string& name, const std::string& labels, const std::string& spec = "") {
    cache.set_node(parse("{metadata: {name: " + name + ", labels: {host: " + name + ", " + labels +
                         "}}, spec: {" + spec + "}, status: {allocatable: {pods: 1000}}}"));
  }
  PodPtr pod(const std::string& uid, const std::string& metadata, const std::string& spec) {
    return make_pod_info(parse("{metadata: {uid: " + uid + ", " + metadata + "}, spec: {" + spec + "}}"),
                         &pool);
  }
  std::string pick(std::initializer_list<const char*> choices) {
    return choices.begin()[random->below(choices.size())];
  }
  std::string any_node() { return fmt::format("node{}", random->below(6)); }
  std::string any_term() {
    std::string term = "topologyKey: " + pick({"host", "zone"});
    return term + pick({"", ", labelSelector: {}", ", labelSelector: {matchLabels: {app: a}}",
                        ", labelSelector: {matchLabels: {app: b, tier: t}}",
                        ", labelSelector: {matchExpressions: [{key: app, operator: In, values: [a, b, a]}]}",
                        ", labelSelector: {matchExpressions: [{key: app, operator: NotIn, values: [a]}]}"});
  }
  PodPtr any_pod(const std::string& uid, const std::string& node_name) {
    std::string metadata = pick({"namespace: red, ", "namespace: blue, "});
    metadata += pick({"", "labels: {app: a}, ", "labels: {app: b}, ", "labels: {app: b, tier: t}, "});
    metadata += pick({"", "ownerReferences: [{kind: ReplicaSet, controller: true, uid: rs}], "});
    metadata += pick({"", "", "", "deletionTimestamp: now"});
    std::string spec = "nodeName: '" + node_name + "', " + pick({"", "", "nodeSelector: {disk: ssd}, "});
    spec += pick({"", "tolerations: [{operator: Exists}], "});
    spec += "topologySpreadConstraints: [{" + any_term();
    spec += pick({"", ", minDomains: 3", ", nodeTaintsPolicy: Honor"}) + "}], affinity: {";
    spec += pick({"podAffinity", "podAntiAffinity"});
    spec += ": {requiredDuringSchedulingIgnoredDuringExecution: [{" + any_term();
    spec += pick({"", ", namespaces: [red, blue]", ", namespaceSelector: {matchLabels: {team: a}}"}) + "}]}}";
    return pod(uid, metadata, spec);
  }
  void change() {
    const std::string uid = fmt::format("p{}", random->below(12)), name = any_node();
    const auto kind = random->below(12);
    if (kind < 3) {
      const auto labels = pick({"", "zone: a", "zone: b", "zone: a, disk: ssd", "zone: c, disk: ssd"});
      node(name, labels, pick({"", "", "taints: [{key: k, effect: NoSchedule}]"}));
    }
    if (kind == 3) cache.remove_node(name);
    if (kind == 4) cache.set_namespace("red", {{"team", api::text(pick({"a", "b"}))}});
    if (kind == 5) cache.remove_pod(uid);
    if (kind == 6) cache.forget(uid);
    if (kind == 7) cache.assume(any_pod(uid, name));
    if (kind > 7) cache.set_pod(any_pod(uid, name));
  }

  void check_count(const CountQuery& query) const {
    const auto covered = [&](const NodeInfo* each) {
      return each->has_label(query.topology_key) && query.nodes.accepts(*each);
    };
    std::map<std::string, int> expected;
    for (const auto* each : cache.nodes()) {
      if (!covered(each)) continue;
      int& count = expected[each->label(query.topology_key)];
      for (const auto& other : each->pods)
        if ((query.counts_terminating || !other->terminating) &&
            cache.selects(query.selectors[0], *other->traits))
          ++count;
    }
    const auto counts = cache.count(query);
    for (const auto* each : cache.nodes())
      REQUIRE(counts->at(*each) == (covered(each) ? expected.at(each->label(query.topology_key)) : 0));
    std::multiset<int> sorted;
    for (const auto& [value, count] : expected) sorted.insert(count);
    std::size_t rank = 0;
    for (const int count : sorted) REQUIRE(counts->smallest(rank++) == count);
    REQUIRE(counts->topology().domains() == rank);
  }

  void check_terms(const PodTraits& incoming, const NodeInfo& at) const {
    int expected = 0, counted = 0;
    for (const auto* each : cache.nodes())
      for (const auto& other : each->pods)
        for (const auto& term : other->traits->required_anti)
          if (at.has_label(term.topology_key) &&
              at.label(term.topology_key) == each->label(term.topology_key) && cache.selects(term, incoming))
            ++expected;
    for (const auto& term : cache.terms_selecting(incoming))
      if (term.forbids) counted += term.pods->at(at);
    REQUIRE(counted == expected);
  }
};

// The work for the replicas of one more Deployment. Each has a Service and anti-affinity, and all share a
// label.
std::size_t work_beside(int deployments) {
  Cluster cluster(1);
  Measures measures(cluster.clock, nullptr);
  for (int i = 0; i < deployments; ++i) cluster.node(fmt::format("node{}", i), "");
  std::size_t before = 0;
  for (int i = 0; i <= deployments; ++i) {
    before = cluster.cache.work();
    const std::string app = fmt::format("app{}", i), labels = "{all: same, app: " + app + "}";
    cluster.cache.set_service(api::Key("", app), {{"all", "same"}, {"app", api::text(app)}});
    const auto first = cluster.pod(
        app,
        "labels: " + labels + ", ownerReferences: [{kind: ReplicaSet, controller: true, uid: " + app + "}]",
        "affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: "
        "[{topologyKey: host, labelSelector: {matchLabels: " +
            labels + "}}]}}");
    for (const char* replica : {"a", "b", "c"}) {
      auto pod = std::make_shared<PodInfo>(*first);
      pod->uid += replica;
      pod->node = ScheduleOne(cluster.plugins, cluster.cache, *cluster.random, measures).decide(pod, {}).node;
      REQUIRE_FALSE(pod->node.empty());
      cluster.cache.assume(pod);
    }
  }
  return cluster.cache.work() - before;
}

}  // namespace

TEST_CASE("incremental counts equal a recount after random changes") {
  Cluster cluster(GENERATE(1U, 2U, 3U));
  std::vector<PodPtr> probes(8);
  for (auto& probe : probes) probe = cluster.any_pod("probe", "");
  for (int step = 0; step < 150; ++step) {
    cluster.change();
    for (int i = 0; step % 50 == 25 && i < 200; ++i)  // causes evictions
      cluster.cache.topology(fmt::format("{}-{}", step, i), {});
    cluster.check_count({{PodSelector{{}, {"red"}, std::nullopt, "rs"}}, false, "zone", {}});
    for (const auto& probe : probes) {
      const auto& traits = probe->traits;
      cluster.check_count(
          {{traits->spread[0].pods}, false, traits->spread[0].topology_key, {{"zone"}, traits, traits}});
      for (const auto& term : traits->required_anti)
        cluster.check_count({{term}, true, term.topology_key, {}});
      for (const auto* node : cluster.cache.nodes()) cluster.check_terms(*traits, *node);
    }
  }
}

TEST_CASE("a what-if of preemption filters like the real change") {
  Cluster cluster(GENERATE(1U, 2U));
  for (int step = 0; step < 300; ++step) {
    cluster.change();
    const auto* node = cluster.cache.node(cluster.any_node());
    if (node == nullptr || node->pods.empty()) continue;
    const PodPtr incoming = cluster.any_pod("new", ""), other = node->pods.front();
    const auto verdict = [&](int sign) {
      Cycle cycle(cluster.plugins, cluster.cache, incoming);
      if (sign > 0) cycle.add_pod(*other, *node);
      if (sign < 0) cycle.remove_pod(*other, *node);
      return cycle.filter(*node).status.reasons();
    };
    const auto with = verdict(0), as_if_without = verdict(-1);
    cluster.cache.remove_pod(other->uid);
    REQUIRE(verdict(0) == as_if_without);
    REQUIRE(verdict(1) == with);
    cluster.cache.set_pod(other);
  }
}

TEST_CASE("the work for a pod does not grow with pods, Services and nodes") {
  CHECK(work_beside(100) == work_beside(10));
}

TEST_CASE("only pods with equal traits share them") {
  Cluster cluster(1);
  std::set<std::shared_ptr<const PodTraits>> seen;
  for (const char* spec : {"", "nodeSelector: {a: b}", "tolerations: [{key: k}]", "overhead: {cpu: 1}",
                           "overhead: {a/b: 1}", "containers: [{image: a}]", "containers: [{image: b}]",
                           "containers: [{image: b, ports: [{hostPort: 1}]}]"}) {
    CHECK(seen.insert(cluster.pod("a", "", spec)->traits).second);
    CHECK(seen.contains(cluster.pod("b", "", std::string("nodeName: x, ") + spec)->traits));
  }
}

TEST_CASE("the fingerprint ignores the binding and the readiness of a pod") {
  const auto of = [](const std::string& metadata, const std::string& spec, const std::string& status) {
    return fingerprint_of(
        parse("{metadata: {" + metadata + "}, spec: {" + spec + "}, status: {" + status + "}}"));
  };
  const auto waiting = of("", "priority: 1", "");
  CHECK(of("", "nodeName: a, priority: 1", "") == waiting);
  CHECK(of("resourceVersion: '2'", "priority: 1, nodeName: a", "conditions: [{type: Ready}]") == waiting);
  const std::set different{
      waiting,
      of("", "priority: 2", ""),
      of("labels: {a: b}", "priority: 1", ""),
      of("deletionTimestamp: now", "priority: 1", ""),
      of("", "priority: 1", "conditions: [{type: PodResizePending, reason: Infeasible}]"),
      of("", "priority: 1", "allocatedResources: {cpu: 1}"),
      of("", "priority: 1", "containerStatuses: [{resources: {limits: {}, requests: {cpu: 1}}}]"),
      of("", "priority: 1", "containerStatuses: [{resources: {limits: {}, requests: {cpu: 2}}}]")};
  CHECK(different.size() == 8);
}

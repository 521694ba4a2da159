#include <catch2/catch.hpp>

#include "mk/api/conditions.h"
#include "test_world.h"

using namespace mk;
using namespace std::chrono_literals;
using namespace mk::api::resources;

namespace {

const api::Gvr kStorageClasses{"storage.k8s.io", "v1", "storageclasses"};
const api::Gvr kVolumeClaims{"", "v1", "persistentvolumeclaims"};
const std::string kWithClaim = "volumes: [{name: v, persistentVolumeClaim: {claimName: data}}]";

// Every node has one CPU. All waits are far shorter than the five minutes after which any pod is retried.
struct World : scheduler::testing::TestWorld {
  World() {
    node("one");
    start(3s);
  }
  void settle() { TestWorld::settle(15s); }
  void node(const std::string& name, const std::string& status = "") {
    put(kNodes, "{apiVersion: v1, kind: Node, metadata: {name: " + name + ", labels: {host: " + name +
                    "}}, status: {allocatable: {cpu: '1', memory: 1Gi, pods: 10}, " + status + "}}");
  }
  void pod(const std::string& name, const std::string& cpu, const std::string& spec = "",
           const std::string& status = "") {
    put(kPods, "{apiVersion: v1, kind: Pod, metadata: {namespace: default, labels: {app: a}, name: " + name +
                   ", uid: " + name +
                   "}, spec: {containers: [{name: c, image: i, resources: {requests: {cpu: " + cpu +
                   "}}}], " + spec + "}, status: {" + status + "}}");
    settle();
  }
  // A pod with this claim is assumed on its node until the test provisions the volume.
  void slow_claim() {
    put(kStorageClasses,
        "{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: slow}, "
        "provisioner: example.com/slow, volumeBindingMode: WaitForFirstConsumer}");
    put(kVolumeClaims,
        "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {namespace: default, name: data, "
        "uid: data}, spec: {storageClassName: slow}}");
    settle();
  }
  api::Object find(const std::string& name) { return server.find(kPods, api::Key("default", name)); }
  void change(const std::string& name, const char* path, const std::string& yaml) {
    auto json = find(name).json();
    api::set(json, path, *api::parse_yaml(yaml));
    server.put(kPods, json);
    settle();
  }
  std::string node_of(const std::string& name) {
    return std::string(api::str(find(name).json(), "spec.nodeName"));
  }
  std::string condition(const std::string& name, const char* field) {
    const auto object = find(name);
    const auto* found = api::find_condition(object.json(), "PodScheduled");
    return found == nullptr ? "" : std::string(api::str(*found, field));
  }
  // Fails requests with this verb or subresource for one pod.
  void fail(const std::string& what, const std::string& name, Reason reason = Reason::kInternalError) {
    server.intercept = [=](const client::FakeClient::Action& action) -> Result<void> {
      if ((action.verb == what || action.subresource == what) && action.key.name == name)
        return Error(reason, "broken");
      return ok();
    };
  }
};

}  // namespace

TEST_CASE("a failed binding is reported in the pod's status and retried") {
  World world;
  const auto reason = GENERATE(Reason::kInternalError, Reason::kNotFound);
  world.fail("binding", "a", reason);
  world.pod("a", "100m");
  if (reason == Reason::kInternalError) CHECK(world.condition("a", "reason") == "SchedulerError");
  world.server.intercept = nullptr;
  world.settle();
  CHECK(world.node_of("a") == "one");
}

TEST_CASE("a pod that was assumed gives its node to waiting pods when it cannot be bound") {
  World world;
  world.slow_claim();
  world.pod("slow", "800m", kWithClaim);
  world.pod("next", "800m");
  REQUIRE(world.node_of("next").empty());
  SECTION("its claim is deleted") {
    world.server.erase(kVolumeClaims, api::Key("default", "data"));
    world.settle();
  }
  SECTION("a finalizer delays its deletion") {
    world.change("slow", "metadata.deletionTimestamp", "'2026-01-01T00:00:00Z'");
  }
  CHECK(world.node_of("next") == "one");
}

TEST_CASE("a pod that changes while it waits for its volume is retried as it is now") {
  World world;
  world.slow_claim();
  world.pod("slow", "800m", kWithClaim);
  world.change("slow", "spec.volumes", "[]");
  world.server.erase(kVolumeClaims, api::Key("default", "data"));
  world.settle();
  CHECK(world.node_of("slow") == "one");
}

TEST_CASE("a pod stops waiting for its volume when its node is deleted") {
  World world;
  world.slow_claim();
  world.pod("slow", "800m", kWithClaim);
  world.server.erase(kNodes, api::Key("", "one"));
  world.settle();
  CHECK(world.condition("slow", "message") == "no nodes available to schedule pods");
}

TEST_CASE("a victim that still waits for its volume returns to the queue instead of being deleted") {
  World world;
  world.slow_claim();
  world.pod("slow", "800m", kWithClaim);
  world.pod("important", "800m", "priority: 9");
  CHECK(world.node_of("important") == "one");
  REQUIRE(world.find("slow"));
  CHECK(world.condition("slow", "reason") == "Unschedulable");
}

TEST_CASE("a nominated pod counts once while it waits for its volume") {
  World world;
  world.slow_claim();
  world.pod("slow", "400m", kWithClaim, "nominatedNodeName: one");
  world.pod("next", "400m");
  CHECK(world.node_of("next") == "one");
}

TEST_CASE("a pod goes to its nominated node although another scores higher") {
  World world;
  world.node("two");
  world.pod("resident", "700m", "nodeName: one");
  world.pod("a", "100m", "", "nominatedNodeName: one");
  CHECK(world.node_of("a") == "one");
}

TEST_CASE("a nomination that is withdrawn wakes the pods that it kept out") {
  World world;
  world.pod("nominee", "800m", "priority: 9, schedulingGates: [{name: g}]", "nominatedNodeName: one");
  world.pod("next", "800m");
  REQUIRE(world.node_of("next").empty());
  world.change("nominee", "status", "{}");
  CHECK(world.node_of("next") == "one");
}

TEST_CASE("a preemption that fails stops at that victim and is retried") {
  World world;
  world.pod("first", "400m", "nodeName: one, priority: 2");
  world.pod("second", "400m", "nodeName: one, priority: 1");
  world.fail(GENERATE("patch", "delete"), "first");
  world.pod("important", "900m", "priority: 9");
  CHECK_FALSE(world.find("second").deleting());
  world.server.intercept = nullptr;
  world.settle();
  CHECK(world.find("first").deleting());
  CHECK(world.find("second").deleting());
}

TEST_CASE("a nomination holds although it cannot be written to the pod's status") {
  World world;
  world.pod("victim", "600m", "nodeName: one");
  world.fail("patch", "important");
  world.pod("important", "900m", "priority: 9");
  world.change("important", "metadata.annotations", "{a: b}");
  world.pod("small", "300m");
  CHECK(world.node_of("small").empty());
}

TEST_CASE("deleting the node of an empty domain wakes a pod that must spread") {
  World world;
  world.node("full");
  world.pod("resident", "100m", "nodeName: one");
  world.pod("blocker", "1", "nodeName: full");
  world.change("blocker", "metadata.labels", "{}");
  world.pod(
      "a", "100m",
      "topologySpreadConstraints: [{maxSkew: 1, topologyKey: host, labelSelector: {matchLabels: {app: a}}}]");
  REQUIRE(world.node_of("a").empty());
  world.server.erase(kNodes, api::Key("", "full"));
  world.settle();
  CHECK(world.node_of("a") == "one");
}

TEST_CASE("a resized pod reserves what its node has granted") {
  World world;
  const auto granted = [](const std::string& cpu) {
    return "containerStatuses: [{name: c, resources: {requests: {cpu: " + cpu + "}}}]";
  };
  world.pod("resized", "100m", "nodeName: one", granted("800m"));
  world.pod("next", "800m");
  REQUIRE(world.node_of("next").empty());
  SECTION("the node shrinks it") {
    world.pod("resized", "100m", "nodeName: one", granted("100m"));
  }
  SECTION("the node refuses to enlarge it") {
    world.pod("resized", "64", "nodeName: one",
              granted("100m") + ", conditions: [{type: PodResizePending, reason: Infeasible}]");
  }
  CHECK(world.node_of("next") == "one");
}

TEST_CASE("a pod waits for a node that declares the features which it needs") {
  World world;
  world.pod("a", "100m",
            "initContainers: [{name: i, image: i, restartPolicyRules: [{action: RestartAllContainers}]}]");
  CHECK(world.node_of("a").empty());
  world.node("one", "declaredFeatures: [RestartAllContainersOnContainerExits]");
  world.settle();
  CHECK(world.node_of("a") == "one");
}

TEST_CASE("a pod that is replaced by a finished one of its name frees its node") {
  World world;
  world.pod("old", "800m", "nodeName: one");
  auto json = world.find("old").json();
  api::set(json, "metadata.uid", "another");
  api::set(json, "status.phase", "Succeeded");
  world.server.put(kPods, json);
  world.pod("next", "800m");
  CHECK(world.node_of("next") == "one");
}

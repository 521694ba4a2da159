#include <catch2/catch.hpp>

#include "mk/api/resource.h"
#include "mk/api/volume_matching.h"
#include "test_world.h"

using namespace mk;
using namespace std::chrono_literals;
using namespace mk::api::resources;
using namespace mk::api::volume;

namespace {

api::Gvr storage(const char* resource) {
  return {"storage.k8s.io", "v1", resource};
}

// The scheduler with two nodes, and nobody who binds claims but the test.
struct World : scheduler::testing::TestWorld {
  World() {
    for (const char* name : {"one", "two"})
      put(kNodes, std::string("{apiVersion: v1, kind: Node, metadata: {name: ") + name +
                      ", labels: {kubernetes.io/hostname: " + name +
                      "}}, status: {allocatable: {cpu: '4', memory: 1Gi, pods: 10}}}");
    for (const auto& [name, provisioner] :
         {std::pair("late", "kubernetes.io/no-provisioner"), {"made", "example.com/maker"}})
      put(kClasses, std::string("{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: ") +
                        name + "}, provisioner: " + provisioner +
                        ", volumeBindingMode: WaitForFirstConsumer}");
    start(15s);
  }
  void settle(rt::Duration by = 15s) { TestWorld::settle(by); }
  void claim(const std::string& name, const std::string& storage_class,
             const std::string& mode = "ReadWriteOnce") {
    put(kClaims, "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {namespace: default, name: " +
                     name + ", uid: claim-" + name + "}, spec: {storageClassName: " + storage_class +
                     ", accessModes: [" + mode + "], resources: {requests: {storage: 1Gi}}}}");
  }
  void volume(const std::string& name, const std::string& node, const std::string& size = "1Gi") {
    put(kVolumes,
        "{apiVersion: v1, kind: PersistentVolume, metadata: {name: " + name +
            "}, spec: {storageClassName: late, accessModes: [ReadWriteOnce], capacity: {storage: " + size +
            "}, local: {path: /x}, nodeAffinity: {required: {nodeSelectorTerms: "
            "[{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [" +
            node + "]}]}]}}}, status: {phase: Available}}");
  }
  void pod(const std::string& name, const std::string& claims, const std::string& more = "") {
    std::string volumes;
    for (const char c : claims)
      volumes += std::string("{name: ") + c + ", persistentVolumeClaim: {claimName: " + c + "}}, ";
    put(kPods, "{apiVersion: v1, kind: Pod, metadata: {namespace: default, name: " + name + ", uid: " + name +
                   "}, spec: {schedulerName: default-scheduler, volumes: [" + volumes +
                   "], containers: [{name: c, image: i}]" + more + "}, status: {phase: Pending}}");
    settle();
  }
  // What the binder does once a volume is reserved or made.
  void complete(const std::string& name, const std::string& volume) {
    auto json = server.find(kClaims, api::Key("default", name)).json();
    api::set(json, "spec.volumeName", api::text(volume));
    auto annotations = api::object(json, "metadata.annotations");
    annotations[kBindCompleted] = "yes";
    api::set(json, "metadata.annotations", annotations);
    api::set(json, "status.phase", "Bound");
    server.put(kClaims, json);
    settle();
  }
  std::string node_of(const std::string& name) {
    return std::string(api::str(server.find(kPods, api::Key("default", name)).json(), "spec.nodeName"));
  }
  std::string owner_of(const std::string& volume) {
    return std::string(api::str(server.find(kVolumes, api::Key("", volume)).json(), "spec.claimRef.name"));
  }
  std::string selected(const std::string& claim) {
    return std::string(server.find(kClaims, api::Key("default", claim)).annotation(kSelectedNode));
  }
  std::string waiting_for(const std::string& name) {
    const auto pod = server.find(kPods, api::Key("default", name));
    for (const auto& condition : api::list(pod.json(), "status.conditions"))
      if (api::str(condition, "type") == "PodScheduled") return std::string(api::str(condition, "message"));
    return {};
  }
};

}  // namespace

TEST_CASE("a pod goes where the free volume for its claim is, once the claim has it") {
  World world;
  world.volume("v", "two");
  world.claim("a", "late");
  world.pod("p", "a");
  CHECK(world.owner_of("v") == "a");
  CHECK(world.node_of("p").empty());
  world.complete("a", "v");
  CHECK(world.node_of("p") == "two");
}

TEST_CASE("a volume that is kept for a claim is taken before a provisioner is asked") {
  World world;
  world.claim("a", "made");
  world.volume("kept", "two");
  auto kept = world.server.find(kVolumes, api::Key("", "kept")).json();
  api::set(kept, "spec.claimRef", api::JsonObject{{"namespace", "default"}, {"name", "a"}});
  world.server.put(kVolumes, kept);
  world.pod("p", "a");
  CHECK(world.server.find(kClaims, api::Key("default", "a")).annotation(kSelectedNode).empty());
  CHECK(api::str(world.server.find(kVolumes, api::Key("", "kept")).json(), "spec.claimRef.uid") == "claim-a");
}

TEST_CASE("a volume is promised to one claim only, and each claim of a pod gets its own on the same node") {
  World world;
  world.volume("v1", "one");
  world.volume("v2", "one", "2Gi");
  world.volume("w", "two");
  world.claim("a", "late");
  world.claim("b", "late");
  world.claim("c", "late");
  world.pod("both", "ab");
  CHECK((world.owner_of("v1") + world.owner_of("v2") == "ab" ||
         world.owner_of("v1") + world.owner_of("v2") == "ba"));
  CHECK(world.owner_of("w").empty());
  world.pod("other", "c");
  CHECK(world.owner_of("w") == "c");
  world.complete("c", "w");
  CHECK(world.node_of("other") == "two");
}

TEST_CASE("a claim without a volume and without a provisioner says so and waits for a volume") {
  World world;
  world.claim("a", "late");
  world.pod("p", "a");
  CHECK(world.waiting_for("p").find("2 node(s) didn't find available persistent volumes to bind") !=
        std::string::npos);
  world.volume("v", "one");
  world.settle(30s);
  CHECK(world.owner_of("v") == "a");
}

TEST_CASE("a provisioner is told the node, and a pod that shares the claim follows") {
  World world;
  world.claim("a", "made");
  world.pod("p", "a", ", nodeSelector: {kubernetes.io/hostname: two}");
  CHECK(world.selected("a") == "two");
  CHECK(world.node_of("p").empty());
  world.pod("q", "a");
  world.complete("a", "made-volume");
  world.put(kVolumes, "{apiVersion: v1, kind: PersistentVolume, metadata: {name: made-volume}, spec: {}}");
  world.settle(30s);
  CHECK(world.node_of("p") == "two");
  CHECK(world.node_of("q") == "two");
}

TEST_CASE("a new volume is made where its driver has room for it") {
  World world;
  world.put(storage("csidrivers"),
            "{apiVersion: storage.k8s.io/v1, kind: CSIDriver, metadata: {name: example.com/maker}, spec: "
            "{storageCapacity: true}}");
  const auto room = [&world](const char* node, const char* size) {
    world.put(storage("csistoragecapacities"),
              std::string("{apiVersion: storage.k8s.io/v1, kind: CSIStorageCapacity, metadata: {namespace: "
                          "default, name: of-") +
                  node + "}, storageClassName: made, capacity: " + size +
                  ", nodeTopology: {matchLabels: {kubernetes.io/hostname: " + node + "}}}");
  };
  room("one", "512Mi");
  world.claim("a", "made");
  world.pod("p", "a");
  CHECK(world.selected("a").empty());
  CHECK(world.waiting_for("p").find("2 node(s) did not have enough free storage") != std::string::npos);
  room("two", "1Gi");
  world.settle(30s);
  CHECK(world.selected("a") == "two");
}

TEST_CASE("a node gets no more volumes of a driver than it can have") {
  World world;
  for (const char* name : {"a", "b", "c"}) {
    world.claim(name, "late");
    world.put(kVolumes, std::string("{apiVersion: v1, kind: PersistentVolume, metadata: {name: v") + name +
                            "}, spec: {csi: {driver: d, volumeHandle: h" + name + "}}}");
    world.complete(name, std::string("v") + name);
  }
  const auto limit = [&world](int most) {
    for (const char* node : {"one", "two"})
      world.put(storage("csinodes"),
                std::string("{apiVersion: storage.k8s.io/v1, kind: CSINode, metadata: {name: ") + node +
                    "}, spec: {drivers: [{name: d, nodeID: n, allocatable: {count: " + std::to_string(most) +
                    "}}]}}");
  };
  limit(1);
  world.pod("p", "a");
  world.pod("q", "b");
  REQUIRE_FALSE(world.node_of("p").empty());
  REQUIRE_FALSE(world.node_of("q").empty());
  CHECK(world.node_of("p") != world.node_of("q"));
  world.pod("same", "a");  // takes no volume more
  CHECK(world.node_of("same") == world.node_of("p"));
  world.pod("r", "c");
  CHECK(world.node_of("r").empty());
  CHECK(world.waiting_for("r").find("2 node(s) exceed max volume count") != std::string::npos);
  limit(2);
  world.settle(30s);
  CHECK_FALSE(world.node_of("r").empty());
}

TEST_CASE("a provisioner that gives the node back has another one chosen") {
  World world;
  world.claim("a", "made");
  world.pod("p", "a", ", nodeSelector: {kubernetes.io/hostname: two}");
  REQUIRE(world.selected("a") == "two");
  const auto writes = world.server.count("update", kClaims);
  auto json = world.server.find(kClaims, api::Key("default", "a")).json();
  api::erase(json, "metadata.annotations");
  world.server.put(kClaims, json);
  world.settle(30s);
  CHECK(world.server.count("update", kClaims) > writes);
  CHECK(world.selected("a") == "two");
}

TEST_CASE("claims that bind at once, are missing, or are being deleted hold their pods back") {
  World world;
  world.pod("p", "x");
  CHECK(world.waiting_for("p").find("persistentvolumeclaim \"x\" not found") != std::string::npos);
  world.put(kClasses,
            "{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: now}, provisioner: "
            "p, volumeBindingMode: Immediate}");
  world.claim("x", "now");
  world.settle(30s);
  CHECK(world.waiting_for("p").find("pod has unbound immediate PersistentVolumeClaims") != std::string::npos);
  world.volume("v", "one");
  world.complete("x", "v");
  world.settle(30s);
  CHECK(world.node_of("p") == "one");
}

TEST_CASE("a bound volume of another node keeps the pod from this one") {
  World world;
  world.volume("v", "one");
  world.claim("a", "late");
  world.complete("a", "v");
  world.pod("p", "a", ", nodeSelector: {kubernetes.io/hostname: two}");
  CHECK(world.node_of("p").empty());
  CHECK(world.waiting_for("p").find("node(s) didn't match PersistentVolume's node affinity") !=
        std::string::npos);
}

TEST_CASE("a claim for one pod has one pod at a time") {
  World world;
  world.volume("v", "one");
  world.claim("a", "late", "ReadWriteOncePod");
  world.complete("a", "v");
  world.pod("p", "a");
  REQUIRE(world.node_of("p") == "one");
  world.pod("q", "a");
  CHECK(world.node_of("q").empty());
  CHECK(world.waiting_for("q").find("ReadWriteOncePod access mode") != std::string::npos);
  world.server.erase(kPods, api::Key("default", "p"));
  world.settle(30s);
  CHECK(world.node_of("q") == "one");
}

TEST_CASE("a pod is not bound to a node that its new volume cannot reach") {
  World world;
  world.claim("a", "made");
  world.pod("p", "a");
  const std::string other = world.selected("a") == "one" ? "two" : "one";
  world.volume("v", other);
  world.complete("a", "v");
  CHECK(world.node_of("p") == other);
}

TEST_CASE("a pod stops waiting for a volume that is deleted") {
  World world;
  world.volume("v", "two");
  world.claim("a", "late");
  world.pod("p", "a");
  world.server.erase(kVolumes, api::Key("", "v"));
  world.volume("w", "one");
  world.settle();
  CHECK(world.owner_of("w") == "a");
}

TEST_CASE("the zone labels of a volume restrict the nodes that have a zone") {
  World world;
  const auto put_in_zone = [&world](const std::string& node, const std::string& zone) {
    world.put(kNodes, "{apiVersion: v1, kind: Node, metadata: {name: " + node +
                          ", labels: {topology.kubernetes.io/zone: " + zone +
                          "}}, status: {allocatable: {pods: 10}}}");
  };
  put_in_zone("one", "a");
  put_in_zone("two", "b");
  world.put(kVolumes,
            "{apiVersion: v1, kind: PersistentVolume, metadata: {name: v, labels: "
            "{failure-domain.beta.kubernetes.io/zone: aa__c}}}");
  world.claim("a", "late");
  world.complete("a", "v");
  world.pod("p", "a");
  CHECK(world.waiting_for("p").find("2 node(s) had no available volume zone") != std::string::npos);
  put_in_zone("two", "c");
  world.settle();
  CHECK(world.node_of("p") == "two");
}

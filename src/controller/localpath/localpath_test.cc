#include "kit/test_world.h"
#include "mk/api/volume_matching.h"
#include "mk/volumes/local_path.h"
#include "mk/volumes/mirrored.h"

using namespace mk;
using namespace mk::controller;
using namespace mk::controller::testing;
using namespace mk::api::resources;
using namespace mk::api::volume;
using namespace std::chrono_literals;

namespace {

constexpr char kClaim[] =
    "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, namespace: default, uid: u1}, "
    "spec: "
    "{storageClassName: local-path, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}, "
    "status: {phase: Pending}}";
constexpr char kNode[] =
    "{apiVersion: v1, kind: Node, metadata: {name: n1, labels: {kubernetes.io/hostname: host1}, annotations: "
    "{mk.io/local-path-folder: /data/storage}}, "
    "status: {conditions: [{type: Ready, status: 'True'}], nodeInfo: {kubeletVersion: v1.37.3+mk.2}}}";

api::Object object(const std::string& text) {
  return api::Object(api::parse_yaml(text).value());
}
api::Object volume(World& world) {
  return world.server.find(kVolumes, api::Key("", "pvc-u1"));
}
api::Object claim(World& world) {
  return world.server.find(kClaims, api::Key("default", "data"));
}
void select(World& world, const char* node) {
  auto json = claim(world).json();
  auto annotations = api::object(json, "metadata.annotations");
  annotations[kSelectedNode] = node;
  api::set(json, "metadata.annotations", annotations);
  world.server.put(kClaims, json);
  world.settle();
}
void remove(World& world, const api::Gvr& gvr, api::Key key) {
  const auto go = [](client::Client& client, api::Gvr gvr, api::Key key) -> rt::Task<> {
    auto done = co_await client.remove(gvr, key, client::DeleteOptions());
    CHECK(done.ok());
  };
  world.group.spawn("remove", go(world.server, gvr, std::move(key)));
  world.settle(5s);
}

api::Object class_with(const api::JsonObject& parameters) {
  auto json = volumes::localpath::storage_class().json();
  api::set(json, "parameters", parameters);
  return api::Object(json);
}

}  // namespace

TEST_CASE("the default class is there, stays as its user made it, and goes when it is disabled") {
  {
    World world;
    const auto made = world.server.find(kClasses, api::Key("", "local-path"));
    REQUIRE(made);
    CHECK(is_default_class(made));
    CHECK(api::str(made.json(), "volumeBindingMode") == "WaitForFirstConsumer");
  }
  controller::ManagerOptions off;
  off.local_storage = false;
  World world(off);
  CHECK_FALSE(world.server.find(kClasses, api::Key("", "local-path")));
}

TEST_CASE("a claim gets its local volume when a node is selected, and the volume leaves after it") {
  World world;
  world.put(kNodes, kNode);
  world.put(kClaims, kClaim);
  CHECK_FALSE(volume(world));
  select(world, "n1");
  world.settle(5s);
  REQUIRE(volume(world));
  CHECK(api::str(claim(world).json(), "status.phase") == "Bound");
  CHECK(api::str(claim(world).json(), "spec.volumeName") == "pvc-u1");
  remove(world, kClaims, api::Key("default", "data"));
  REQUIRE_FALSE(claim(world));
  // Deleted, and held until the node's kubelet has removed the directory.
  REQUIRE(volume(world));
  CHECK(volume(world).deleting());
  const api::Object kept = volume(world);
  const auto& held = api::list(kept.json(), "metadata.finalizers");
  REQUIRE(held.size() == 1);
  CHECK(held.front() == "mk.io/local-path");
}

TEST_CASE("the volume of a node that has left the cluster is let go") {
  World world;
  world.put(kNodes, kNode);
  world.put(kClaims, kClaim);
  select(world, "n1");
  remove(world, kClaims, api::Key("default", "data"));
  REQUIRE(volume(world));
  remove(world, kNodes, api::Key("", "n1"));
  CHECK_FALSE(volume(world));
}

TEST_CASE("a node that is not there, or has no folder, is given back to the scheduler") {
  World world;
  world.put(kClaims, kClaim);
  select(world, "gone");
  CHECK_FALSE(volume(world));
  CHECK(claim(world).annotation(kSelectedNode).empty());
  const auto reasons = world.event_reasons();
  CHECK(std::find(reasons.begin(), reasons.end(), "ProvisioningFailed") != reasons.end());
}

TEST_CASE("a pod's ephemeral volume gets a claim that the pod owns") {
  World world;
  world.put(
      kPods,
      "{apiVersion: v1, kind: Pod, metadata: {name: p, namespace: default, uid: pu}, spec: {volumes: "
      "[{name: scratch, ephemeral: {volumeClaimTemplate: {metadata: {labels: {a: b}}, spec: {accessModes: "
      "[ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}}}]}, status: {phase: Pending}}");
  world.settle();
  const auto made = world.server.find(kClaims, api::Key("default", "p-scratch"));
  REQUIRE(made);
  CHECK(controlled_by(made, "pu"));
  CHECK(made.label("a") == "b");
  CHECK(api::str(made.json(), "spec.resources.requests.storage") == "1Gi");
}

TEST_CASE("an ephemeral volume gets its claim once a foreign claim of that name is gone") {
  World world;
  world.put(kClaims, "{metadata: {name: p-scratch, namespace: default, uid: foreign}, spec: {}}");
  world.put(kPods,
            "{metadata: {name: p, namespace: default, uid: pu}, spec: {volumes: [{name: scratch, ephemeral: "
            "{volumeClaimTemplate: {spec: {}}}}]}, status: {phase: Pending}}");
  world.server.erase(kClaims, api::Key("default", "p-scratch"));
  world.settle();
  const auto made = world.server.find(kClaims, api::Key("default", "p-scratch"));
  CHECK((made && controlled_by(made, "pu")));
}

TEST_CASE("a claim waits while another volume has its path") {
  World world;
  world.put(kNamespaces, "{metadata: {name: default}}");
  world.put(kNodes, kNode);
  world.server.put(kClasses, class_with({{"pathPattern", "{{ .PVC.Namespace }}/{{ .PVC.Name }}/"}}).json());
  world.put(kVolumes,
            "{metadata: {name: former, labels: {mk.io/local-path-node: n1}, annotations: "
            "{pv.kubernetes.io/provisioned-by: "
            "rancher.io/local-path}}, spec: {local: {path: /data/storage/default/data/inner}}}");
  world.put(kClaims, kClaim);
  select(world, "n1");
  CHECK_FALSE(volume(world));
  world.server.erase(kVolumes, api::Key("", "former"));
  world.settle(16s);
  REQUIRE(volume(world));
  CHECK(volume(world).annotation(kLocalPathFolder) == "/data/storage");
}

TEST_CASE("a claim gets a retained volume only in the namespace for which that was made") {
  const std::string owner = GENERATE("present", "earlier");
  World world;
  world.put(kNamespaces, "{metadata: {name: default, uid: present}}");
  world.put(kNodes, kNode);
  world.server.put(kClasses, class_with({{"pathPattern", "{{ .PVC.Namespace }}/{{ .PVC.Name }}/"}}).json());
  world.put(
      kVolumes,
      "{metadata: {name: former, labels: {mk.io/local-path-node: n1}, annotations: {mk.io/namespace-uid: " +
          owner +
          ", pv.kubernetes.io/provisioned-by: rancher.io/local-path}}, spec: {local: {path: "
          "/data/storage/default/data}, "
          "persistentVolumeReclaimPolicy: Retain, storageClassName: local-path, accessModes: "
          "[ReadWriteOnce], "
          "capacity: {storage: 1Gi}, claimRef: {namespace: default, name: data, uid: u0}}, status: {phase: "
          "Released}}");
  world.put(kClaims, kClaim);
  select(world, "n1");
  if (owner == "present")
    CHECK(claim(world).text_at("spec.volumeName") == "former");
  else
    CHECK(volume(world).text_at("spec.local.path") == "/data/storage/pvc-u1");
}

TEST_CASE("a local-path claim takes a larger size") {
  World world;
  world.put(kNodes, kNode);
  world.put(kClaims, kClaim);
  select(world, "n1");
  edit(world, kClaims, "data",
       [](api::Json& json) { api::set(json, "spec.resources.requests.storage", "3Gi"); });
  CHECK(volume(world).text_at("spec.capacity.storage") == "3Gi");
  CHECK(claim(world).text_at("status.capacity.storage") == "3Gi");
}

TEST_CASE("a claim that cannot be provisioned returns to the scheduler once a volume is free for it") {
  const std::string storage_class = GENERATE("local-path", "mirrored");
  World world;
  world.put(kNodes, kNode);
  world.server.put(kClasses, volumes::mirrored::storage_class().json());
  auto json = object(kClaim).json();
  api::set(json, "spec.storageClassName", api::text(storage_class));
  api::set(json, "spec.selector.matchLabels", api::JsonObject{{"for", "home"}});
  world.server.put(kClaims, json);
  select(world, "n1");
  for (const std::string label : {"other", "home"}) {
    world.put(kVolumes,
              "{metadata: {name: " + label + ", labels: {for: " + label +
                  "}}, spec: {storageClassName: " + storage_class +
                  ", accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}}, status: {phase: Available}}");
    world.settle(16s);
    CHECK(claim(world).annotation(kSelectedNode).empty() == (label == "home"));
  }
}

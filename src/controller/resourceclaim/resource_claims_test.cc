#include "mk/api/resource_claims.h"

#include "kit/test_world.h"

using namespace mk;
using namespace mk::api::dra;
using mk::api::resources::kPods;
using mk::controller::testing::edit;
using mk::controller::testing::World;

namespace {

constexpr const char* kPod =
    "{apiVersion: v1, kind: Pod, metadata: {name: web, namespace: default, uid: web-uid}, spec: {containers: "
    "[{name: c, image: i}], resourceClaims: [{name: gpu, resourceClaimTemplateName: one-gpu}]}, status: "
    "{phase: "
    "Pending}}";
constexpr const char* kTemplate =
    "{apiVersion: resource.k8s.io/v1, kind: ResourceClaimTemplate, metadata: {name: one-gpu, namespace: "
    "default}, "
    "spec: {metadata: {labels: {a: b}}, spec: {devices: {requests: [{name: r, exactly: {deviceClassName: "
    "gpu}}]}}}}";

api::Object only_claim(World& world) {
  const auto all = world.server.all(kResourceClaims);
  REQUIRE(all.size() == 1);
  return all.front();
}

// As the scheduler would do it.
void allocate(World& world, const api::Object& claim, const std::string& pod_uid) {
  auto json = claim.json();
  api::set(json, "metadata.finalizers", api::JsonArray{api::text(kFinalizer)});
  api::set(json, "status.allocation.devices.results", api::JsonArray());
  api::set(json, "status.reservedFor",
           api::JsonArray{api::JsonObject{{"resource", "pods"}, {"name", "web"}, {"uid", pod_uid}}});
  world.server.put(kResourceClaims, json);
  world.settle();
}

}  // namespace

TEST_CASE("a pod gets a claim of its own from the template that it names, once there is one") {
  World world;
  world.put(kPods, kPod);
  CHECK(world.server.all(kResourceClaims).empty());
  const auto reasons = world.event_reasons();
  CHECK(std::count(reasons.begin(), reasons.end(), "FailedResourceClaimCreation") == 1);
  world.put(kTemplates, kTemplate);
  const auto claim = only_claim(world);
  CHECK(claim.name().starts_with("web-gpu-"));
  CHECK(claim.label("a") == "b");
  CHECK(claim.annotation(kPodClaimName) == "gpu");
  CHECK(controller::controlled_by(claim, "web-uid"));
  CHECK(api::str(api::list(claim.json(), "spec.devices.requests").front(), "name") == "r");
  const auto pod = world.server.find(kPods, api::Key("default", "web"));
  const auto claims = claims_of(pod);
  REQUIRE(claims.ok());
  CHECK(claims->front().claim == claim.name());
  // One that was deleted by mistake is made anew.
  world.server.erase(kResourceClaims, claim.key());
  world.settle();
  CHECK(only_claim(world).name() != claim.name());
}

TEST_CASE("the claim of a pod that has ended is free, and goes") {
  World world;
  world.put(kTemplates, kTemplate);
  world.put(kPods, kPod);
  allocate(world, only_claim(world), "web-uid");
  CHECK(api::find(only_claim(world).json(), "status.allocation") != nullptr);
  edit(world, kPods, "web", [](api::Json& pod) { api::set(pod, "status.phase", "Succeeded"); });
  CHECK(world.server.all(kResourceClaims).empty());
}

TEST_CASE("a shared claim stays when its last user goes, and is allocated no longer") {
  World world;
  world.put(kResourceClaims,
            "{apiVersion: resource.k8s.io/v1, kind: ResourceClaim, metadata: {name: shared, namespace: "
            "default, uid: "
            "s}, spec: {devices: {requests: []}}}");
  world.put(
      kPods,
      "{apiVersion: v1, kind: Pod, metadata: {name: web, namespace: default, uid: web-uid}, spec: {nodeName: "
      "n, "
      "containers: [{name: c, image: i}], resourceClaims: [{name: gpu, resourceClaimName: shared}]}, status: "
      "{phase: Running}}");
  allocate(world, only_claim(world), "web-uid");
  CHECK(reserved_for(only_claim(world), "web-uid"));
  world.server.erase(kPods, api::Key("default", "web"));
  world.settle();
  const auto claim = only_claim(world);
  CHECK(api::list(claim.json(), "status.reservedFor").empty());
  CHECK(api::find(claim.json(), "status.allocation") == nullptr);
  CHECK(api::strings(claim.json(), "metadata.finalizers").empty());
}

TEST_CASE("a pod that came past the scheduler has an allocated claim reserved for it") {
  World world;
  world.put(kResourceClaims,
            "{apiVersion: resource.k8s.io/v1, kind: ResourceClaim, metadata: {name: shared, namespace: "
            "default, uid: "
            "s}, spec: {devices: {requests: []}}, status: {allocation: {devices: {results: []}}}}");
  world.put(
      kPods,
      "{apiVersion: v1, kind: Pod, metadata: {name: web, namespace: default, uid: web-uid}, spec: {nodeName: "
      "n, "
      "containers: [{name: c, image: i}], resourceClaims: [{name: gpu, resourceClaimName: shared}]}, status: "
      "{phase: Pending}}");
  CHECK(reserved_for(only_claim(world), "web-uid"));
}

TEST_CASE("a pod goes when its device gets a taint, after as long as its claim tolerates that") {
  World world;
  const auto slice = [&](const std::string& taints) {
    world.put(kSlices,
              ("{apiVersion: resource.k8s.io/v1, kind: ResourceSlice, metadata: {name: s}, spec: {driver: d, "
               "pool: {name: p}, devices: [{name: x, taints: [" +
               taints + "]}]}}")
                  .c_str());
  };
  const auto claim = [&](const std::string& tolerations) {
    world.put(
        kResourceClaims,
        ("{apiVersion: resource.k8s.io/v1, kind: ResourceClaim, metadata: {name: c, namespace: default, "
         "uid: c}, status: {reservedFor: [{resource: pods, name: web, uid: web-uid}], allocation: "
         "{devices: {results: [{driver: d, pool: p, device: x, tolerations: [" +
         tolerations + "]}]}}}}")
            .c_str());
  };
  slice("");
  world.put(mk::api::resources::kNodes, "{apiVersion: v1, kind: Node, metadata: {name: n}}");
  world.put(kPods,
            "{apiVersion: v1, kind: Pod, metadata: {name: web, namespace: default, uid: web-uid}, spec: "
            "{nodeName: n, terminationGracePeriodSeconds: 30, tolerations: [{operator: Exists}], "
            "containers: [{name: c, image: i}], resourceClaims: [{name: gpu, resourceClaimName: c}]}, "
            "status: {phase: "
            "Running}}");
  claim("{operator: Exists, effect: NoExecute, tolerationSeconds: 60}");
  const auto pod = [&] { return world.server.find(kPods, api::Key("default", "web")); };
  slice("{key: broken, effect: NoSchedule}");
  world.settle(std::chrono::seconds(70));
  CHECK_FALSE(pod().deleting());
  slice("{key: broken, effect: NoExecute}");
  world.settle(std::chrono::seconds(50));
  CHECK_FALSE(pod().deleting());
  world.settle(std::chrono::seconds(10));
  CHECK(pod().deleting());
  CHECK(mk::controller::testing::condition(pod(), "DisruptionTarget") == "DeletionByDeviceTaintManager");
}

TEST_CASE("a pod keeps its claim while that is being deleted") {
  World world;
  world.put(kTemplates, kTemplate);
  world.put(kPods, kPod);
  allocate(world, only_claim(world), "web-uid");
  auto going = only_claim(world).json();
  api::set(going, "metadata.deletionTimestamp", "2026-01-01T00:00:00Z");
  world.server.put(kResourceClaims, going);
  world.settle();
  CHECK(only_claim(world).deleting());
}

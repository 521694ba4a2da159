#include <catch2/catch.hpp>

#include "devices/capacity.h"
#include "mk/api/resource.h"
#include "mk/api/resource_claims.h"
#include "test_world.h"

using namespace mk;
using namespace std::chrono_literals;
using namespace mk::api::dra;
using mk::api::resources::kNodes;
using mk::api::resources::kPods;

namespace {

// The scheduler with two nodes, each of which has two devices of a driver.
struct World : scheduler::testing::TestWorld {
  World() {
    for (const std::string name : {"one", "two"}) {
      put(kNodes, "{apiVersion: v1, kind: Node, metadata: {name: " + name +
                      "}, status: {allocatable: {cpu: '4', memory: 1Gi, pods: 10}}}");
      slice(name, "nodeName: " + name,
            "{name: gpu-0, attributes: {model: {string: small}, uuid: {string: " + name +
                "-0}}}, {name: gpu-1, attributes: {model: {string: large}, uuid: {string: " + name + "-1}}}");
    }
    device_class("gpu", "device.driver == 'gpu.example.com'");
    start(15s);
  }
  void settle(rt::Duration by = 15s) { TestWorld::settle(by); }
  void slice(const std::string& pool, const std::string& place, const std::string& devices,
             const std::string& driver = "gpu.example.com", const std::string& more = "") {
    put(kSlices, "{apiVersion: resource.k8s.io/v1, kind: ResourceSlice, metadata: {name: " + driver + "-" +
                     pool + "}, spec: {driver: " + driver + ", " + place + ", pool: {name: " + pool +
                     ", generation: 1, resourceSliceCount: 1}, devices: [" + devices + "]" + more + "}}");
  }
  void device_class(const std::string& name, const std::string& expression, const std::string& more = "") {
    put(kDeviceClasses, "{apiVersion: resource.k8s.io/v1, kind: DeviceClass, metadata: {name: " + name +
                            "}, spec: {selectors: [{cel: {expression: \"" + expression + "\"}}]" + more +
                            "}}");
  }
  void claim(const std::string& name, const std::string& requests, const std::string& more = "") {
    put(kResourceClaims,
        "{apiVersion: resource.k8s.io/v1, kind: ResourceClaim, metadata: {namespace: default, name: " + name +
            ", uid: claim-" + name + "}, spec: {devices: {requests: [" + requests + "]" + more + "}}}");
  }
  // A claim for so many devices, and a pod of the same name that uses it.
  void want(const std::string& name, const std::string& request, const std::string& more = "") {
    claim(name, "{name: r, exactly: {deviceClassName: gpu, allocationMode: ExactCount, " + request + "}}",
          more);
    pod(name, name);
  }
  void pod(const std::string& name, const std::string& claim, const std::string& spec = "") {
    put(kPods,
        "{apiVersion: v1, kind: Pod, metadata: {namespace: default, name: " + name + ", uid: " + name +
            "}, spec: {schedulerName: default-scheduler, resourceClaims: [{name: c, resourceClaimName: " +
            claim + "}], containers: [{name: c, image: i}]" + spec + "}, status: {phase: Pending}}");
    settle();
  }
  std::string node_of(const std::string& name) {
    return std::string(api::str(server.find(kPods, api::Key("default", name)).json(), "spec.nodeName"));
  }
  std::string devices_of(const std::string& name) {
    std::string out;
    const auto found = server.find(kResourceClaims, api::Key("default", name));
    for (const auto& result : api::list(found.json(), "status.allocation.devices.results"))
      out += std::string(api::str(result, "pool")) + "/" + std::string(api::str(result, "device")) + " ";
    return out;
  }
  std::string complaint(const std::string& pod) {
    const auto found = server.find(kPods, api::Key("default", pod));
    const auto& conditions = api::list(found.json(), "status.conditions");
    return conditions.empty() ? "" : std::string(api::str(conditions.front(), "message"));
  }
};

}  // namespace

TEST_CASE("a claim gets a device that its class and its selector choose, and is reserved for the pod") {
  World world;
  world.device_class("gpu", "device.driver == 'gpu.example.com'",
                     ", config: [{opaque: {driver: gpu.example.com, parameters: {a: 1}}}]");
  world.want("a",
             "count: 1, selectors: [{cel: {expression: \"device.attributes['gpu.example.com'].model == "
             "'large'\"}}]",
             ", config: [{requests: [r], opaque: {driver: gpu.example.com, parameters: {b: 2}}}]");
  const auto node = world.node_of("a");
  REQUIRE_FALSE(node.empty());
  CHECK(world.devices_of("a") == node + "/gpu-1 ");
  const auto claim = world.server.find(kResourceClaims, api::Key("default", "a"));
  CHECK(reserved_for(claim, "a"));
  CHECK(api::strings(claim.json(), "metadata.finalizers") ==
        std::vector<std::string>{"resource.kubernetes.io/delete-protection"});
  const auto& allocation = *api::find(claim.json(), "status.allocation");
  CHECK(api::to_json(*api::find(allocation, "nodeSelector")).find("[\"" + node + "\"]") != std::string::npos);
  const auto& configs = api::list(allocation, "devices.config");
  REQUIRE(configs.size() == 2);
  CHECK(api::str(configs[0], "source") == "FromClass");
  CHECK(api::strings(configs[0], "requests") == std::vector<std::string>{"r"});
  CHECK(api::str(configs[1], "source") == "FromClaim");
}

TEST_CASE("a selector that fails for the devices of one node keeps its pod from all") {
  World world;
  world.slice("spare", "allNodes: true", "{name: gpu-9, attributes: {ready: {bool: true}}}");
  world.want("a",
             "count: 1, selectors: [{cel: {expression: \"device.attributes['gpu.example.com'].ready\"}}]");
  CHECK(world.node_of("a").empty());
  CHECK(world.complaint("a").find("CEL runtime error") != std::string::npos);
}

TEST_CASE("no device is given away twice, and one that is free again is given to who waits") {
  World world;
  for (const char* name : {"a", "b", "c", "d", "e"}) world.want(name, "count: 1");
  std::set<std::string> devices;
  std::string waiting;
  for (const char* name : {"a", "b", "c", "d", "e"}) {
    if (world.node_of(name).empty())
      waiting = name;
    else
      devices.insert(world.devices_of(name));
  }
  CHECK(devices.size() == 4);
  REQUIRE(waiting == "e");
  CHECK(world.complaint("e").starts_with("0/2 nodes are available: 2 cannot allocate all claims."));
  auto freed = world.server.find(kResourceClaims, api::Key("default", "b")).json();
  api::erase(freed, "status");
  world.server.put(kResourceClaims, freed);
  world.settle();
  CHECK_FALSE(world.node_of("e").empty());
}

TEST_CASE("a pod waits for its claim, whose devices decide where others go that share it") {
  World world;
  world.pod("early", "late");
  CHECK(world.complaint("early").find("resourceclaim \"late\" not found") != std::string::npos);
  world.claim("late", "{name: r, exactly: {deviceClassName: nothing, allocationMode: ExactCount, count: 1}}");
  world.settle();
  CHECK(world.complaint("early").find("device class nothing does not exist") != std::string::npos);
  world.device_class("nothing", "true");
  world.settle();
  const auto node = world.node_of("early");
  REQUIRE_FALSE(node.empty());
  for (const char* name : {"x", "y", "z"}) {
    world.pod(name, "late");
    CHECK(world.node_of(name) == node);
  }
}

TEST_CASE("constraints hold for all devices of a claim") {
  World world;
  const std::string same = ", constraints: [{matchAttribute: gpu.example.com/model}]";
  world.want("same", "count: 2", same);
  CHECK(world.node_of("same").empty());
  world.want("other", "count: 2", ", constraints: [{distinctAttribute: gpu.example.com/model}]");
  CHECK_FALSE(world.node_of("other").empty());
}

TEST_CASE("all devices of a node, and the first alternative that there is") {
  World world;
  world.claim("all", "{name: r, exactly: {deviceClassName: gpu, allocationMode: All}}");
  world.pod("all", "all");
  const auto node = world.node_of("all");
  CHECK(world.devices_of("all") == node + "/gpu-0 " + node + "/gpu-1 ");
  world.claim(
      "either",
      "{name: r, firstAvailable: [{name: many, deviceClassName: gpu, allocationMode: ExactCount, count: 3}, "
      "{name: few, deviceClassName: gpu, allocationMode: ExactCount, count: 1}]}");
  world.pod("either", "either");
  const auto found = world.server.find(kResourceClaims, api::Key("default", "either"));
  const auto& results = api::list(found.json(), "status.allocation.devices.results");
  REQUIRE(results.size() == 1);
  CHECK(api::str(results[0], "request") == "r/few");
}

TEST_CASE("whoever administers a device takes it from nobody, and a taint keeps others away") {
  World world;
  world.slice("lab", "allNodes: true", "{name: only, taints: [{key: broken, effect: NoSchedule}]}",
              "lab.example.com");
  world.device_class("gpu", "device.driver == 'lab.example.com'");
  world.want("a", "count: 1");
  CHECK(world.node_of("a").empty());
  const std::string tolerates = "count: 1, tolerations: [{key: broken, operator: Exists}]";
  world.want("b", tolerates);
  CHECK(world.devices_of("b") == "lab/only ");
  CHECK(api::find(world.server.find(kResourceClaims, api::Key("default", "b")).json(),
                  "status.allocation.nodeSelector") == nullptr);
  world.want("c", tolerates);
  CHECK(world.node_of("c").empty());
  world.want("d", tolerates + ", adminAccess: true");
  CHECK(world.devices_of("d") == "lab/only ");
}

TEST_CASE("a DeviceTaintRule taints devices that its driver did not") {
  World world;
  world.put(
      kTaintRules,
      "{apiVersion: resource.k8s.io/v1, kind: DeviceTaintRule, metadata: {name: r}, spec: {deviceSelector: "
      "{driver: gpu.example.com, device: gpu-0}, taint: {key: broken, effect: NoSchedule}}}");
  world.put(
      kTaintRules,
      "{apiVersion: resource.k8s.io/v1, kind: DeviceTaintRule, metadata: {name: of-nothing}, spec: {taint: "
      "{key: broken, effect: NoSchedule}}}");
  world.settle();
  world.want("a", "count: 1");
  CHECK(world.devices_of("a").find("/gpu-1 ") != std::string::npos);
  world.want("b",
             "count: 1, tolerations: [{key: broken, operator: Exists}], selectors: [{cel: {expression: "
             "\"device.attributes['gpu.example.com'].model == 'small'\"}}]");
  CHECK(world.devices_of("b").find("/gpu-0 ") != std::string::npos);
}

TEST_CASE("parts of one device are counted together") {
  World world;
  world.put(
      kSlices,
      "{apiVersion: resource.k8s.io/v1, kind: ResourceSlice, metadata: {name: counters}, spec: {driver: "
      "part.example.com, allNodes: true, pool: {name: p, generation: 1, resourceSliceCount: 2}, "
      "sharedCounters: "
      "[{name: card, counters: {memory: {value: 40Gi}}}]}}");
  const auto part = [](const std::string& name, const std::string& memory) {
    return "{name: " + name + ", consumesCounters: [{counterSet: card, counters: {memory: {value: " + memory +
           "}}}]}";
  };
  world.put(
      kSlices,
      "{apiVersion: resource.k8s.io/v1, kind: ResourceSlice, metadata: {name: parts}, spec: {driver: "
      "part.example.com, allNodes: true, pool: {name: p, generation: 1, resourceSliceCount: 2}, devices: [" +
          part("half-0", "20Gi") + ", " + part("half-1", "20Gi") + ", " + part("whole", "40Gi") + "]}}");
  world.device_class("gpu", "device.driver == 'part.example.com'");
  world.want("a", "count: 1");
  world.want("b", "count: 1");
  world.want("c", "count: 1");
  CHECK(world.devices_of("a") == "p/half-0 ");
  CHECK(world.devices_of("b") == "p/half-1 ");
  CHECK(world.node_of("c").empty());
}

TEST_CASE("several claims have parts of a device that allows it, until its capacity is used") {
  World world;
  world.slice("nic", "allNodes: true",
              "{name: eth, allowMultipleAllocations: true, capacity: {bandwidth: {value: 10G, requestPolicy: "
              "{default: 1G, validRange: {min: 1G, step: 1G}}}}}",
              "nic.example.com");
  world.device_class("gpu", "device.allowMultipleAllocations");
  world.want("a", "count: 1, capacity: {requests: {bandwidth: 5500M}}");
  world.want("b", "count: 1, capacity: {requests: {bandwidth: 5G}}");
  world.want("c", "count: 1");
  CHECK(world.devices_of("a") == "nic/eth ");
  CHECK(world.node_of("b").empty());
  CHECK(world.devices_of("c") == "nic/eth ");
  const auto found = world.server.find(kResourceClaims, api::Key("default", "a"));
  const auto& result = api::list(found.json(), "status.allocation.devices.results").front();
  CHECK(api::str(result, "consumedCapacity.bandwidth") == "6G");
  CHECK_FALSE(api::str(result, "shareID").empty());
}

TEST_CASE("a pool whose driver is replacing it gives nothing") {
  World world;
  world.put(
      kSlices,
      "{apiVersion: resource.k8s.io/v1, kind: ResourceSlice, metadata: {name: half}, spec: {driver: "
      "half.example.com, allNodes: true, pool: {name: p, generation: 2, resourceSliceCount: 2}, devices: "
      "[{name: x}]}}");
  world.device_class("gpu", "device.driver == 'half.example.com'");
  world.want("a", "count: 1");
  CHECK(world.node_of("a").empty());
  world.put(
      kSlices,
      "{apiVersion: resource.k8s.io/v1, kind: ResourceSlice, metadata: {name: other}, spec: {driver: "
      "half.example.com, allNodes: true, pool: {name: p, generation: 2, resourceSliceCount: 2}, devices: "
      "[{name: y}]}}");
  world.settle();
  CHECK(world.devices_of("a") == "p/x ");
}

TEST_CASE("a selector that fails says so, and a claim that is stuck on a full node is freed") {
  World world;
  world.device_class("gpu", "device.attributes['gpu.example.com'].nothing == 1");
  world.want("a", "count: 1");
  CHECK(world.complaint("a").find("no such key: nothing") != std::string::npos);
  world.device_class("gpu", "device.driver == 'gpu.example.com'");
  world.claim("stuck", "{name: r, exactly: {deviceClassName: gpu, allocationMode: ExactCount, count: 1}}");
  auto stuck = world.server.find(kResourceClaims, api::Key("default", "stuck")).json();
  api::set(
      stuck, "status.allocation",
      *api::parse_yaml("{devices: {results: [{request: r, driver: gpu.example.com, pool: gone, device: x}]}, "
                       "nodeSelector: {nodeSelectorTerms: [{matchFields: [{key: metadata.name, operator: In, "
                       "values: [gone]}]}]}}"));
  world.server.put(kResourceClaims, stuck);
  world.pod("b", "stuck");
  CHECK_FALSE(world.node_of("b").empty());
}

TEST_CASE("what a request takes of a capacity follows the device's policy") {
  const api::Object device(*api::parse_yaml(
      "{capacity: {memory: {value: 8Gi, requestPolicy: {default: 1Gi, validValues: [1Gi, 2Gi, 4Gi]}}, cores: "
      "{value: 4}}}"));
  const auto taken = [&](const std::string& requests) {
    const api::Object request(*api::parse_yaml("{" + requests + "}"));
    const auto out = scheduler::consumed_capacity(api::view_of<scheduler::ResourceList>(request),
                                                  api::view_of<api::resourcev1::Device>(device));
    return out ? out->at("memory").str() + " " + out->at("cores").str() : std::string("too much");
  };
  CHECK(taken("") == "1Gi 4");
  CHECK(taken("memory: 3Gi, cores: 2") == "4Gi 2");
  CHECK(taken("memory: 5Gi") == "too much");
  CHECK(taken("cores: 5") == "too much");
  CHECK(taken("unknown: 1") == "too much");
}

TEST_CASE("a device class stands for an extended resource where no device plugin has it") {
  World world;
  world.device_class("gpu", "device.driver == 'gpu.example.com'", ", extendedResourceName: example.com/gpu");
  const auto pod = [&](const std::string& name, const std::string& resource) {
    world.put(kPods,
              "{apiVersion: v1, kind: Pod, metadata: {namespace: default, name: " + name + ", uid: " + name +
                  "}, spec: {schedulerName: default-scheduler, initContainers: [{name: first, resources: "
                  "{requests: {" +
                  resource + ": 2}}}], containers: [{name: c, resources: {requests: {cpu: 1, " + resource +
                  ": 1}}}]}, status: {phase: Pending}}");
    world.settle();
  };
  pod("a", "example.com/gpu");
  REQUIRE_FALSE(world.node_of("a").empty());
  const auto placed = world.server.find(kPods, api::Key("default", "a"));
  const auto& told = *api::find(placed.json(), "status.extendedResourceClaimStatus");
  const auto claim = std::string(api::str(told, "resourceClaimName"));
  CHECK(claim.starts_with("a-extended-resources-"));
  CHECK(reserved_for(world.server.find(kResourceClaims, api::Key("default", claim)), "a"));
  std::string mappings;
  for (const auto& each : api::list(told, "requestMappings"))
    mappings +=
        std::string(api::str(each, "containerName")) + "=" + std::string(api::str(each, "requestName")) + " ";
  CHECK(mappings == "first=container-1-request-1 c=container-1-request-1 first=container-0-request-0 ");
  // By the name of the class, and as often as there are devices.
  pod("b", "deviceclass.resource.kubernetes.io/gpu");
  CHECK_FALSE(world.node_of("b").empty());
  pod("c", "example.com/gpu");
  CHECK(world.node_of("c").empty());
  pod("d", "example.com/other");
  CHECK(world.complaint("d").find("Insufficient example.com/other") != std::string::npos);
  // A node's own are taken as they are.
  world.put(kNodes,
            "{apiVersion: v1, kind: Node, metadata: {name: plugin}, status: {allocatable: {cpu: '4', memory: "
            "1Gi, pods: "
            "10, example.com/gpu: 2}}}");
  world.settle();
  CHECK(world.node_of("c") == "plugin");
  CHECK(api::find(world.server.find(kPods, api::Key("default", "c")).json(),
                  "status.extendedResourceClaimStatus") == nullptr);
}

TEST_CASE("a pod is bound once its devices are attached, and gets others when they cannot be") {
  World world;
  const std::string conditions =
      ", bindsToNode: true, bindingConditions: [Attached], bindingFailureConditions: [Failed]";
  world.slice("far", "allNodes: true", "{name: a" + conditions + "}, {name: b" + conditions + "}",
              "far.example.com");
  world.device_class("gpu", "device.driver == 'far.example.com'");
  const auto tell = [&](const std::string& device, const std::string& type) {
    auto claim = world.server.find(kResourceClaims, api::Key("default", "p")).json();
    api::set(claim, "status.devices",
             *api::parse_yaml("[{driver: far.example.com, pool: far, device: " + device +
                              ", conditions: [{type: " + type + ", status: 'True'}]}]"));
    world.server.put(kResourceClaims, claim);
    world.settle(1min);
  };
  world.want("p", "count: 1");
  CHECK(world.devices_of("p") == "far/a ");
  CHECK(world.node_of("p").empty());
  auto slice = world.server.find(kSlices, api::Key("", "far.example.com-far")).json();
  api::set(slice, "spec.devices", *api::parse_yaml("[{name: b" + conditions + "}]"));
  world.server.put(kSlices, slice);
  tell("a", "Failed");
  CHECK(world.devices_of("p") == "far/b ");
  CHECK(world.node_of("p").empty());
  const auto timestamp = [&] {
    return std::string(api::str(world.server.find(kResourceClaims, api::Key("default", "p")).json(),
                                "status.allocation.allocationTimestamp"));
  };
  const auto first = timestamp();
  world.settle(11min);  // nobody says anything: it is tried anew
  CHECK(timestamp() > first);
  tell("b", "Attached");
  CHECK_FALSE(world.node_of("p").empty());
}

TEST_CASE("a node with a better alternative is preferred") {
  World world;
  world.slice("one", "nodeName: one",
              "{name: a, attributes: {model: {string: old}}}, {name: b, attributes: {model: "
              "{string: old}}}, {name: c, attributes: {model: {string: old}}}");
  const std::string large =
      "selectors: [{cel: {expression: \"device.attributes['gpu.example.com'].model == 'large'\"}}]";
  for (const char* name : {"x", "y"}) {
    world.claim(name, "{name: r, firstAvailable: [{name: best, deviceClassName: gpu, count: 1, " + large +
                          "}, {name: any, deviceClassName: gpu, count: 1}]}");
    world.pod(name, name);
  }
  CHECK(world.node_of("x") == "two");
  CHECK(world.devices_of("x") == "two/gpu-1 ");
  CHECK_FALSE(world.node_of("y").empty());
}

TEST_CASE("a claim that ties a pod to a full node is freed before any pod is preempted") {
  World world;
  world.put(kPods,
            "{apiVersion: v1, kind: Pod, metadata: {namespace: default, name: low, uid: low}, spec: "
            "{nodeName: one, "
            "containers: [{name: c, resources: {requests: {cpu: '4'}}}]}}");
  world.claim("tied", "{name: r, exactly: {deviceClassName: gpu, allocationMode: ExactCount, count: 1}}");
  auto tied = world.server.find(kResourceClaims, api::Key("default", "tied")).json();
  api::set(tied, "status.allocation",
           *api::parse_yaml("{nodeSelector: {nodeSelectorTerms: [{matchFields: [{key: metadata.name, "
                            "operator: In, values: [one]}]}]}}"));
  world.server.put(kResourceClaims, tied);
  world.settle();
  world.pod("high", "tied", ", priority: 9, overhead: {cpu: '1'}");
  CHECK(world.node_of("high") == "two");
  CHECK_FALSE(world.server.find(kPods, api::Key("default", "low")).deleting());
}

TEST_CASE("a pod leaves its claim when its node is deleted while the device is being attached") {
  World world;
  world.slice("far", "allNodes: true",
              "{name: a, bindingConditions: [Attached], bindingFailureConditions: [Failed]}",
              "far.example.com");
  world.device_class("gpu", "device.driver == 'far.example.com'");
  world.want("p", "count: 1");
  const auto is_reserved = [&world] {
    return reserved_for(world.server.find(kResourceClaims, api::Key("default", "p")), "p");
  };
  REQUIRE(is_reserved());
  for (const char* name : {"one", "two"}) world.server.erase(kNodes, api::Key("", name));
  world.settle();
  CHECK_FALSE(is_reserved());
  CHECK(world.complaint("p") == "no nodes available to schedule pods");
}

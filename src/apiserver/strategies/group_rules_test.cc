#include <fmt/format.h>

#include <set>

#include "mk/base/strings.h"
#include "testing/test_cluster.h"

using namespace mk;
using namespace mk::apiserver::testing;
using api::Json;

namespace {

enum Write { kCreate, kUpdate, kStatus };

struct Change {
  Write write;
  const char* patch;   // a merge patch of the valid object
  const char* fields;  // the paths of the causes, sorted; "" if the change is accepted
};

Json named_object(std::string_view api_version, std::string_view kind, std::string_view body) {
  return TestCluster::patched(TestCluster::parse(fmt::format(
                                  "{{apiVersion: {}, kind: {}, metadata: {{name: a}}}}", api_version, kind)),
                              body);
}

std::string refused_fields(const Result<Json>& result) {
  if (result.ok()) return "";
  std::set<std::string> fields;
  for (const auto& cause : result.error().causes) fields.insert(cause.field);
  return fields.empty() ? result.error().message() : join({fields.begin(), fields.end()}, " ");
}

void check_changes(std::string_view api_version, std::string_view kind, std::string_view body,
                   std::initializer_list<Change> changes) {
  TestCluster cluster;
  const Json valid = named_object(api_version, kind, body);
  const auto stored = cluster.create(valid);
  REQUIRE(refused_fields(stored).empty());
  for (const auto& [write, patch, fields] : changes) {
    INFO(kind << " " << patch);
    const auto result = write == kCreate ? cluster.create(TestCluster::patched(valid, patch))
                                         : cluster.update(TestCluster::patched(*stored, patch), *stored,
                                                          write == kStatus ? "status" : "");
    CHECK(refused_fields(result) == fields);
  }
}

constexpr auto kOneRequest = "{spec: {devices: {requests: [{name: a, exactly: {deviceClassName: a}}]}}}";
constexpr auto kAllocated =
    "{status: {allocation: {devices: {results: [{request: a, driver: d, pool: p, device: x}]}}}}";

}  // namespace

TEST_CASE("rules of networking.k8s.io") {
  check_changes(
      "networking.k8s.io/v1", "Ingress",
      "{spec: {defaultBackend: {service: {name: 1a, port: {number: 80}}}}}",
      {{kCreate, "{spec: {tls: [{hosts: ['*.a.test', 'a.*.test'], secretName: My_Key}]}}",
        "spec.tls[0].hosts[1] spec.tls[0].secretName"},
       {kCreate, "{spec: {defaultBackend: {service: null, resource: {kind: a/b}}}}",
        "spec.defaultBackend.resource.kind spec.defaultBackend.resource.name"},
       {kCreate, "{metadata: {annotations: {kubernetes.io/ingress.class: a}}, spec: {ingressClassName: b}}",
        "annotations.kubernetes.io/ingress.class"},
       {kUpdate, "{metadata: {annotations: {kubernetes.io/ingress.class: a}}, spec: {ingressClassName: b}}",
        ""},
       {kStatus, "{status: {loadBalancer: {ingress: [{ip: '*'}, {hostname: 10.0.0.1}]}}}",
        "status.loadBalancer.ingress[0].ip status.loadBalancer.ingress[1].hostname"}});
  check_changes("networking.k8s.io/v1", "NetworkPolicy", "{spec: {}}",
                {{kCreate,
                  "{spec: {egress: [{to: [{ipBlock: {cidr: 10.0.0.0/8, except: [10.1.0.0/16, 11.0.0.0/16, "
                  "10.0.0.0/8]}}]}]}}",
                  "spec.egress[0].to[0].ipBlock.except[1] spec.egress[0].to[0].ipBlock.except[2]"},
                 {kCreate, "{spec: {ingress: [{ports: [{port: 80, endPort: 70000}]}]}}",
                  "spec.ingress[0].ports[0].endPort"}});
  check_changes("networking.k8s.io/v1", "ServiceCIDR", "{spec: {cidrs: [10.9.0.0/24]}}",
                {{kUpdate, "{spec: {cidrs: [10.9.0.0/24, 'fd00::/64']}}", ""},
                 {kUpdate, "{spec: {cidrs: [10.9.0.0/24, 'FD00::/64']}}", "spec.cidrs[1]"},
                 {kUpdate, "{spec: {cidrs: [10.8.0.0/24]}}", "spec.cidrs[0]"}});
}

TEST_CASE("rules of autoscalers and disruption budgets") {
  constexpr auto kScaled =
      "{spec: {maxReplicas: 2, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: a}}}";
  check_changes(
      "autoscaling/v2", "HorizontalPodAutoscaler", kScaled,
      {{kCreate, "{spec: {metrics: [{type: External}]}}", "spec.metrics[0].external"},
       {kCreate, "{spec: {metrics: [{type: Resource, resource: {name: cpu, target: {type: Utilization}}}]}}",
        "spec.metrics[0].resource.target.averageUtilization"},
       {kCreate,
        "{spec: {metrics: [{type: Pods, pods: {metric: {name: a}, target: {type: AverageValue, averageValue: "
        "'1'}}, resource: {}}]}}",
        "spec.metrics[0].resource"},
       {kCreate, "{spec: {behavior: {scaleUp: {tolerance: '-1'}}}}", "spec.behavior.scaleUp.tolerance"},
       {kStatus, "{status: {desiredReplicas: -1}}", "status.desiredReplicas"}});
  check_changes(
      "autoscaling/v1", "HorizontalPodAutoscaler", kScaled,
      {{kCreate,
        R"({metadata: {annotations: {autoscaling.alpha.kubernetes.io/metrics: '[{"type":"Pods"}]'}}})",
        "spec.metrics[0].pods"},
       {kCreate,
        R"({metadata: {annotations: {autoscaling.alpha.kubernetes.io/behavior: '{"ScaleUp":{"SelectPolicy":"Max"}}'}}})",
        "spec.behavior.scaleUp.policies"},
       {kCreate, R"({metadata: {annotations: {autoscaling.alpha.kubernetes.io/behavior: '{"ScaleUp":5}'}}})",
        ""}});
  check_changes("policy/v1", "PodDisruptionBudget", "{spec: {minAvailable: 1}}",
                {{kStatus, "{status: {expectedPods: -1}}", "status.expectedPods"},
                 {kStatus, "{status: {conditions: [{type: A, status: 'True', reason: a b}]}}",
                  "status.conditions[0].lastTransitionTime status.conditions[0].reason"}});
}

TEST_CASE("rules of resource.k8s.io") {
  check_changes(
      "resource.k8s.io/v1", "ResourceClaim", kOneRequest,
      {{kCreate, "{spec: {devices: {requests: [{name: a}]}}}", "spec.devices.requests[0]"},
       {kCreate, "{spec: {devices: {requests: [{name: a, exactly: {deviceClassName: a, count: -1}}]}}}",
        "spec.devices.requests[0].exactly.count"},
       {kCreate,
        "{spec: {devices: {requests: [{name: a, firstAvailable: [{name: b, deviceClassName: a}, {name: b, "
        "deviceClassName: a}]}]}}}",
        "spec.devices.requests[0].firstAvailable[1]"},
       {kCreate, "{spec: {devices: {constraints: [{}, {requests: [b], matchAttribute: a}]}}}",
        "spec.devices.constraints[0] spec.devices.constraints[1].matchAttribute "
        "spec.devices.constraints[1].requests[0]"},
       {kCreate, "{spec: {devices: {config: [{opaque: {driver: a, parameters: [1]}}]}}}",
        "spec.devices.config[0].opaque.parameters"},
       {kStatus, kAllocated, ""},
       {kStatus,
        "{status: {allocation: {devices: {results: [{request: b, driver: d, pool: p, device: x, shareID: "
        "a}]}}}}",
        "status.allocation.devices.results[0].request status.allocation.devices.results[0].shareID"},
       {kStatus,
        "{status: {reservedFor: [{resource: pods, name: a, uid: u}, {resource: pods, name: b, uid: u}]}}",
        "status.reservedFor status.reservedFor[1]"},
       {kStatus,
        "{status: {devices: [{driver: d, pool: p, device: x, networkData: {ips: [10.0.0.7/24, 10.0.0.7]}}]}}",
        "status.devices[0] status.devices[0].networkData.ips[1]"}});
  check_changes("resource.k8s.io/v1", "DeviceClass", "{spec: {}}",
                {{kCreate, "{spec: {config: [{}], extendedResourceName: gpu}}",
                  "spec.config[0].opaque spec.extendedResourceName"}});
  check_changes(
      "resource.k8s.io/v1", "ResourceSlice",
      "{spec: {driver: d, nodeName: a, pool: {name: p, resourceSliceCount: 1}}}",
      {{kCreate, "{spec: {devices: [{name: a, attributes: {a: {version: v1}, b: {}, 1c: {int: 1}}}]}}",
        "spec.devices[0].attributes spec.devices[0].attributes[a].version spec.devices[0].attributes[b]"},
       {kCreate, "{spec: {devices: [{name: a, bindingConditions: [a], taints: [{key: a}]}]}}",
        "spec.devices[0].bindingFailureConditions spec.devices[0].taints[0].effect"},
       {kCreate,
        "{spec: {devices: [{name: a, allowMultipleAllocations: true, capacity: {c: {value: 8, requestPolicy: "
        "{default: 2, validRange: {min: 2, step: 0}}}}}]}}",
        "spec.devices[0].capacity[c].requestPolicy.validRange.step"},
       {kCreate,
        "{spec: {devices: [{name: a, allowMultipleAllocations: true, capacity: {c: {value: 8, requestPolicy: "
        "{default: 2, validValues: [2, 1]}}}}]}}",
        "spec.devices[0].capacity[c].requestPolicy.validValues[1]"},
       {kCreate, "{spec: {sharedCounters: [{name: a}]}}", "spec.sharedCounters[0].counters"}});
  check_changes(
      "resource.k8s.io/v1", "DeviceTaintRule", "{spec: {taint: {key: a, effect: NoSchedule}}}",
      {{kStatus, "{status: {conditions: [{type: A, reason: B, lastTransitionTime: '2020-01-01T00:00:00Z'}]}}",
        "status.conditions[0].status"}});
}

TEST_CASE("rules of storage.k8s.io") {
  check_changes("storage.k8s.io/v1", "CSINode", "{spec: {drivers: [{name: a, nodeID: a}]}}",
                {{kUpdate, "{spec: {drivers: [{name: a, nodeID: b}]}}", "spec.drivers"},
                 {kUpdate, "{spec: {drivers: [{name: a, nodeID: a, allocatable: {count: 3}}]}}", ""}});
  check_changes("storage.k8s.io/v1", "VolumeAttachment",
                "{spec: {attacher: a, nodeName: a, source: {persistentVolumeName: a}}}",
                {{kCreate,
                  "{spec: {source: {persistentVolumeName: null, inlineVolumeSpec: {accessModes: "
                  "[ReadWriteOnce], csi: {driver: a}}}}}",
                  "spec.source.inlineVolumeSpec.csi.volumeHandle"},
                 {kStatus, "{status: {attachError: {errorCode: -1}}}", "status.attachError.errorCode"}});
}

TEST_CASE("rules of admission registration and flow control") {
  constexpr auto kAdmission = "admissionregistration.k8s.io/v1";
  for (const auto& [url, valid] : {std::pair("https://a:8443/b", true),
                                   {"https://[::1]/b?#", true},
                                   {"https:///b", false},
                                   {"https://u:secret@a", false},
                                   {"https://a?b", false},
                                   {"https://a#b", false},
                                   {"https://a:b", false}}) {
    const auto result = TestCluster().create(
        named_object(kAdmission, "ValidatingWebhookConfiguration",
                     fmt::format("{{webhooks: [{{name: a.b.c, sideEffects: None, admissionReviewVersions: "
                                 "[v1], clientConfig: {{url: '{}'}}}}]}}",
                                 url)));
    INFO(url);
    CHECK(refused_fields(result) == (valid ? "" : "webhooks[0].clientConfig.url"));
  }
  check_changes(
      kAdmission, "MutatingAdmissionPolicyBinding", "{spec: {policyName: a}}",
      {{kCreate,
        "{spec: {matchResources: {resourceRules: [{apiGroups: [a], apiVersions: [v1], operations: [DELETE], "
        "resources: ['a/*', a/b]}]}}}",
        "spec.matchResources.resourceRules.operations spec.matchResources.resourceRules[0].resources[1]"}});
  check_changes(
      "flowcontrol.apiserver.k8s.io/v1", "PriorityLevelConfiguration",
      "{spec: {type: Limited, limited: {limitResponse: {type: Reject}}}}",
      {{kCreate, "{metadata: {name: catch-all}}", "spec"},
       {kCreate,
        "{metadata: {name: exempt}, spec: {type: Exempt, limited: null, exempt: {lendablePercent: 50}}}", ""},
       {kStatus, "{status: {conditions: [{type: A}, {type: A}]}}", "status.conditions[1].type"}});
}

TEST_CASE("an allocation is immutable, and a claim that is being deleted gets no new consumer") {
  TestCluster cluster;
  const Json claim = *cluster.create(named_object("resource.k8s.io/v1", "ResourceClaim", kOneRequest));
  const auto write = [&](const Json& old, std::string_view patch) {
    return cluster.update(TestCluster::patched(old, patch), old, "status");
  };
  const Json allocated = *write(claim, kAllocated);
  CHECK(refused_fields(write(allocated, "{status: {allocation: {devices: {results: null}}}}")) ==
        "status.allocation");
  CHECK(refused_fields(write(allocated, "{status: {allocation: null}}")).empty());
  constexpr auto kReserved = "{status: {reservedFor: [{resource: pods, name: a, uid: u}]}}";
  CHECK(refused_fields(write(allocated, kReserved)).empty());
  const Json deleted =
      TestCluster::patched(allocated, "{metadata: {deletionTimestamp: '2020-01-01T00:00:00Z'}}");
  CHECK(refused_fields(write(deleted, kReserved)) == "status.reservedFor");
  CHECK(api::find(*write(allocated, "{metadata: {labels: {a: b}}}"), "metadata.labels") == nullptr);
}

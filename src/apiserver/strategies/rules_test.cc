#include <set>

#include "testing/test_cluster.h"

// Tables of validation rules. A row is a merge patch and the field paths of the causes that kube-apiserver
// gives.
using namespace mk;
using namespace mk::apiserver;
using namespace mk::apiserver::testing;
using api::Json;

namespace {

struct Rule {
  const char* patch;
  std::set<std::string> paths;
};

std::set<std::string> refused_paths(const Result<Json>& result) {
  std::set<std::string> paths;
  if (result.ok()) return paths;
  REQUIRE(!result.error().causes.empty());
  for (const auto& cause : result.error().causes) paths.insert(cause.field);
  return paths;
}

Json stored(TestCluster& cluster, const char* manifest, const char* patch = "{}") {
  auto object = cluster.create(TestCluster::patched(TestCluster::parse(manifest), patch));
  if (!object.ok()) FAIL(object.error().message());
  return std::move(*object);
}

void check_create_rules(const char* manifest, const std::vector<Rule>& rules) {
  for (const auto& [patch, paths] : rules) {
    INFO(patch);
    TestCluster cluster;
    CHECK(refused_paths(cluster.create(TestCluster::patched(TestCluster::parse(manifest), patch))) == paths);
  }
}

// `before` is patched into the stored object without validation.
void check_update_rules(const char* manifest, const char* before, const char* subresource,
                        const std::vector<Rule>& rules) {
  TestCluster cluster;
  const Json old = TestCluster::patched(stored(cluster, manifest), before);
  for (const auto& [patch, paths] : rules) {
    INFO(patch);
    CHECK(refused_paths(cluster.update(TestCluster::patched(old, patch), old, subresource)) == paths);
  }
}

const char* const kRulesPod =
    "{apiVersion: v1, kind: Pod, metadata: {name: p, labels: {a: b}}, spec: {containers: [{name: c, image: "
    "a}]}}";
const char* const kRulesService =
    "{apiVersion: v1, kind: Service, metadata: {name: s}, spec: {type: LoadBalancer, externalTrafficPolicy: "
    "Local, ports: [{port: 80}]}}";
const char* const kRulesJob = R"({apiVersion: batch/v1, kind: Job, metadata: {name: j},
  spec: {completionMode: Indexed, completions: 4, backoffLimitPerIndex: 1,
         template: {spec: {restartPolicy: Never, containers: [{name: c, image: a}]}}}})";

std::string workload_of(std::string_view kind) {
  return "{apiVersion: apps/v1, kind: " + std::string(kind) + R"(, metadata: {name: w},
    spec: {selector: {matchLabels: {a: b}},
           template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: a}]}}}})";
}

}  // namespace

TEST_CASE("rules of containers") {
  check_create_rules(
      kRulesPod,
      {
          {"spec: {containers: [{name: c, image: a, livenessProbe: {httpGet: {path: /}}}]}",
           {"spec.containers[0].livenessProbe.httpGet.port"}},
          {"spec: {containers: [{name: c, image: a, lifecycle: {preStop: {tcpSocket: {}}}}]}",
           {"spec.containers[0].lifecycle.preStop.tcpSocket.port"}},
          {"spec: {containers: [{name: c, image: a, envFrom: [{configMapRef: {name: My_Config}}]}]}",
           {"spec.containers[0].envFrom[0].configMapRef.name"}},
          {"spec: {containers: [{name: c, image: 'a '}]}", {"spec.containers[0].image"}},
          {"spec: {containers: [{name: c, image: a, securityContext: {procMount: Unmasked}}]}",
           {"spec.containers[0].securityContext.procMount"}},
          {"spec: {containers: [{name: c, image: a, resources: {limits: {cpu: 1, hugepages-2Mi: 3Mi}}}]}",
           {"spec.containers[0].resources.limits[hugepages-2Mi]",
            "spec.containers[0].resources.requests[hugepages-2Mi]"}},
          {"spec: {restartPolicy: Never, containers: [{name: c, image: a, resizePolicy: [{resourceName: cpu, "
           "restartPolicy: RestartContainer}]}]}",
           {"spec.containers[0].resizePolicy"}},
          {"spec: {containers: [{name: c, image: a, volumeMounts: [{name: v, mountPath: /v}]}], volumes: "
           "[{name: v, nfs: {server: s, path: a}}]}",
           {"spec.containers[0].volumeMounts[0].name", "spec.volumes[0].nfs.path"}},
      });
}

TEST_CASE("rules of a pod as a whole") {
  check_create_rules(
      kRulesPod,
      {
          {"spec: {hostUsers: false, hostPID: true, hostNetwork: true}",
           {"spec.HostPID", "spec.hostNetwork"}},
          {"spec: {os: {name: windows}, securityContext: {runAsUser: 1}}",
           {"spec.securityContext.runAsUser"}},
          {"spec: {hostNetwork: true, securityContext: {sysctls: [{name: net/a, value: a}]}}",
           {"spec.securityContext.sysctls[0].name"}},
          {"spec: {hostAliases: [{ip: '::ffff:10.0.0.7'}]}", {"spec.hostAliases[0].ip"}},
          {"spec: {topologySpreadConstraints: [{maxSkew: 1, topologyKey: 'b c', whenUnsatisfiable: "
           "DoNotSchedule}]}",
           {}},
          {"spec: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: "
           "a, matchLabelKeys: [a]}]}}}",
           {"spec.affinity.podAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].matchLabelKeys"}},
          {"spec: {volumes: [{name: v, iscsi: {targetPortal: a, lun: 0, iqn: 'iqn.2001-04.a.test:b'}}]}", {}},
          {"spec: {volumes: [{name: v, iscsi: {targetPortal: a, lun: 0, iqn: iqn.a}}]}",
           {"spec.volumes[0].iscsi.iqn"}},
          {"metadata: {annotations: {kubernetes.io/config.mirror: a}}",
           {"metadata.annotations[kubernetes.io/config.mirror]"}},
          {"metadata: {annotations: {controller.kubernetes.io/pod-deletion-cost: '+1'}}",
           {"metadata.annotations[controller.kubernetes.io/pod-deletion-cost]"}},
          {"metadata: {annotations: {scheduler.alpha.kubernetes.io/tolerations: '{'}}",
           {"metadata.annotations"}},
      });
}

TEST_CASE("a new pod gets its label keys and AppArmor annotations as fields") {
  TestCluster cluster;
  const Json pod = stored(cluster, kRulesPod, R"(
metadata: {annotations: {container.apparmor.security.beta.kubernetes.io/c: localhost/strict}}
spec:
  topologySpreadConstraints:
  - {maxSkew: 1, topologyKey: zone, whenUnsatisfiable: DoNotSchedule, labelSelector: {}, matchLabelKeys: [a, other]}
)");
  CHECK(*api::find(api::list(pod, "spec.topologySpreadConstraints")[0], "labelSelector") ==
        TestCluster::parse("{matchExpressions: [{key: a, operator: In, values: [b]}]}"));
  CHECK(*api::find(api::list(pod, "spec.containers")[0], "securityContext.appArmorProfile") ==
        TestCluster::parse("{type: Localhost, localhostProfile: strict}"));
  CHECK(cluster.warnings.size() == 1);
  CHECK(cluster.update(TestCluster::patched(pod, "metadata: {labels: {a: c}}"), pod).ok());
}

TEST_CASE("a stop signal is dropped unless the stored object has one") {
  const char* const signalled =
      "spec: {template: {spec: {containers: [{name: c, image: a, lifecycle: {stopSignal: SIGINT}}]}}}";
  const auto has_lifecycle = [](const Json& set) {
    return api::find(api::list(set, "spec.template.spec.containers")[0], "lifecycle") != nullptr;
  };
  TestCluster cluster;
  const Json created = stored(cluster, workload_of("Deployment").c_str(), signalled);
  CHECK(!has_lifecycle(created));
  const Json old = TestCluster::patched(created, signalled);
  const auto scaled = cluster.update(TestCluster::patched(old, "spec: {replicas: 2}"), old);
  REQUIRE(scaled.ok());
  CHECK(has_lifecycle(*scaled));
}

TEST_CASE("rules of a pod's subresources") {
  check_update_rules(
      kRulesPod, "{}", "resize",
      {
          {"spec: {containers: [{name: d, image: a}]}", {"spec.containers[0].name"}},
          {"spec: {containers: [{name: c, image: a}, {name: d, image: a}]}", {"spec.containers"}},
      });
  check_update_rules(kRulesPod, "{}", "ephemeralcontainers",
                     {{"spec: {ephemeralContainers: [{name: e, image: a, restartPolicy: Always}]}",
                       {"spec.ephemeralContainers[0].restartPolicy"}}});
  check_update_rules(
      kRulesPod, "spec: {nodeName: a}", "status",
      {
          {"status: {podIPs: [{ip: 10.0.0.7}, {ip: 'fd00::7'}]}", {}},
          {"status: {podIPs: [{ip: 10.0.0.7}, {ip: 10.0.0.8}]}", {"status.podIPs"}},
          {"status: {podIPs: [{ip: ''}]}", {"status.podIPs[0]"}},
          {"status: {hostIP: 10.0.0.1, hostIPs: [{ip: 10.0.0.2}]}", {"status.hostIPs[0].ip"}},
          {"status: {qosClass: Guaranteed}", {"status.qosClass"}},
          {"status: {qosClass: null}", {}},
          {"status: {nominatedNodeName: b}", {"status.nominatedNodeName"}},
          {"status: {conditions: [{type: '', status: 'True'}]}", {"status.conditions[0].Type"}},
      });
}

TEST_CASE("rules of Services and Nodes") {
  const std::string ranges = "metadata.annotations[service.beta.kubernetes.io/load-balancer-source-ranges]";
  check_create_rules(
      kRulesService,
      {
          {"spec: {externalIPs: [127.0.0.1, 0.0.0.0, 169.254.0.1, 'fe80::1', 192.0.2.1]}",
           {"spec.externalIPs[0]", "spec.externalIPs[1]", "spec.externalIPs[2]", "spec.externalIPs[3]"}},
          {"spec: {loadBalancerSourceRanges: [' 10.0.0.0/8', 10.0.0.7/24, 010.0.0.0/8]}",
           {"spec.LoadBalancerSourceRanges[1]", "spec.LoadBalancerSourceRanges[2]"}},
          {"metadata: {annotations: {service.beta.kubernetes.io/load-balancer-source-ranges: a}}", {ranges}},
          {"metadata: {annotations: {service.beta.kubernetes.io/load-balancer-source-ranges: '10.0.0.0/8, "
           "fd00::/8'}}",
           {}},
      });
  check_update_rules(kRulesService, "{}", "",
                     {{"spec: {healthCheckNodePort: 30001}", {"spec.healthCheckNodePort"}}});
  check_update_rules(kRulesService, "{}", "status",
                     {
                         {"status: {loadBalancer: {ingress: [{ip: 10.0.0.7}]}}", {}},
                         {"status: {loadBalancer: {ingress: [{hostname: 10.0.0.7}]}}",
                          {"status.loadBalancer.ingress[0].hostname"}},
                     });
  check_update_rules(
      kRulesService, "spec: {type: ClusterIP}", "status",
      {{"status: {loadBalancer: {ingress: [{ip: 10.0.0.7}]}}", {"status.loadBalancer.ingress"}}});
  check_create_rules(
      "{apiVersion: v1, kind: Node, metadata: {name: a}}",
      {
          {"spec: {podCIDRs: [10.0.0.0/24, 10.0.1.0/24]}", {"spec.podCIDRs"}},
          {"spec: {podCIDR: 10.0.0.0/24, podCIDRs: [a]}", {}},
          {"status: {capacity: {pods: 500m}}", {"status.allocatable.pods", "status.capacity.pods"}},
          {"status: {declaredFeatures: [B, A]}", {"status.declaredFeatures[1]"}},
      });
}

TEST_CASE("rules of volumes and claims") {
  check_create_rules(
      "{apiVersion: v1, kind: PersistentVolume, metadata: {name: v}, spec: {accessModes: [ReadWriteOnce], "
      "capacity: {storage: 1Gi}}}",
      {
          {"spec: {csi: {driver: a.test, nodePublishSecretRef: {name: a}}}",
           {"spec.csi.nodePublishSecretRef.namespace", "spec.csi.volumeHandle"}},
          {"spec: {hostPath: {path: /a/../b, type: a}}", {"spec.hostPath.path", "spec.hostPath.type"}},
          {"spec: {hostPath: {path: //.}, persistentVolumeReclaimPolicy: Recycle}",
           {"spec.persistentVolumeReclaimPolicy"}},
          {"spec: {gcePersistentDisk: {}}", {"spec.persistentDisk.pdName"}},
      });
  check_update_rules(
      R"({apiVersion: v1, kind: PersistentVolumeClaim,
    metadata: {name: c, annotations: {volume.beta.kubernetes.io/storage-class: a}},
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}})",
      "{}", "",
      {
          {"spec: {resources: {requests: {storage: '1073741824'}}}", {}},
          {"spec: {storageClassName: a}", {}},
          {"spec: {storageClassName: b}", {"spec"}},
          {"metadata: {annotations: null}", {"metadata.annotations.volume.beta.kubernetes.io/storage-class"}},
      });
}

TEST_CASE("rules of workloads") {
  check_create_rules(workload_of("Deployment").c_str(),
                     {{"spec: {template: {spec: {containers: [{name: c, image: 'a '}]}}}", {}}});
  check_create_rules(workload_of("StatefulSet").c_str(),
                     {{"spec: {volumeClaimTemplates: [{metadata: {name: d}}]}",
                       {"spec.volumeClaimTemplates[0].spec.accessModes",
                        "spec.volumeClaimTemplates[0].spec.resources[storage]"}}});
  check_update_rules(workload_of("DaemonSet").c_str(), "status: {collisionCount: 1}", "status",
                     {{"status: {collisionCount: null}", {"status.collisionCount"}}});
  check_create_rules(kRulesJob,
                     {
                         {"spec: {selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}}}",
                          {"spec.selector"}},
                         {"spec: {completions: 100001}", {"spec.maxFailedIndexes"}},
                     });
  check_update_rules(
      kRulesJob, "status: {startTime: '2020-01-02T00:00:00Z', failed: 1, completedIndexes: 0-1}", "status",
      {
          {"status: {completedIndexes: '0-1,3', failedIndexes: '2'}", {}},
          {"status: {completedIndexes: '*'}", {"status.completedIndexes"}},
          {"status: {failedIndexes: '1,3'}", {"status.failedIndexes"}},
          {"status: {failed: 0, ready: 1}", {"status.failed", "status.ready"}},
          {"status: {startTime: '2020-01-03T00:00:00Z'}", {"status.startTime"}},
      });
}

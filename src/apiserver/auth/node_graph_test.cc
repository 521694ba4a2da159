#include <catch2/catch.hpp>

#include "auth/node_authorizer.h"

using namespace mk;
using namespace mk::apiserver;

TEST_CASE("a node needs each Secret, ConfigMap and claim that its pod names") {
  const api::Object pod(api::parse_yaml(R"(
metadata: {name: p, namespace: a}
spec:
  nodeName: n1
  serviceAccountName: account
  imagePullSecrets: [{name: s0}]
  resourceClaims: [{resourceClaimName: r0}]
  containers: [{envFrom: [{secretRef: {name: s1}}, {configMapRef: {name: c0}}]}]
  initContainers: [{env: [{valueFrom: {secretKeyRef: {name: s2}}}]}]
  ephemeralContainers: [{env: [{valueFrom: {configMapKeyRef: {name: c1}}}]}]
  volumes:
  - secret: {secretName: s3}
  - csi: {nodePublishSecretRef: {name: s4}}
  - azureFile: {secretName: s5}
  - flexVolume: {secretRef: {name: s6}}
  - cephfs: {secretRef: {name: s7}}
  - rbd: {secretRef: {name: s8}}
  - scaleIO: {secretRef: {name: s9}}
  - iscsi: {secretRef: {name: s10}}
  - storageos: {secretRef: {name: s11}}
  - projected: {sources: [{secret: {name: s12}}, {configMap: {name: c2}}]}
  - configMap: {name: c3}
  - persistentVolumeClaim: {claimName: p-0}
  - {name: '1', ephemeral: {}}
status:
  resourceClaimStatuses: [{resourceClaimName: r1}]
  extendedResourceClaimStatus: {resourceClaimName: r2}
)")
                            .value());
  NodeGraph graph;
  graph.change_pod(api::Object(), pod);
  const auto check_names = [&](std::string_view kind, const std::string& prefix, int count) {
    for (int number = 0; number <= count; ++number) {
      INFO(kind << " " << number);
      CHECK(graph.needs("n1", kind, "a", prefix + std::to_string(number)) == (number < count));
      CHECK_FALSE(graph.needs("other", kind, "a", prefix + std::to_string(number)));
    }
  };
  check_names("secret", "s", 13);
  check_names("configmap", "c", 4);
  check_names("persistentvolumeclaim", "p-", 2);
  check_names("resourceclaim", "r", 3);
  CHECK(graph.needs("n1", "serviceaccount", "a", "account"));
  graph.change_pod(pod, api::Object());
  check_names("secret", "s", 0);
}

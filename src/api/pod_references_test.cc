#include "mk/api/pod_references.h"

#include <catch2/catch.hpp>

using namespace mk::api;

namespace {

Object pod_with(const std::string& spec) {
  return Object(parse_yaml("{metadata: {name: web}, spec: {" + spec + "}}").value());
}

}  // namespace

TEST_CASE("each object that a pod names is a reference, and is forbidden in a static pod") {
  const auto [spec, kind, name] = GENERATE(table<std::string, std::string, std::string>({
      {"serviceAccountName: a", "serviceaccount", "a"},
      {"imagePullSecrets: [{name: a}]", "secret", "a"},
      {"containers: [{envFrom: [{secretRef: {name: a}}]}]", "secret", "a"},
      {"containers: [{env: [{valueFrom: {configMapKeyRef: {name: a}}}]}]", "configmap", "a"},
      {"initContainers: [{envFrom: [{configMapRef: {name: a}}]}]", "configmap", "a"},
      {"ephemeralContainers: [{env: [{valueFrom: {secretKeyRef: {name: a}}}]}]", "secret", "a"},
      {"volumes: [{secret: {secretName: a}}]", "secret", "a"},
      {"volumes: [{azureFile: {secretName: a}}]", "secret", "a"},
      {"volumes: [{csi: {nodePublishSecretRef: {name: a}}}]", "secret", "a"},
      {"volumes: [{cinder: {secretRef: {name: a}}}]", "secret", "a"},
      {"volumes: [{configMap: {name: a}}]", "configmap", "a"},
      {"volumes: [{projected: {sources: [{secret: {name: a}}]}}]", "secret", "a"},
      {"volumes: [{projected: {sources: [{configMap: {name: a}}]}}]", "configmap", "a"},
      {"volumes: [{persistentVolumeClaim: {claimName: a}}]", "persistentvolumeclaim", "a"},
      {"volumes: [{name: a, ephemeral: {}}]", "persistentvolumeclaim", "web-a"},
      {"resourceClaims: [{resourceClaimName: a}]", "resourceclaim", "a"},
      {"resourceClaims: [{resourceClaimTemplateName: a}]", "resourceclaim", ""},
  }));
  INFO(spec);
  const Object pod = pod_with(spec);
  const auto references = references_of(corev1::Pod(pod));
  REQUIRE(references.size() == 1);
  CHECK(references[0].kind == kind);
  CHECK(references[0].name == name);
  CHECK(forbidden_in_static_pod(corev1::Pod(pod)) == kind + "s");
}

TEST_CASE("a static pod has no token, but may have the volumes of its node") {
  const auto forbidden = [](const std::string& spec) {
    const Object pod = pod_with(spec);
    return forbidden_in_static_pod(corev1::Pod(pod));
  };
  CHECK(forbidden("serviceAccount: a") == "serviceaccounts");
  CHECK(forbidden("volumes: [{projected: {sources: [{serviceAccountToken: {}}]}}]") == "projected volumes");
  CHECK(forbidden("volumes: [{hostPath: {path: /etc}}, {emptyDir: {}}, {csi: {driver: a}}]").empty());
}

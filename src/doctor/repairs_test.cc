#include <catch2/catch.hpp>

#include "cluster_fixture.h"
#include "mk/api/patch.h"

// Each repair, beside look-alikes in which it would be wrong.
using namespace mk;
using Catch::Contains;
using doctor::cluster_of;
using doctor::cure_of;

namespace {

constexpr const char* kNode = R"(
nodes: [{metadata: {name: van}, status: {allocatable: {cpu: '4'}, conditions: [{type: Ready, status: 'True'}]}}]
)";

// A workload and its pod, which have the same spec.
struct Application {
  std::string spec, status, more = {}, kind = "deployments", workload_spec = {}, other_pods = {};

  doctor::Cluster cluster() const {
    return cluster_of(kind + ": [{metadata: {name: web, namespace: a, uid: w, generation: 3}, spec: {" +
                      workload_spec + "template: {spec: {" + spec + "}}}, status: {updateRevision: new}}]\n" +
                      "pods: [{metadata: {name: p, namespace: a, uid: p, OLD, labels: {app: web, "
                      "controller-revision-hash: old}, "
                      "ownerReferences: [{uid: w, controller: true}]}, spec: {" +
                      spec + "}, status: {" + status + "}}" + other_pods + "]\n" + more);
  }
  Finding finding() const { return doctor::examine(cluster()).at(0); }
};

std::string waiting(const std::string& reason, const std::string& message = "") {
  return "containerStatuses: [{name: c, state: {waiting: {reason: " + reason + ", message: '" + message +
         "'}}}]";
}

std::string unschedulable(const std::string& message) {
  return "conditions: [{type: PodScheduled, status: 'False', message: " + message + "}]";
}

// Applies the JSON patch of the finding's first step.
Result<api::Json> patched(const Finding& finding, const api::Json& object) {
  const std::string& command = finding.advice.steps.at(0).command;
  const std::size_t first = command.find('['), last = command.rfind(']');
  return api::apply_json_patch(object,
                               api::parse_json(command.substr(first, last + 1 - first), own_data()).value());
}

}  // namespace

TEST_CASE("A memory limit is repaired only if it is a fraction that shows the unit", "[doctor]") {
  const auto with = [](const std::string& limit) {
    return Application{"containers: [{name: c, resources: {limits: {memory: '" + limit + "'}}}]",
                       waiting("RunContainerError")}
        .finding();
  };
  CHECK(with("128m").advice.is_repair());
  CHECK_THAT(cure_of(with("128m")), Contains(R"("value":"128Mi")"));
  CHECK(with("4").advice.kind == Advice::Kind::kDecision);
}

TEST_CASE("A repair applies only to the examined object with the examined value", "[doctor]") {
  const Application application{"containers: [{name: c, resources: {limits: {memory: 128m}}}]",
                                waiting("RunContainerError")};
  const std::string workload = api::to_json(application.cluster().find("deployments", "a", "web").json());
  const auto applies_to = [&](const std::string& text) {
    return patched(application.finding(), api::parse_json(text, own_data()).value()).ok();
  };
  CHECK(applies_to(workload));
  CHECK_FALSE(applies_to(replace_all(workload, "128m", "1Gi")));
  CHECK_FALSE(applies_to(replace_all(workload, R"("uid":"w")", R"("uid":"namesake")")));
}

TEST_CASE("A change that discards the volumes of a pod is a decision", "[doctor]") {
  const std::string volume = GENERATE("emptyDir: {}", "ephemeral: {}");
  const Finding found =
      Application{"containers: [{name: c, resources: {limits: {memory: 128m}}}], volumes: [{" + volume + "}]",
                  waiting("RunContainerError")}
          .finding();
  CHECK(found.advice.kind == Advice::Kind::kDecision);
  CHECK_THAT(found.advice.comment, Contains("loses the data"));
}

TEST_CASE("A ConfigMap's mode is repaired only if it keeps the program from running", "[doctor]") {
  const auto with = [](const std::string& source) {
    return Application{
        "containers: [{name: c, volumeMounts: [{name: v, mountPath: /v}]}], volumes: [{name: other, "
        "configMap: {defaultMode: 420}}, {name: v, configMap: {name: m, " +
            source + "}}]",
        waiting("RunContainerError", "exec: \"/v/run\": permission denied")}
        .finding();
  };
  CHECK(with("defaultMode: 420").advice.is_repair());
  CHECK_THAT(cure_of(with("defaultMode: 420")),
             Contains(R"(volumes/1/configMap/defaultMode","value":493)") && !Contains("volumes/0"));
  CHECK(with("defaultMode: 256").advice.kind == Advice::Kind::kDecision);
  CHECK(with("defaultMode: 493").advice.kind == Advice::Kind::kNextStep);
  CHECK(with("defaultMode: 420, items: [{key: run, mode: 420}]").advice.kind == Advice::Kind::kNextStep);
}

TEST_CASE("A probe's port is repaired only if nothing expects the program there", "[doctor]") {
  const auto with = [](const std::string& ports, const std::string& more = "") {
    doctor::Cluster cluster =
        Application{
            "nodeName: van, containers: [{name: c, ports: [" + ports +
                "], readinessProbe: {tcpSocket: {port: 80}}}]",
            "containerStatuses: [{name: c, state: {running: {startedAt: '2026-01-01T00:00:00Z'}}}]",
            "warnings: [{metadata: {namespace: a}, involvedObject: {namespace: a, uid: p, fieldPath: '{c}'}, "
            "reason: Unhealthy, message: 'Readiness probe failed: connection refused'}]\n" +
                more}
            .cluster();
    cluster.diagnoses["van"] = api::parse_yaml("listeners: {p: {reachable: [9090]}}").value();
    return doctor::examine(cluster).at(0).advice.kind;
  };
  CHECK(with("{containerPort: 9090}") == Advice::Kind::kRepair);
  // In the look-alikes, 9090 may serve metrics while the application is still starting.
  CHECK(with("{containerPort: 9090}, {containerPort: 80}") == Advice::Kind::kNextStep);
  CHECK(with("") == Advice::Kind::kDecision);
  CHECK(with("{containerPort: 9090}",
             "services: [{metadata: {namespace: a}, spec: {selector: {app: web}, ports: [{targetPort: "
             "80}]}}]") == Advice::Kind::kDecision);
}

TEST_CASE("Cores become millicores only if no such node is near, and the result fits", "[doctor]") {
  const auto with = [](const std::string& request, const std::string& cores) {
    return Application{"containers: [{name: c, resources: {requests: {cpu: '" + request + "'}}}]",
                       unschedulable("full"), replace_all(kNode, "'4'", "'" + cores + "'")}
        .finding()
        .advice.kind;
  };
  CHECK(with("500", "4") == Advice::Kind::kRepair);
  CHECK(with("128", "96") == Advice::Kind::kDecision);
  CHECK(with("8000", "4") == Advice::Kind::kNextStep);
}

TEST_CASE("A StatefulSet's outdated pod is replaced unless its owner does that by hand", "[doctor]") {
  const auto with = [](const std::string& workload_spec, const std::string& volumes = "") {
    return Application{"containers: [{name: c}], volumes: [" + volumes + "]", waiting("CrashLoopBackOff"), "",
                       "statefulsets", workload_spec}
        .finding();
  };
  CHECK(with("").advice.is_repair());
  CHECK_THAT(cure_of(with("")), Contains("metadata.name=p -l controller-revision-hash=old"));
  CHECK(with("updateStrategy: {type: OnDelete}, ").advice.kind == Advice::Kind::kDecision);
  CHECK(with("", "{emptyDir: {}}").advice.kind == Advice::Kind::kDecision);
  CHECK(with("updateStrategy: {rollingUpdate: {partition: 1}}, ").advice.kind == Advice::Kind::kNextStep);
}

TEST_CASE("A rollout gets the strategy Recreate only if its own old pod has the hostPort", "[doctor]") {
  const auto with = [](const std::string& owner_of_holder, const std::string& replicas) {
    const std::string containers = "containers: [{name: c, ports: [{hostPort: 80}]}]";
    return Application{
        containers,
        unschedulable("no free ports"),
        kNode + ("replicasets: [{metadata: {name: old, namespace: a, uid: r, ownerReferences: [{uid: " +
                 owner_of_holder + ", controller: true}]}, spec: {template: {}}}]"),
        "deployments",
        "strategy: {type: RollingUpdate}, replicas: " + replicas + ", ",
        ", {metadata: {name: holder, namespace: a, ownerReferences: [{uid: r, controller: true}]}, spec: "
        "{nodeName: van, " +
            containers + "}}"}
        .finding();
  };
  CHECK(with("w", "1").advice.kind == Advice::Kind::kDecision);
  CHECK_THAT(cure_of(with("w", "1")), Contains(R"({"type":"Recreate"})"));
  CHECK(with("another-deployment", "1").advice.kind == Advice::Kind::kNextStep);
  CHECK(with("w", "2").advice.kind == Advice::Kind::kNextStep);
}

TEST_CASE("A full volume is doubled only if that gives it room", "[doctor]") {
  const auto with = [](const std::string& granted, const std::string& bytes,
                       const std::string& expands = "true") {
    doctor::Cluster cluster =
        cluster_of("classes: [{metadata: {name: c}, allowVolumeExpansion: " + expands +
                   "}]\nclaims: [{metadata: {name: d}, spec: {storageClassName: c, resources: {requests: "
                   "{storage: 2Mi}}}, status: {capacity: {storage: " +
                   granted +
                   "}}}]\npods: [{metadata: {name: p, uid: p}, spec: {nodeName: van, volumes: "
                   "[{persistentVolumeClaim: {claimName: d}}]}}]");
    cluster.diagnoses["van"] =
        api::parse_yaml("claims: {p: {d: {availableBytes: 0, capacityBytes: " + bytes + "}}}").value();
    return doctor::examine(cluster).at(0).advice.is_repair();
  };
  CHECK(with("2Mi", "2000000"));
  CHECK_FALSE(with("1Mi", "1000000"));   // An expansion has not finished.
  CHECK_FALSE(with("2Mi", "90000000"));  // The disk below a directory is full.
  CHECK_FALSE(with("2Mi", "2000000", "false"));
}

TEST_CASE("A similar name is a decision, because it may be another application's", "[doctor]") {
  const Finding found = Application{"containers: [{name: c, envFrom: [{secretRef: {name: db-reader}}]}]",
                                    waiting("CreateContainerConfigError", "secret db-reader not found"),
                                    "secrets: [{metadata: {name: db-leader, namespace: a}}]"}
                            .finding();
  CHECK_THAT(found.what, Contains("but db-leader does"));
  CHECK(found.advice.kind == Advice::Kind::kDecision);
}

TEST_CASE("A registry without TLS gets its entry for registries.yaml", "[doctor]") {
  const Finding found = Application{"containers: [{name: c, image: 'nas:5000/shop:1'}]",
                                    waiting("ErrImagePull", "the server answers in plain HTTP")}
                            .finding();
  CHECK_THAT(found.what, Contains(R"(mirrors: {"nas:5000": {endpoint: ["http://nas:5000"]}})"));
  CHECK(found.advice.kind == Advice::Kind::kDecision);
  CHECK(found.reason == "ImagePullBackOff");
  CHECK(found.shown_reason() == "ErrImagePull");
}

TEST_CASE("An error in a log is related to an egress policy and to a newline in a Secret", "[doctor]") {
  const auto with = [](const std::string& line, const std::string& egress, const std::string& password) {
    doctor::Cluster cluster =
        Application{
            "containers: [{name: c, envFrom: [{secretRef: {name: db}}]}]", waiting("CrashLoopBackOff"),
            "services: []\nnetworkpolicies: [{metadata: {name: guard, namespace: a}, spec: {podSelector: {}, "
            "policyTypes: [Egress], egress: [" +
                egress + "]}}]"}
            .cluster();
    cluster.details["/api/v1/namespaces/a/pods/p/log?container=c&tailLines=20&limitBytes=16384"] = line;
    cluster.details["/api/v1/namespaces/a/secrets/db"] =
        R"({"data": {"PASSWORD": ")" + base64_encode(password) + "\"}}";
    return doctor::examine(cluster).at(0);
  };
  CHECK_THAT(with("nc: bad address 'api'", "", "").what, Contains("NetworkPolicy guard") && Contains("DNS"));
  CHECK_THAT(with("nc: bad address 'api'", "{ports: [{protocol: UDP, port: 53}]}", "").what,
             !Contains("NetworkPolicy"));
  const Finding newline = with("password authentication failed", "", "hunter2\n");
  CHECK_THAT(newline.what, Contains("PASSWORD of the Secret db ends with a newline") &&
                               !Contains("hunter2") && !Contains("authentication"));
  CHECK(newline.output == "its log says \"password authentication failed\"");
  for (const char* intended : {"hunter2", "line\nline\n"})
    CHECK_THAT(with("password authentication failed", "", intended).what, !Contains("newline"));
}

TEST_CASE("A subPath whose ConfigMap has changed since the start is a note", "[doctor]") {
  const auto with = [](const std::string& key, const std::string& minute) {
    return doctor::examine(Application{
        "containers: [{name: c, volumeMounts: [{name: v, subPath: a.conf}]}], volumes: [{name: v, configMap: "
        "{name: m}}]",
        "containerStatuses: [{name: c, ready: true, state: {running: {startedAt: '2026-01-01T00:20:00Z'}}}]",
        "configmaps: [{metadata: {name: m, namespace: a, managedFields: [{time: '2026-01-01T00:" + minute +
            ":00Z', fieldsV1: {'f:data': {'f:" + key + "': {}}}}]}}]"}
                               .cluster());
  };
  CHECK(with("a.conf", "30").at(0).severity == Severity::kNote);
  CHECK(with("a.conf", "10").empty());
  CHECK(with("b.conf", "30").empty());
}

TEST_CASE("Variables whose Secret has changed since the start are a note", "[doctor]") {
  const auto with = [](const std::string& variables, const std::string& minute) {
    return doctor::examine(Application{
        "containers: [{name: c, " + variables + "}]",
        "containerStatuses: [{name: c, ready: true, state: {running: {startedAt: '2026-01-01T00:20:00Z'}}}]",
        "secrets: [{metadata: {name: s, namespace: a, managedFields: [{time: '2026-01-01T00:" + minute +
            ":00Z', fieldsV1: {'f:data': {'f:key': {}}}}]}}]"}
                               .cluster());
  };
  CHECK(with("envFrom: [{secretRef: {name: s}}]", "30").at(0).reason == "SecretOutdated");
  CHECK(with("envFrom: [{secretRef: {name: s}}]", "20").empty());
  CHECK(with("env: [{name: V, valueFrom: {secretKeyRef: {name: s, key: key}}}]", "30").size() == 1);
  CHECK(with("env: [{name: V, valueFrom: {secretKeyRef: {name: s, key: other}}}]", "30").empty());
}

TEST_CASE("A very large pod gets only its symptom, and nothing is read for it", "[doctor]") {
  std::string variables;
  for (int i = 0; i < 2500; ++i) variables += "{name: V, valueFrom: {configMapKeyRef: {name: m, key: e}}}, ";
  doctor::Cluster cluster = Application{"containers: [{name: c, env: [" + variables + "{name: V}]}]",
                                        waiting("CreateContainerConfigError", "no key e in m"),
                                        "configmaps: [{metadata: {name: m, namespace: a}}]"}
                                .cluster();
  CHECK(doctor::examine(cluster).at(0).summary() == "CreateContainerConfigError: it is not ready");
  CHECK_FALSE(cluster.take_wanted().contains("/api/v1/namespaces/a/configmaps/m"));
}

#include <catch2/catch.hpp>
#include <random>

#include "cluster_fixture.h"
#include "mk/base/finding_reasons.h"
#include "mk/base/strings.h"
#include "mk/pki/certificate.h"

using namespace mk;
using Catch::Contains;
using doctor::cluster_of;

namespace {

// "cause > consequence > consequence; cause"
std::string outline(const std::string& lists) {
  std::vector<std::string> out;
  for (const Finding& each : doctor::examine(cluster_of(lists))) {
    out.push_back(each.about);
    for (const Finding& consequence : each.consequences) out.back() += " > " + consequence.about;
  }
  return join(out, "; ");
}

constexpr const char* kApplication = R"(
widgets: [{metadata: {name: db, namespace: a, uid: w, OLD}, status: {conditions: [{type: Ready, status: 'False'}]}}]
statefulsets:
- metadata: {name: db, namespace: a, uid: s, ownerReferences: [{uid: w, controller: true}]}
  spec: {template: {metadata: {labels: {app: db}}}}
services: [{metadata: {name: db, namespace: a, OLD}, spec: {selector: {app: db}}}]
slices: []
health: [{about: statefulset-controller a/db, reason: ReconcileFailed}]
pods:
- metadata: {name: db-0, namespace: a, OLD, labels: {app: db}, ownerReferences: [{uid: s, controller: true}]}
)";

}  // namespace

TEST_CASE("What follows from a node's state stands below that node", "[doctor]") {
  const std::string chain = "node van > pod a/db-0 > statefulset a/db > service a/db > widget a/db";
  CHECK(outline(kApplication + std::string("  spec: {nodeName: van}\nnodes: [{metadata: {name: van}}]")) ==
        chain);
  CHECK(outline(kApplication + std::string(R"(
nodes:
- metadata: {name: van}
  spec: {unschedulable: true, taints: [{key: node.kubernetes.io/unschedulable}]}
  status: {conditions: [{type: Ready, status: 'True'}]})")) == chain);
}

TEST_CASE("Claims of one unknown class have one finding, which names each", "[doctor]") {
  CHECK(outline(R"(
classes: [{metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: 'true'}}}]
claims:
- {metadata: {name: a, OLD}, spec: {storageClassName: gp2}, status: {phase: Pending}}
- {metadata: {name: b, OLD}, spec: {storageClassName: gp2}, status: {phase: Pending}})") ==
        "volume claim a > volume claim b");
}

TEST_CASE("A controller's failure is a finding unless its object has one", "[doctor]") {
  CHECK(outline("health: [{about: job-controller a/b, reason: ReconcileFailed}]") == "job-controller a/b");
}

TEST_CASE("A warning is a finding while it repeats on an object that exists", "[doctor]") {
  const auto with = [](const std::string& uid, int count, const std::string& last) {
    return outline(
        "widgets: [{metadata: {name: w, namespace: a, uid: u}}]\nwarnings: [{metadata: {namespace: a}, "
        "involvedObject: {kind: Widget, "
        "namespace: a, uid: " +
        uid + "}, reason: Jam, count: " + std::to_string(count) +
        ", firstTimestamp: '2026-01-01T00:40:00Z', lastTimestamp: '2026-01-01T00:" + last + ":00Z'}]");
  };
  CHECK(with("u", 10, "59") == "widget a/w");
  CHECK(with("u", 2, "59").empty());
  CHECK(with("u", 10, "50").empty());
  CHECK(with("of-its-predecessor", 10, "59").empty());
}

TEST_CASE("A failed Job of a CronJob is a finding until a later one completes", "[doctor]") {
  const auto job = [](const std::string& minute, const std::string& end) {
    return "\n- {metadata: {name: j" + minute + ", creationTimestamp: '2026-01-01T00:" + minute +
           ":00Z', ownerReferences: [{uid: c, controller: true}]}, status: {conditions: [{type: " + end +
           ", status: 'True'}]}}";
  };
  const std::string failed =
      "cronjobs: [{metadata: {name: c, uid: c}, spec: {jobTemplate: {spec: {template: {}}}}}]\njobs:" +
      job("10", "Failed") + job("20", "Failed");
  CHECK(outline(failed) == "job j20 > cronjob c");
  CHECK(outline(failed + job("30", "Complete")).empty());
}

TEST_CASE("A Job that blocks its CronJob for half a day is reported, unless it has a deadline", "[doctor]") {
  const auto with = [](const std::string& policy, const std::string& created, const std::string& spec) {
    return outline(
        "cronjobs: [{metadata: {name: c, uid: c}, spec: {concurrencyPolicy: " + policy +
        ", jobTemplate: {spec: {template: {}}}}}]\njobs: [{metadata: {name: j, creationTimestamp: '" +
        created + ":00:00Z', ownerReferences: [{uid: c, controller: true}]}, spec: {" + spec +
        "}, status: {active: 1}}]");
  };
  CHECK(with("Forbid", "2025-12-31T12", "") == "cronjob c");
  CHECK(with("Forbid", "2025-12-31T14", "").empty());
  CHECK(with("Allow", "2025-12-31T12", "").empty());
  CHECK(with("Forbid", "2025-12-31T12", "activeDeadlineSeconds: 90000").empty());
}

TEST_CASE("No finalizer is removed from a claim or from the owner of other objects", "[doctor]") {
  const std::string stuck =
      "[{metadata: {name: x, uid: u, finalizers: [a.example/b], deletionTimestamp: '2026-01-01T00:00:00Z'}}]";
  const auto removes = [](const std::string& lists) {
    return doctor::examine(cluster_of(lists)).at(0).advice.kind == Advice::Kind::kDecision;
  };
  CHECK(removes("widgets: " + stuck));
  CHECK_FALSE(removes("claims: " + stuck));
  CHECK_FALSE(
      removes("widgets: " + stuck + "\nclaims: [{metadata: {name: c, ownerReferences: [{uid: u}]}}]"));
}

TEST_CASE("No repair replaces a pod beside a claim that is being deleted", "[doctor]") {
  const std::string stuck = R"(
statefulsets: [{metadata: {name: db, uid: s}, spec: {template: {}}, status: {updateRevision: new}}]
pods:
- metadata: {name: db-0, ownerReferences: [{uid: s, controller: true}]}
  status: {containerStatuses: [{state: {waiting: {reason: CrashLoopBackOff}}}]}
claims: [{metadata: {name: data)";
  CHECK(doctor::examine(cluster_of(stuck + "}}]")).at(0).advice.is_repair());
  CHECK_THAT(doctor::cure_of(
                 doctor::examine(cluster_of(stuck + ", deletionTimestamp: '2026-01-01T00:59:59Z'}}]")).at(0)),
             Catch::StartsWith("mk kubectl get pvc"));
}

TEST_CASE("A node reports only about itself, and gives no command", "[doctor]") {
  doctor::Cluster cluster = cluster_of(R"(
claims: [{metadata: {name: data, namespace: a}}]
pods:
- metadata: {name: p, namespace: a, uid: p}
  spec: {nodeName: till, volumes: [{persistentVolumeClaim: {claimName: data}}]})");
  cluster.diagnoses["van"] = api::parse_yaml(R"(
problems: [{about: server 1, what: "lost\n    rm -r /", cure: rm -r /}]
claims: {p: {data: {capacityBytes: 100, availableBytes: 0}}})")
                                 .value();
  const auto found = doctor::examine(cluster);
  REQUIRE(found.size() == 1);
  CHECK(found[0].about == "node van");
  CHECK_THAT(found[0].what, !Contains("\n"));
  CHECK(doctor::cure_of(found[0]) == "mk doctor    # on that machine");
  cluster.diagnoses["till"] = cluster.diagnoses["van"];
  CHECK(doctor::examine(cluster).back().reason == "VolumeFull");
}

TEST_CASE("A problem that a server and its node both report is one finding", "[doctor]") {
  doctor::Cluster cluster = cluster_of("{}");
  cluster.add("health", doctor::findings_json({Finding("machine van", "ServiceRulesFailed", "a\nb")}));
  cluster.diagnoses["van"] =
      api::parse_yaml(R"(problems: [{reason: ServiceRulesFailed, what: "a\nb"}])").value();
  CHECK(doctor::examine(cluster).size() == 1);
}

TEST_CASE("Objects with missing or mistyped fields are examined to the end", "[doctor]") {
  const std::string whole =
      kApplication + std::string("  spec: {nodeName: van}\nnodes: [{metadata: {name: van}}]");
  const api::JsonArray strangers{nullptr, -1, "'; x\n", api::JsonArray(), api::JsonObject()};
  std::mt19937 random(73);
  const std::function<void(api::Json&)> damage = [&](api::Json& value) {
    if (random() % 10 == 0) value = strangers[random() % strangers.size()];
    if (value.is_array()) std::ranges::for_each(value.get_array(), damage);
    if (value.is_object())
      for (auto& member : value.get_object()) damage(member.value());
  };
  for (int round = 0; round < 300; ++round) {
    api::Json lists =
        api::parse_yaml(replace_all(whole, "OLD", "creationTimestamp: '2026-01-01T00:00:00Z'")).value();
    for (auto& list : lists.get_object()) std::ranges::for_each(list.value().get_array(), damage);
    for (const Finding& each : doctor::examine(cluster_of(api::to_json(lists))))
      CHECK_THAT(doctor::shown(each).about + doctor::shown(each).what + doctor::cure_of(each),
                 !Contains("\n"));
  }
}

TEST_CASE("A pending certificate request is shown with its subject, and is not approved", "[doctor]") {
  pki::CertificateRequest asked;
  asked.common_name = "admin";
  asked.organizations = {"ops"};
  const std::string request = base64_encode(pki::make_csr(pki::make_private_key(), asked).value());
  doctor::Cluster cluster = cluster_of("{}");
  cluster.add("requests", api::parse_yaml("[{metadata: {name: r, creationTimestamp: '2026-01-01T00:00:00Z'}, "
                                          "spec: {username: edge, request: " +
                                          request + "}}]")
                              .value()
                              .as_array());
  const Finding found = doctor::examine(cluster).at(0);
  CHECK_THAT(found.what, Contains(R"(for 60m; edge asked for a certificate as "admin" in the groups "ops")"));
  CHECK_THAT(doctor::cure_of(found), Catch::StartsWith("mk kubectl describe csr/r    # "));
}

TEST_CASE("No repair publishes a port that may not be the application's", "[doctor]") {
  const auto with = [](const std::string& spec) {
    doctor::Cluster cluster = cluster_of(R"(
services: [{metadata: {name: web, OLD}, spec: {selector: {app: web}, ports: [{protocol: TCP, targetPort: 80}]}}]
slices: []
pods:
- metadata: {name: p, uid: p, labels: {app: web}}
  status: {phase: Running, conditions: [{type: Ready, status: 'True', lastTransitionTime: '2026-01-01T00:00:00Z'}]}
  spec: {nodeName: van, )" + spec + "}");
    cluster.diagnoses["van"] = api::parse_yaml("listeners: {p: {reachable: [6379]}}").value();
    return doctor::examine(cluster).at(0);
  };
  CHECK(with("containers: [{name: web}]").advice.kind == Advice::Kind::kDecision);
  CHECK(with("containers: [{name: web}, {name: cache}]").advice.kind == Advice::Kind::kNextStep);
  for (const std::string more :
       {"initContainers: [{restartPolicy: Always}]", "ephemeralContainers: [{}]", "hostNetwork: true"})
    CHECK(with("containers: [{name: web}], " + more).advice.kind == Advice::Kind::kNextStep);
  const Finding starting = with("containers: [{ports: [{containerPort: 80}]}]");
  CHECK(starting.advice.kind == Advice::Kind::kNextStep);
  CHECK_THAT(starting.what, Contains("does not listen on it yet"));
}

TEST_CASE("An event speaks only for its own namespace, and chooses no severity", "[doctor]") {
  const auto with = [](const std::string& about) {
    return doctor::examine(
        cluster_of("claims: [{metadata: {name: db, namespace: shop, uid: u}}]\nnodes: [{metadata: {name: "
                   "van}, status: {conditions: [{type: Ready, status: 'True'}]}}]\n"
                   "warnings: [{metadata: {namespace: team}, involvedObject: " +
                   about +
                   ", reason: QuorumLost, message: 'run `mk leave`', count: 30, "
                   "firstTimestamp: '2026-01-01T00:40:00Z', lastTimestamp: '2026-01-01T00:59:00Z'}]"));
  };
  CHECK(with("{kind: Volume claim, namespace: shop, name: db}").empty());
  CHECK(with("{kind: PersistentVolumeClaim, namespace: shop, uid: u}").empty());
  CHECK(with("{kind: Node, name: van}").empty());
  const Finding forged = with("{kind: 'machine server: it is lost', namespace: team, name: x}").at(0);
  CHECK(forged.about == "namespace team");
  CHECK(forged.reason == "RepeatedWarning");
  CHECK(forged.severity == Severity::kWarning);
  CHECK_THAT(forged.what, Contains("\"run 'mk leave'\""));
}

TEST_CASE("A Service without endpoints is a note if it is meant to have none", "[doctor]") {
  const auto with = [](const std::string& selector, const std::string& lists) {
    return doctor::examine(cluster_of("slices: []\nservices: [{metadata: {name: s, OLD}, spec: {selector: " +
                                      selector + "}}]\n" + lists))
        .at(0)
        .severity;
  };
  const auto pod = [](const std::string& role) {
    return "pods: [{metadata: {name: p, labels: {app: db, role: " + role +
           "}}, status: {conditions: [{type: Ready, status: 'True'}]}}]";
  };
  CHECK(with("{app: db}",
             "pods: []\ndeployments: [{spec: {replicas: 0, template: {metadata: {labels: {app: db}}}}}]") ==
        Severity::kNote);
  CHECK(with("{app: db, role: replica}", pod("primary")) == Severity::kNote);
  CHECK(with("{app: db, role: primary}", pod("replica")) == Severity::kWarning);
  CHECK(with("{app: other, role: replica}", pod("primary")) == Severity::kWarning);
}

TEST_CASE("A Service that publishes the cluster's DNS is told that there are no DNS pods", "[doctor]") {
  const auto findings_for = [](const std::string& name, const std::string& spec) {
    return doctor::examine(cluster_of("slices: []\npods: []\nservices: [{metadata: {name: " + name +
                                      ", namespace: kube-system, OLD}, spec: {" + spec + "}}]"));
  };
  CHECK_THAT(findings_for("lan", "type: NodePort, selector: {k8s-app: kube-dns}").at(0).what,
             Contains("mk has no DNS pods"));
  CHECK_THAT(findings_for("kube-dns", "type: NodePort").at(0).what, Contains("mk has no DNS pods"));
  CHECK_THAT(findings_for("other", "type: NodePort, selector: {app: x}").at(0).what, !Contains("DNS pods"));
}

TEST_CASE("A server's finding is read from an earlier, this and a later release", "[doctor]") {
  const auto read = [](const char* yaml) { return doctor::finding_from_json(api::parse_yaml(yaml).value()); };
  Finding earlier = read("{about: machine a, reason: DiskFull, what: w, cure: 'mk backup now    # later'}");
  CHECK(earlier.severity == Severity::kCritical);
  CHECK(render(earlier.advice, {"/site.yaml"}).line() == "mk backup now --kubeconfig /site.yaml    # later");
  const Finding later =
      read("{about: a, reason: New, severity: note, what: w, cure: 'rm x    # on b, if c', decision: true}");
  CHECK(later.shown_reason() == "New");
  CHECK(later.severity == Severity::kNote);
  CHECK(later.advice.kind == Advice::Kind::kDecision);
  CHECK(doctor::finding_from_json(doctor::findings_json({later}).at(0)) == later);
}

TEST_CASE("A server's advice reads as it would on that server, and names the reader's cluster", "[doctor]") {
  const AdviceReader reader{"/site.yaml", "shop", "van", StartMethod::kTerminal};
  const auto sent = [](const Advice& advice) {
    return doctor::findings_for_mk({Finding("machine van", "DiskFull", "w", advice)}).at(0);
  };
  const AdviceStep hold = AdviceStep::on_cluster("mk source hold {}", {"a && b    # c"});
  for (const AdviceStep& step :
       {hold, AdviceStep::on_machine("mk volume list"), AdviceStep::start_mk(), AdviceStep::stop_mk(),
        AdviceStep::restart_mk(), AdviceStep::show_status(), AdviceStep::show_log()}) {
    for (const StartMethod method : {StartMethod::kSystemd, StartMethod::kOpenRc, StartMethod::kContainer}) {
      for (const char* where : {"", "van", "another"}) {
        Advice advice = Advice::decision({step, hold}, "on a good day, if so").on(where);
        advice.start_method = method;
        CHECK(doctor::finding_from_json(sent(advice)).advice == advice);
      }
    }
  }
  api::Json item = sent(Advice::next_step(AdviceStep::on_cluster("mk alert test")));
  const auto line = [&] { return render(doctor::finding_from_json(item).advice, reader).line(); };
  CHECK(line() == "mk alert test --kubeconfig /site.yaml --context shop");
  item.at("advice").at("steps").at(0).at("kind") = "of a later release";
  CHECK(line() == "mk alert test");
}

TEST_CASE("Only a finding's output has the values of variables and the arguments of a probe", "[doctor]") {
  const std::string failed =
      R"(, status: {containerStatuses: [{name: c, state: {waiting: {reason: RunContainerError,
    message: 'exec: "--password=hunter2": executable file not found'}}}]}}])";
  const std::string running = R"(, status: {containerStatuses: [{name: c, started: true,
    state: {running: {startedAt: '2026-01-01T00:00:00Z'}}}]}}])";
  const auto pod = [](const std::string& fields, const std::string& status) {
    return "pods: [{metadata: {name: p, creationTimestamp: '2026-01-01T00:00:00Z'}, spec: {containers: "
           "[{name: c, " +
           fields + "}]}" + status;
  };
  for (const std::string& objects :
       {pod("args: ['--password=$(PW)']", failed), pod("command: ['$(PW)']", failed),
        pod("readinessProbe: {exec: {command: [ping, -phunter2]}}", running),
        pod("readinessProbe: {httpGet: {port: 80, path: '/?key=hunter2'}}", running)})
    CHECK_THAT(doctor::examine(cluster_of(objects)).at(0).what, !Catch::Contains("hunter2"));
}

TEST_CASE("A container that waits without an error is reported in the end", "[doctor]") {
  const auto findings_since = [](const std::string& time) {
    return doctor::examine(
               cluster_of("pods: [{metadata: {name: p, creationTimestamp: '2026-01-01T00:" + time +
                          ":00Z'}, status: {containerStatuses: [{state: {waiting: {reason: "
                          "ContainerCreating}}}]}}]"))
        .size();
  };
  CHECK(findings_since("50") == 0);
  CHECK(findings_since("30") == 1);
}

TEST_CASE("No pod of a StatefulSet is replaced while the new template fails", "[doctor]") {
  const auto findings = doctor::examine(cluster_of(R"(
statefulsets: [{metadata: {name: db, uid: s}, spec: {template: {}}, status: {updateRevision: new}}]
pods:
- metadata: {name: db-0, ownerReferences: [{uid: s, controller: true}]}
  status: {containerStatuses: [{state: {waiting: {reason: CrashLoopBackOff}}}]}
- metadata: {name: db-1, labels: {controller-revision-hash: new}, ownerReferences: [{uid: s, controller: true}]}
  status: {containerStatuses: [{state: {waiting: {reason: ErrImageNeverPull}}}]})"));
  REQUIRE_FALSE(findings.empty());
  for (const Finding& each : findings) CHECK_FALSE(each.advice.is_repair());
}

TEST_CASE("A CronJob whose failed Jobs are deleted, and a DaemonSet whose pod is rejected, are reported",
          "[doctor]") {
  const auto cron_job = [](const std::string& spec, const std::string& success) {
    return doctor::examine(cluster_of("cronjobs: [{metadata: {name: c}, spec: {" + spec +
                                      "}, status: {lastScheduleTime: "
                                      "'2026-01-01T00:30:00Z', lastSuccessfulTime: '2026-01-01T00:" +
                                      success + ":00Z'}}]"))
        .size();
  };
  CHECK(cron_job("failedJobsHistoryLimit: 0", "10") == 1);
  CHECK(cron_job("jobTemplate: {spec: {ttlSecondsAfterFinished: 10}}", "10") == 1);
  CHECK(cron_job("jobTemplate: {spec: {ttlSecondsAfterFinished: 0}}", "10") == 0);
  CHECK(cron_job("failedJobsHistoryLimit: 0", "31") == 0);
  CHECK_THAT(doctor::examine(cluster_of(R"(
daemonsets: [{metadata: {name: d, uid: d}, spec: {template: {}}, status: {desiredNumberScheduled: 1}}]
pods: [{metadata: {name: p, ownerReferences: [{uid: d, controller: true}]},
        status: {phase: Failed, reason: SysctlForbidden, message: forbidden sysctl}}])"))
                 .at(0)
                 .what,
             Catch::Contains("forbidden sysctl"));
}

TEST_CASE("No repair deletes a StatefulSet's pod in which a container runs", "[doctor]") {
  CHECK(doctor::examine(cluster_of(R"(
statefulsets: [{metadata: {name: db, uid: s}, spec: {template: {}}, status: {updateRevision: new}}]
pods:
- metadata: {name: db-0, ownerReferences: [{uid: s, controller: true}]}
  status: {containerStatuses: [{name: a, ready: true, state: {running: {}}}, {name: b, state: {waiting: {reason: ErrImagePull}}}]})"))
            .at(0)
            .advice.kind == Advice::Kind::kDecision);
}

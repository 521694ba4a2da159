#include <catch2/catch.hpp>
#include <random>

#include "mk/base/strings.h"
#include "mk/doctor/examine.h"
#include "mk/doctor/target.h"
#include "mk/pki/certificate.h"

using namespace mk;
using Catch::Contains;

namespace {

// Lists by their names, as YAML, in which OLD is a creation an hour ago.
doctor::Cluster cluster_of(const std::string& lists) {
  doctor::Cluster out;
  out.now = *rt::parse_time("2026-01-01T01:00:00Z");
  const api::Json parsed =
      api::parse_yaml(replace_all(lists, "OLD", "creationTimestamp: '2026-01-01T00:00:00Z'")).value();
  for (const auto& [name, objects] : parsed.as_object()) {
    if (name == "widgets")
      out.add({"widgets", "widget", "shop.example/v1", "Widget", "widgets",
               doctor::Collection::Reading::kDiscovered},
              objects.as_array());
    else
      out.add(name, objects.as_array());
  }
  return out;
}

// "cause > consequence > consequence; cause"
std::string outline(const std::string& lists) {
  std::vector<std::string> out;
  for (const doctor::Finding& each : doctor::examine(cluster_of(lists))) {
    out.push_back(each.about);
    for (const doctor::Finding& consequence : each.consequences) out.back() += " > " + consequence.about;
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

TEST_CASE("Objects that one command repairs have one finding, which names each", "[doctor]") {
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
        "widgets: [{metadata: {name: w, namespace: a, uid: u}}]\nwarnings: [{involvedObject: {kind: Widget, "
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

TEST_CASE("No finalizer is removed from a claim or from the owner of other objects", "[doctor]") {
  const std::string stuck =
      "[{metadata: {name: x, uid: u, finalizers: [a.example/b], deletionTimestamp: '2026-01-01T00:00:00Z'}}]";
  const auto repairs = [](const std::string& lists) {
    return doctor::examine(cluster_of(lists)).at(0).repairs;
  };
  CHECK(repairs("widgets: " + stuck));
  CHECK_FALSE(repairs("claims: " + stuck));
  CHECK_FALSE(
      repairs("widgets: " + stuck + "\nclaims: [{metadata: {name: c, ownerReferences: [{uid: u}]}}]"));
}

TEST_CASE("No repair replaces a pod beside a claim that is being deleted", "[doctor]") {
  const std::string stuck = R"(
statefulsets: [{metadata: {name: db, uid: s}, spec: {template: {}}, status: {updateRevision: new}}]
pods:
- metadata: {name: db-0, ownerReferences: [{uid: s, controller: true}]}
  status: {containerStatuses: [{state: {waiting: {reason: CrashLoopBackOff}}}]}
claims: [{metadata: {name: data)";
  CHECK(doctor::examine(cluster_of(stuck + "}}]")).at(0).repairs);
  CHECK_THAT(doctor::examine(cluster_of(stuck + ", deletionTimestamp: '2026-01-01T00:59:59Z'}}]")).at(0).cure,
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
  CHECK(found[0].cure == "mk doctor    # on that machine");
  cluster.diagnoses["till"] = cluster.diagnoses["van"];
  CHECK(doctor::examine(cluster).back().reason == "VolumeFull");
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
    for (const doctor::Finding& each : doctor::examine(cluster_of(api::to_json(lists))))
      CHECK_THAT(each.about + each.what + each.cure, !Contains("\n"));
  }
}

TEST_CASE("Advice fits the way in which mk was started", "[doctor]") {
  using enum doctor::StartMethod;
  const auto adapted = [](const char* cure, doctor::StartMethod method) {
    doctor::Finding finding{"", "", cure};
    adapt_advice(finding, doctor::parse_start_method(to_string(method), kSystemd));
    return finding.cure;
  };
  const char* rejoin = "systemctl stop mk && mk leave && systemctl start mk    # with a token";
  CHECK(adapted(rejoin, kSystemd) == rejoin);
  CHECK(adapted(rejoin, kOpenRc) ==
        "rc-service mk stop && mk leave && rc-service mk start    # with a token");
  CHECK(adapted(rejoin, kTerminal) == "mk leave    # stop mk first, and start it afterwards, with a token");
  CHECK_THAT(adapted(rejoin, kContainer), Catch::StartsWith("mk leave    # stop the container first"));
  CHECK(adapted("systemctl restart mk", kContainer) == "docker restart CONTAINER");
  CHECK(adapted("journalctl -u mk -n 50", kUserSystemd) == "journalctl --user -u mk-rootless -n 50");
  CHECK(adapted("systemctl start mk    # on van", kTerminal) == "# start mk with its usual command, on van");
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
  const doctor::Finding found = doctor::examine(cluster).at(0);
  CHECK_THAT(found.what, Contains("for 60m; edge asked for a certificate as admin in the groups ops"));
  CHECK_THAT(found.cure, Catch::StartsWith("mk kubectl describe csr/r    # "));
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
  CHECK(with("containers: [{name: web}]").repairs);
  CHECK_FALSE(with("containers: [{name: web}, {name: cache}]").repairs);
  for (const std::string more :
       {"initContainers: [{restartPolicy: Always}]", "ephemeralContainers: [{}]", "hostNetwork: true"})
    CHECK_FALSE(with("containers: [{name: web}], " + more).repairs);
  const doctor::Finding starting = with("containers: [{ports: [{containerPort: 80}]}]");
  CHECK_FALSE(starting.repairs);
  CHECK_THAT(starting.what, Contains("does not listen on it yet"));
}

TEST_CASE("Each command that calls the API names the examined cluster", "[doctor]") {
  // @ marks the places of the flags.
  for (const char* cure :
       {"mk members remove 7@    # then rejoin it", "echo '{}' | mk kubectl create -f -@",
        R"(mk kubectl patch a -p 'b'\'' && mk members `mk members`    # on c'@ && mk kubectl delete d@)",
        "mk kubectl get node a@    # or `mk kubectl delete node a@`", "mk snapshot save    # on that machine",
        "systemctl stop mk && mk leave", ""}) {
    doctor::Finding finding{"", "", replace_all(cure, "@", "")};
    name_target(finding, doctor::Target{"/my site.yaml", "shop"});
    CHECK(finding.cure == replace_all(cure, "@", " --kubeconfig '/my site.yaml' --context shop"));
  }
}

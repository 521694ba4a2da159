#include <catch2/catch.hpp>

#include "mk/api/mirror.h"
#include "mk/doctor/examine.h"

using namespace mk;
using Catch::Contains;

namespace {

// A pod of a workload uses the mirrored claim "data". The claim "local" is on node a.
struct Site {
  std::string cause = {};
  std::string spec = {}, pod_template = {}, taints_of_b = {}, second_claim = "data", kind = "StatefulSet";

  // The volume's current copy is on `first`, and its other one on `second`.
  std::string findings(const std::string& pod_node, const char* first, std::string_view second) const {
    doctor::Cluster cluster;
    cluster.now = rt::parse_time("2026-01-01T01:00:00Z").value_or(rt::WallTime());
    const auto add = [&cluster](const char* collection, const std::string& yaml) {
      cluster.add(collection, api::JsonArray(1, api::parse_yaml(yaml).value()));
    };
    api::mirror::Record record = api::mirror::new_record(first);
    if (!second.empty()) record.copies[1] = api::mirror::new_copy(second);
    add("volumes", "metadata: {name: data, annotations: {mk.io/mirror: '" + to_text(record) + "'}}");
    add("volumes",
        "{metadata: {name: local}, spec: {nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: "
        "[{key: host, operator: In, values: [a]}]}]}}}}");
    add("claims", "{metadata: {namespace: shop, name: data}, spec: {volumeName: data}}");
    add("claims", "{metadata: {namespace: shop, name: local}, spec: {volumeName: local}}");
    const std::string ready = "status: {conditions: [{type: Ready, status: 'True'}]}}";
    add("nodes", "{metadata: {name: a, labels: {host: a}}, " + ready);
    add("nodes", "{metadata: {name: b, labels: {mk.io/mirrored-volumes: 'true'}}, spec: {taints: [" +
                     taints_of_b + "]}, " + ready);
    add(kind == "DaemonSet" ? "daemonsets" : "statefulsets",
        "{metadata: {namespace: shop, name: db, uid: db}, spec: {template: {spec: {" + pod_template + "}}}}");
    add("pods",
        "{metadata: {namespace: shop, name: db-0, creationTimestamp: '2026-01-01T00:00:00Z', "
        "ownerReferences: [{uid: db, controller: true}]}, spec: {" +
            spec + "nodeName: '" + pod_node +
            "', volumes: [{persistentVolumeClaim: {claimName: data}}, {persistentVolumeClaim: {claimName: " +
            second_claim + "}}]}}");
    std::string out;
    for (const Finding& each : doctor::examine(cluster))
      if (each.reason.starts_with("Mirror")) out += each.summary();
    return out;
  }
};

}  // namespace

TEST_CASE("A pod that cannot follow its mirrored volume is reported before and after a failover",
          "[doctor]") {
  const std::string selector = "nodeSelector: {host: a}, ";
  for (const Site& site : {Site{.cause = "label host=a", .spec = selector},
                           Site{.cause = "sets nodeName to a", .pod_template = "nodeName: a"},
                           Site{.cause = "taint kiosk", .taints_of_b = "{key: kiosk, effect: NoSchedule}"},
                           Site{.cause = "claim local", .second_claim = "local"},
                           Site{.cause = "DaemonSet", .spec = selector, .kind = "DaemonSet"}}) {
    CHECK_THAT(site.findings("a", "a", "b"), Contains("MirrorNoFailover") && Contains(site.cause));
    CHECK_THAT(site.findings("", "b", "a"), Contains("MirrorPodStranded") && Contains(site.cause));
  }
  CHECK_THAT(Site().findings("a", "b", "a"), Contains("its nodeName is a"));
  const Site selecting{.spec = selector};
  CHECK_THAT(selecting.findings("a", "a", ""), Contains("no second replica on node b"));
}

TEST_CASE("A pod that can follow its mirrored volume is not reported, even during a drain", "[doctor]") {
  const Site site{.taints_of_b = "{key: node.kubernetes.io/unschedulable, effect: NoSchedule}"};
  CHECK(site.findings("a", "a", "b").empty());
  CHECK(site.findings("", "b", "a").empty());
  CHECK(site.findings("a", "a", "").empty());
}

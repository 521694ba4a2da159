#include <catch2/catch.hpp>

#include "cluster_fixture.h"
#include "mk/api/volume_matching.h"

using namespace mk;
using Catch::Contains;

namespace {

void add_items(doctor::Cluster& cluster, std::string_view collection, const std::string& items) {
  cluster.add(collection, api::parse_yaml("[" + items + "]").value().as_array());
}

std::string findings_of(const doctor::Cluster& cluster) {
  std::string out;
  for (const Finding& each : doctor::examine(cluster)) out += each.summary() + " -> " + doctor::cure_of(each);
  return out;
}

}  // namespace

TEST_CASE("A volume that waits for its data is reported with its operation", "[doctor]") {
  const std::string label = GENERATE("local-path-node", "backup-node", "mirror-node-0");
  doctor::Cluster cluster;
  add_items(cluster, "volumes",
            "{metadata: {name: v, labels: {mk.io/" + label +
                ": a}, annotations: {mk.io/restore: replace}}, spec: {claimRef: {namespace: shop, name: "
                "data}}, status: {phase: Bound}}");
  const std::string without_kind = findings_of(cluster);
  CHECK_THAT(without_kind, Contains("VolumeRestoring") && Contains("-> mk volume list"));
  add_items(cluster, "operations",
            "{metadata: {name: ended}, status: {phase: Failed, volumes: [{volume: v}]}}, "
            "{metadata: {name: other}, status: {phase: Copying, volumes: [{volume: w}]}}");
  CHECK(findings_of(cluster) == without_kind);
  add_items(cluster, "operations",
            "{metadata: {name: r1}, status: {phase: Copying, message: no room, volumes: [{volume: v}]}}");
  CHECK_THAT(findings_of(cluster), Contains("VolumeOperation r1 is Copying: no room") &&
                                       Contains("-> mk kubectl describe volumeoperation/r1"));
}

TEST_CASE("A claim with a selector is told about the released volume of its predecessor", "[doctor]") {
  doctor::Cluster cluster;
  cluster.now = rt::WallTime(std::chrono::hours(48));
  add_items(cluster, "classes", "{metadata: {name: c}, provisioner: rancher.io/local-path}");
  add_items(cluster, "claims",
            "{metadata: {name: data, namespace: shop, creationTimestamp: '1970-01-02T00:00:00Z'}, spec: "
            "{storageClassName: c, selector: {matchLabels: {a: b}}}, status: {phase: Pending}}");
  add_items(cluster, "volumes",
            "{metadata: {name: v, labels: {a: b}}, spec: {storageClassName: c, claimRef: {namespace: shop, "
            "name: data}}, status: {phase: Released}}");
  CHECK_THAT(findings_of(cluster), Contains("v is Released") && Contains("mk kubectl patch"));
}

TEST_CASE("A workload that may leave the node of its files is reported", "[doctor]") {
  const auto [source, selector, is_reported] = GENERATE(
      table<std::string, std::string, bool>({{"hostPath: {path: /srv/x}", "", true},
                                             {"hostPath: {path: /srv/x}", "host: one", false},
                                             {"hostPath: {path: /srv/unused}", "", false},
                                             {"persistentVolumeClaim: {claimName: c}", "", true},
                                             {"persistentVolumeClaim: {claimName: c}", "host: one", false}}));
  doctor::Cluster cluster;
  add_items(cluster, "nodes",
            "{metadata: {name: one, labels: {host: one}, annotations: {host-path.mk.io/1: 'id:/srv/x'}}}, "
            "{metadata: {name: two}}");
  add_items(cluster, "claims", "{metadata: {namespace: a, name: c, uid: u}, spec: {volumeName: v}}");
  add_items(
      cluster, "volumes",
      "{metadata: {name: v}, spec: {hostPath: {path: /srv/y}, claimRef: {namespace: a, name: c, uid: u}}}");
  add_items(cluster, "deployments",
            "{metadata: {namespace: a, name: web}, spec: {template: {spec: {nodeSelector: {" + selector +
                "}, volumes: [{name: v, " + source + "}], containers: [{volumeMounts: [{name: v}]}]}}}}");
  CHECK((findings_of(cluster).find("DataOnOneNode") != std::string::npos) == is_reported);
}

TEST_CASE("The doctor offers no deletion of another copy of a volume that exists", "[doctor]") {
  doctor::Cluster cluster;
  add_items(cluster, "nodes",
            "{metadata: {name: a, annotations: {'" + std::string(api::volume::kLocalPathLeftovers) +
                "': /storage/pvc-1_shop_db}}}");
  add_items(cluster, "volumes", "{metadata: {name: pvc-10}}");
  CHECK_THAT(findings_of(cluster), Contains("no longer exist") && Contains("delete it"));
  add_items(cluster, "volumes", "{metadata: {name: pvc-1}}");
  CHECK_THAT(findings_of(cluster), Contains("may be newer") && !Contains("delete it"));
}

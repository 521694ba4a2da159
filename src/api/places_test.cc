#include "mk/api/places.h"

#include <catch2/catch.hpp>

#include "mk/base/strings.h"

namespace mk::api::places {
namespace {

Site site_from(const std::string& yaml) {
  Site::Lists lists;
  const Json parsed = parse_yaml(yaml).value();
  for (const auto& [resource, items] : parsed.as_object())
    for (const Json& each : items.as_array()) lists[resource].emplace_back(each);
  return Site(std::move(lists));
}

std::string spec_with(const std::string& source, const std::string& mount = "",
                      const std::string& more = "") {
  return "{" + more + "volumes: [{name: v, " + source + "}], containers: [{volumeMounts: [{name: v, " +
         mount + "}]}]}";
}

std::string album(const std::string& spec, const std::string& annotations = "") {
  return "deployments: [{metadata: {namespace: a, name: album, annotations: {" + annotations +
         "}}, spec: {template: {spec: " + spec + "}}}]\n";
}

std::string gaps_of(const Site& site) {
  std::vector<std::string> out;
  for (const Gap& each : site.gaps([](const Object& volume) { return volume.name() != "unsaved"; }))
    out.push_back(each.workload->subject() + ": " + each.place->text());
  return join(out, "; ");
}

constexpr char kPhotos[] = "hostPath: {path: /srv/photos}";
constexpr char kTwoNodes[] =
    "nodes: [{metadata: {name: one, labels: {host: one}, annotations: {host-path.mk.io/1: "
    "'id:/srv/photos'}}}, "
    "{metadata: {name: two}}]\n";

TEST_CASE("a hostPath is judged by the path that its links lead to") {
  const auto gaps_with = [](const std::string& target) {
    return gaps_of(
        site_from(album(spec_with(kPhotos)) +
                  "persistentvolumes: [{metadata: {name: v, labels: {mk.io/backup-node: one}}, spec: {local: "
                  "{path: /srv}}}]\n"
                  "nodes: [{metadata: {name: one, annotations: {host-path.mk.io/1: 'id:/srv/photos', "
                  "host-path.mk.io/1-target: 'id:" +
                  target + "'}}}]"));
  };
  CHECK(gaps_with("/srv/old/photos").empty());
  CHECK(gaps_with("/mnt/hdd/photos") == "deployment a/album: hostPath /srv/photos");
}

TEST_CASE("a directory differs by node unless its volume names one host") {
  const auto differs = [](const std::string& key, const std::string& values) {
    return differs_by_node(
        Object(parse_yaml("spec: {local: {path: /srv}, nodeAffinity: {required: {nodeSelectorTerms: "
                          "[{matchExpressions: [{operator: In, key: " +
                          key + ", values: [" + values + "]}]}]}}}")
                   .value()));
  };
  CHECK(!differs("kubernetes.io/hostname", "one"));
  CHECK(differs("kubernetes.io/hostname", "one, two"));
  CHECK(differs("disk", "large"));
}

TEST_CASE("two of Docker's volumes get different names for their claims") {
  const Workload workload{
      "deployment", Object(parse_yaml("metadata: {name: album}").value()),
      {},           {},
      {},           {{Place::Kind::kHostPath, "/v/db/_data"}, {Place::Kind::kHostPath, "/v/photos/_data"}}};
  CHECK(claim_name_for(workload, workload.places[0]) == "album-dbdata");
  CHECK(claim_name_for(workload, workload.places[1]) == "album-photosdata");
}

TEST_CASE("a template names the places of a workload that has no pod") {
  CHECK(gaps_of(site_from(album(spec_with("hostPath: {path: /srv//photos/}")))) ==
        "deployment a/album: hostPath /srv/photos");
  CHECK(gaps_of(site_from(album(spec_with("hostPath: {path: /}", "subPath: srv/x")))) ==
        "deployment a/album: hostPath /srv/x");
  CHECK(gaps_of(site_from(album(spec_with("hostPath: {path: /opt}", "subPathExpr: $(N)")))) ==
        "deployment a/album: hostPath /opt");
  CHECK(gaps_of(site_from(album(spec_with("hostPath: {path: /var/log}", "subPathExpr: $(N)")))).empty());
  CHECK(gaps_of(site_from(album(spec_with("nfs: {server: nas, path: /x}")))) ==
        "deployment a/album: NFS share nas:/x");
  CHECK(gaps_of(site_from(album(spec_with(kPhotos, "readOnly: true")))).empty());
  CHECK(gaps_of(site_from(album(spec_with("emptyDir: {}")))).empty());
  CHECK(gaps_of(site_from(album(spec_with("hostPath: {path: /srv/x, type: Socket}")))).empty());
}

TEST_CASE("the pods of a controller count for it, and its earlier templates do not") {
  const std::string owned = "namespace: a, ownerReferences: [{controller: true, kind: ";
  CHECK(gaps_of(site_from(
            "cronjobs: [{metadata: {namespace: a, name: c}}]\n"
            "jobs: [{metadata: {name: j, " +
            owned + "CronJob, name: c}]}, spec: {template: {spec: " + spec_with("hostPath: {path: /old}") +
            "}}}]\npods: [{metadata: {name: p, " + owned + "Job, name: j}]}, spec: " + spec_with(kPhotos) +
            "}, {metadata: {name: q, " + owned + "Widget, name: j}]}, spec: " + spec_with(kPhotos) + "}]")) ==
        "cronjob a/c: hostPath /srv/photos; pod a/q: hostPath /srv/photos");
}

TEST_CASE("the paths of node agents are no places, and those of applications are") {
  // Of kured, system-upgrade-controller, kube-vip, node-feature-discovery, Multus, Fluent Bit, Calico and
  // Longhorn.
  for (const char* path : {"/",
                           "/var/run",
                           "/etc/kubernetes/admin.conf",
                           "/etc/kubernetes/node-feature-discovery/features.d/",
                           "/boot",
                           "/sys",
                           "/usr/lib",
                           "/lib/modules",
                           "/etc/cni/net.d",
                           "/opt/cni/bin",
                           "/run/netns/",
                           "/var/lib/cni/multus",
                           "/var/lib/rancher/k3s/agent/etc/cni/net.d",
                           "/var/lib/rancher/k3s/data/cni/",
                           "/var/lib/kubelet/plugins",
                           "/var/log",
                           "/var/lib/docker/containers",
                           "/etc/machine-id",
                           "/run/xtables.lock",
                           "/var/lib/calico",
                           "/var/lib/longhorn/",
                           "/dev/ttyUSB0",
                           "/srv/docker.sock"})
    CHECK(is_system_path(path));
  for (const char* path :
       {"/srv", "/etc/pihole", "/var/lib/postgresql", "/var/lib/docker/volumes/db/_data", "/usr/share/hassio",
        "/library", "/run/media/me/disk", "/dev/../home/me", "/opt/app"})
    CHECK_FALSE(is_system_path(path));
}

TEST_CASE("one annotation opts out a place, a workload or a namespace") {
  const std::string spec = spec_with(kPhotos);
  CHECK(gaps_of(site_from(album(spec, "mk.io/backup: 'false'"))).empty());
  CHECK(gaps_of(site_from(album(spec, "mk.io/backup: 'except /tmp/a, /srv/photos/'"))).empty());
  CHECK_FALSE(gaps_of(site_from(album(spec, "mk.io/backup: 'except /srv'"))).empty());
  const auto space = [](const std::string& name) {
    return "namespaces: [{metadata: {name: " + name + ", annotations: {mk.io/backup: 'false'}}}]";
  };
  CHECK(gaps_of(site_from(album(spec) + space("a"))).empty());
  CHECK_FALSE(gaps_of(site_from(album(spec) + space("b"))).empty());
}

TEST_CASE("a template has no files in a namespace that allows no hostPath") {
  for (const std::string level : {"privileged", "baseline"}) {
    const Site site = site_from(
        album(spec_with(kPhotos)) + kTwoNodes +
        "namespaces: [{metadata: {name: a, labels: {pod-security.kubernetes.io/enforce: " + level + "}}}]");
    const Workload& workload = site.workloads().front();
    CHECK(site.nodes_with(workload, workload.places.front()).empty() == (level == "baseline"));
  }
}

TEST_CASE("a hostPath is saved with a volume around it on the same node") {
  const auto gaps_with = [](const std::string& name, const std::string& node, const std::string& path) {
    return gaps_of(
        site_from(album(spec_with(kPhotos)) + kTwoNodes + "persistentvolumes: [{metadata: {name: " + name +
                  ", labels: {mk.io/backup-node: " + node + "}}, spec: {local: {path: " + path + "}}}]"));
  };
  CHECK(gaps_with("v", "one", "/srv").empty());
  CHECK(gaps_with("v", "one", "/srv/photos/").empty());
  CHECK_FALSE(gaps_with("v", "two", "/srv").empty());
  CHECK_FALSE(gaps_with("v", "one", "/srv/photo").empty());
  CHECK_FALSE(gaps_with("unsaved", "one", "/srv").empty());
}

TEST_CASE("a workload strays unless something keeps it on the node of its hostPath") {
  const auto stray = [](const std::string& more) {
    const Site site = site_from(album(spec_with(kPhotos, "", more)) + kTwoNodes);
    return site.stray_node(site.workloads().at(0), site.workloads().at(0).places.at(0));
  };
  CHECK(stray("") == "two");
  CHECK(stray("nodeSelector: {host: one}, ").empty());
  CHECK(stray("nodeName: one, ").empty());
  CHECK(stray("nodeName: two, ") == "two");
}

TEST_CASE("a stopped StatefulSet has a stand-in for the claims of each of its pods") {
  const Site site = site_from(R"(
statefulsets:
- metadata: {namespace: a, name: db}
  spec: {volumeClaimTemplates: [{metadata: {name: data}}, {metadata: {name: wal}}]}
persistentvolumeclaims:
- {metadata: {namespace: a, name: data-db-0}}
- {metadata: {namespace: a, name: wal-db-0}}
- {metadata: {namespace: a, name: data-db-1}}
- {metadata: {namespace: a, name: data-db-copy}}
)");
  const Workload& workload = site.workloads().at(0);
  CHECK(workload.places.size() == 3);
  REQUIRE(workload.stand_ins.size() == 2);
  CHECK(corev1::Pod(workload.stand_ins[0]).spec().volumes().size() == 2);
}

TEST_CASE("a template claims a node's directory only if a pod has written to it there") {
  const Site site = site_from(album(spec_with(kPhotos)) + kTwoNodes);
  CHECK(site.host_path_users(site.find("nodes", "", "one")).size() == 1);
  CHECK(site.host_path_users(site.find("nodes", "", "two")).empty());
}

}  // namespace
}  // namespace mk::api::places

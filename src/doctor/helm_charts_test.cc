#include <catch2/catch.hpp>

#include "cluster_fixture.h"

using namespace mk;

TEST_CASE("A chart whose removal fails is reported with Helm's error", "[doctor]") {
  const auto items = [](const std::string& yaml) {
    return api::parse_yaml("[" + yaml + "]").value().as_array();
  };
  doctor::Cluster cluster;
  cluster.now = *rt::parse_time("2026-01-01T01:00:00Z");
  cluster.add(
      {"helmcharts.helm.cattle.io", "helmchart", "helm.cattle.io/v1", "HelmChart", "helmcharts",
       doctor::Collection::Reading::kDiscovered},
      items(
          R"({metadata: {name: shop, namespace: web, deletionTimestamp: "2026-01-01T00:00:00Z", finalizers: [a.io/b]},
      status: {jobName: j, conditions: [{type: Failed, status: "True", reason: ReleaseFailed, message: not removed,
                                         lastTransitionTime: "2026-01-01T00:01:00Z"}]}})"));
  cluster.add("jobs", items("{metadata: {name: j, namespace: web, uid: u}, status: {succeeded: 1}}"));
  cluster.add("pods",
              items(R"({metadata: {name: p, namespace: web, ownerReferences: [{uid: u, controller: true}]},
      status: {phase: Succeeded, containerStatuses: [{name: helm}]}})"));
  REQUIRE(doctor::examine(cluster).size() == 1);
  CHECK(doctor::examine(cluster)[0].output == "\"not removed\"");
  for (const std::string& path : cluster.take_wanted())
    cluster.details[path] = "+ helm uninstall shop\nError: the hook failed\n+ true\n";
  const Finding finding = doctor::examine(cluster).at(0);
  CHECK(doctor::shown(finding).what == "Helm fails; its log says \"the hook failed\"");
  CHECK(doctor::cure_of(finding) == "mk kubectl logs -n web job/j");
}

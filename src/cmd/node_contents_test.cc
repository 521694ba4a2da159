#include "node_contents.h"

#include <catch2/catch.hpp>

#include "mk/api/mirror.h"

using namespace mk;

namespace {

api::Object described(const std::string& yaml) {
  return api::Object(api::parse_yaml(yaml).value());
}

cmd::NodeContents till_and_shop(const std::string& shop_is_ready = "True") {
  const auto node = [](const std::string& name, const std::string& is_ready) {
    return described("{metadata: {name: " + name + ", labels: {host: " + name +
                     "}}, status: {conditions: [{type: Ready, status: '" + is_ready + "'}]}}");
  };
  return {"till", {node("till", "True"), node("shop", shop_is_ready)}, {}, {}};
}

std::string only_rescue(const cmd::NodeContents& contents) {
  const auto copies = cmd::sole_copies(contents);
  REQUIRE(copies.size() <= 1);
  return copies.empty() ? "" : copies[0].rescue;
}

}  // namespace

TEST_CASE("a volume that only the leaving node can mount holds up its removal") {
  const auto rescue_of = [](const std::string& labels, const std::string& hosts, const std::string& phase) {
    cmd::NodeContents contents = till_and_shop();
    contents.volumes = {described(
        "{metadata: {name: v, labels: {" + labels +
        "}}, spec: {claimRef: {namespace: a, name: b}, nodeAffinity: {required: {nodeSelectorTerms: "
        "[{matchExpressions: [{key: host, operator: In, values: [" +
        hosts + "]}]}]}}}, status: {phase: " + phase + "}}")};
    return only_rescue(contents);
  };
  CHECK(rescue_of("mk.io/local-path-node: till", "till", "Bound") == "run `mk volume move a/b shop`");
  CHECK_THAT(rescue_of("mk.io/local-path-node: till", "till", "Released"), Catch::Contains("delete pv v`"));
  CHECK_THAT(rescue_of("", "till", "Bound"), Catch::Contains("copy its data"));
  CHECK(rescue_of("", "till, shop", "Bound").empty());
  CHECK(rescue_of("mk.io/local-path-node: shop", "shop", "Bound").empty());
}

TEST_CASE("a replica may leave only if a Ready node has a current and equal one") {
  using namespace api::mirror;
  Record record = new_record("till");
  record.slot = 1;
  record.copies[1] = new_copy("shop");
  for (Copy& each : record.copies) {
    each.state = State::kCurrent;
    each.report.disk = Disk::kUpToDate;
  }
  const auto copies_with = [&record](const std::string& shop_is_ready = "True") {
    cmd::NodeContents contents = till_and_shop(shop_is_ready);
    const api::Object volume = described("{metadata: {name: v}, spec: {claimRef: {namespace: a, name: b}}}");
    contents.volumes = {as_mirrored(with_record(volume, record))};
    REQUIRE(record_of(contents.volumes[0]));
    return cmd::sole_copies(contents);
  };
  CHECK(copies_with().empty());
  CHECK(copies_with("Unknown").size() == 1);
  SECTION("the other replica is outdated") {
    record.copies[1].state = State::kOutdated;
    CHECK(copies_with().at(0).recovery == "`mk volume recover a/b shop`");
  }
  SECTION("the other replica has lost its files") {
    record.copies[1].report.disk = Disk::kMissing;
    CHECK(copies_with().size() == 1);
  }
  SECTION("the replicas differ") {
    record.copies[0].details.comparing.comparison.result = Verdict::kDifferent;
    CHECK_THAT(copies_with().at(0).rescue, Catch::Contains("`mk volume verify a/b`"));
  }
}

TEST_CASE("a pod holds up the removal if it would not come back, or not with its files") {
  const auto rescue_of = [](const std::string& owner, const std::string& path, const std::string& read_only) {
    cmd::NodeContents contents = till_and_shop();
    const std::string owners = owner.empty() ? "" : "{controller: true, kind: " + owner + "}";
    contents.pods = {described("{metadata: {name: p, namespace: a, ownerReferences: [" + owners +
                               "]}, spec: {nodeName: till, volumes: [{name: v, hostPath: {path: " + path +
                               "}}], containers: [{volumeMounts: [{name: v, readOnly: " + read_only +
                               "}]}]}}")};
    contents.site = api::places::Site({{"pods", contents.pods}, {"nodes", contents.nodes}});
    return only_rescue(contents);
  };
  CHECK_THAT(rescue_of("ReplicaSet", "/srv/photos", "false"),
             Catch::Contains("mk volume adopt a/p-photos till /srv/photos"));
  CHECK_THAT(rescue_of("", "/srv/photos", "true"), Catch::Contains("delete pod --namespace a p`"));
  CHECK(rescue_of("ReplicaSet", "/srv/photos", "true").empty());
  CHECK(rescue_of("ReplicaSet", "/dev/ttyUSB0", "false").empty());
  CHECK(rescue_of("DaemonSet", "/var/log", "false").empty());
}

TEST_CASE("a hostPath volume is on the node of its pod, and an ephemeral one goes with its pod") {
  cmd::NodeContents contents = till_and_shop();
  contents.volumes = {
      described(
          "{metadata: {name: v}, spec: {hostPath: {path: /mnt/data}, claimRef: {namespace: a, name: b}}}"),
      described(
          "{metadata: {name: e, labels: {mk.io/local-path-node: till}, annotations: {mk.io/ephemeral: u}}, "
          "spec: {claimRef: {namespace: a, name: web-tmp, uid: u}}}")};
  CHECK(only_rescue(contents).empty());
  contents.pods = {described(
      "{metadata: {namespace: a, name: web, ownerReferences: [{kind: ReplicaSet, controller: true}]}, "
      "spec: {volumes: [{name: d, persistentVolumeClaim: {claimName: b}}]}}")};
  CHECK_THAT(only_rescue(contents), Catch::Contains("copy its data"));
}

TEST_CASE("the hostPath of a workload without pods holds up the removal of a node that may have it") {
  const auto copies_with = [](const std::string& holder) {
    cmd::NodeContents contents = till_and_shop();
    for (api::Object& node : contents.nodes)
      if (node.name() == holder)
        node = described("{metadata: {name: " + holder + ", annotations: {host-path.mk.io/1: 'id:/srv/x'}}}");
    const api::Object job = described(
        "{metadata: {namespace: a, name: j}, spec: {jobTemplate: {spec: {template: {spec: {volumes: [{name: "
        "v, "
        "hostPath: {path: /srv/x}}], containers: [{volumeMounts: [{name: v}]}]}}}}}}");
    contents.site = api::places::Site({{"cronjobs", {job}}, {"nodes", contents.nodes}});
    return cmd::sole_copies(contents).size();
  };
  CHECK(copies_with("till") == 1);
  CHECK(copies_with("shop") == 0);
  CHECK(copies_with("neither") == 1);
}

TEST_CASE("an emptyDir on a disk holds up the removal") {
  const std::string medium = GENERATE("", "medium: Memory");
  cmd::NodeContents contents = till_and_shop();
  contents.pods = {
      described("{metadata: {ownerReferences: [{kind: ReplicaSet, controller: true}]}, spec: {volumes: "
                "[{name: v, emptyDir: {" +
                medium + "}}], containers: [{volumeMounts: [{name: v}]}]}}")};
  CHECK(only_rescue(contents).ends_with("--delete-emptydir-data") == medium.empty());
}

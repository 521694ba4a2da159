// Validation that compared each element with all others would take minutes on these lists.
#include "testing/test_api.h"
#include "testing/test_cluster.h"

using namespace mk;
using namespace mk::apiserver::testing;
using api::Json;

namespace {

constexpr int kLongList = 10'000;

// Copies of `element` with distinct values at `path`.
api::JsonArray numbered_copies(const std::string& element, std::string_view path) {
  api::JsonArray out(kLongList, TestApi::yaml(element));
  for (int i = 0; i < kLongList; ++i) api::set(out[i], path, api::text("v" + std::to_string(i)));
  return out;
}

}  // namespace

TEST_CASE("an update of a pod is checked against thousands of tolerations and gates") {
  TestApi api;
  Json pod = TestApi::yaml(
      "{apiVersion: v1, kind: Pod, metadata: {name: p}, spec: {containers: [{name: c, image: i}]}}");
  api::set(pod, "spec.tolerations", numbered_copies("{operator: Exists}", "key"));
  api::set(pod, "spec.schedulingGates", numbered_copies("{}", "name"));
  auto creation = api.context(pod);
  pod = api.run(api.registry().create(creation, pod)).value().object.json();
  api::erase(pod, "metadata.resourceVersion");
  const auto accepts = [&](const std::function<void(Json & spec)>& change) {
    Json changed = pod;
    change(changed.at("spec"));
    auto call = api.context(changed);
    call.dry_run = true;
    return api.run(api.registry().update(call, changed)).ok();
  };
  CHECK(accepts([](Json& spec) { spec.at("schedulingGates").as_array().pop_back(); }));
  CHECK_FALSE(accepts([](Json& spec) { spec.at("schedulingGates").at(kLongList - 1).at("name") = "new"; }));
  CHECK_FALSE(accepts([](Json& spec) { spec.at("tolerations").at(kLongList - 1).at("key") = "new"; }));
}

TEST_CASE("thousands of containers may restart in one status update, if their policy allows it") {
  const bool restarts = GENERATE(true, false);
  Json before = TestApi::yaml("{apiVersion: v1, kind: Pod, metadata: {name: p, namespace: default}}");
  api::set(before, "spec.restartPolicy", restarts ? "Always" : "Never");
  api::set(before, "spec.containers", numbered_copies("{image: i}", "name"));
  Json after = before;
  api::set(before, "status.containerStatuses",
           numbered_copies("{state: {terminated: {exitCode: 1}}}", "name"));
  api::set(after, "status.containerStatuses", numbered_copies("{state: {running: {}}}", "name"));
  CHECK(TestCluster().update(after, before, "status").ok() == restarts);
}

TEST_CASE("an update of a CSINode is checked against thousands of drivers") {
  Json before = TestApi::yaml("{apiVersion: storage.k8s.io/v1, kind: CSINode, metadata: {name: a}}");
  api::set(before, "spec.drivers", numbered_copies("{nodeID: a}", "name"));
  Json after = before;
  after.at("spec").at("drivers").at(kLongList - 1).at("nodeID") = "b";
  CHECK(TestCluster::problems(TestCluster().update(after, before)).size() == 1);
}

TEST_CASE("a definition with thousands of versions is checked") {
  TestApi api;
  Json definition = TestApi::yaml(
      "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: as.b.test}, "
      "spec: {group: b.test, scope: Cluster, names: {plural: as, kind: A}}}");
  api::set(
      definition, "spec.versions",
      numbered_copies("{served: false, storage: false, schema: {openAPIV3Schema: {type: object}}}", "name"));
  auto call = api.context(definition);
  const auto refused = api.run(api.registry().create(call, definition));
  REQUIRE_FALSE(refused.ok());
  CHECK(refused.error().causes.at(0).field == "spec.versions");  // none is the storage version
}

#include "deployment/new_set.h"
#include "deployment/status.h"
#include "kit/test_world.h"

using namespace mk;
using namespace mk::controller;
using namespace mk::controller::testing;
using namespace mk::api::resources;
using namespace std::chrono_literals;

namespace {

std::string manifest(const std::string& name = "web") {
  return "{apiVersion: apps/v1, kind: Deployment, metadata: {name: " + name + R"(, namespace: default, uid: d,
    generation: 1}, spec: {replicas: 2, revisionHistoryLimit: 1, progressDeadlineSeconds: 60,
    strategy: {rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}, selector: {matchLabels: {app: web}},
    template: {metadata: {labels: {app: web}}, spec: {hostname: v1}}}})";
}

void change(World& world, const char* path, api::Json value) {
  edit(world, kDeployments, "web", [&](api::Json& json) { api::set(json, path, value); });
}

// "revision:replicas" of each set, by revision.
std::string sets(World& world) {
  std::map<std::int64_t, std::int64_t> sizes;
  for (const auto& set : world.server.all(kReplicaSets))
    sizes[deployment::revision_of(set)] = api::num(set.json(), "spec.replicas");
  std::string text;
  for (const auto& [revision, replicas] : sizes)
    text += std::to_string(revision) + ":" + std::to_string(replicas) + " ";
  return text;
}

void request_rollback(World& world, const char* revision) {
  change(world, "metadata.annotations", api::JsonObject{{deployment::kRollbackTo, revision}});
  world.roll();
}

}  // namespace

TEST_CASE("the set of a Deployment with the longest name has a valid name") {
  const api::Object longest(*api::parse_yaml(manifest(std::string(253, 'a'))));
  const api::Object set(deployment::make_new_set(longest, 1, 1));
  CHECK(set.name().size() == 253);
  CHECK(set.name().ends_with("a-" + std::string(set.label(deployment::kHashLabel))));
}

TEST_CASE("a set that is rolled back to often forgets its oldest revisions") {
  const api::Object owner(*api::parse_yaml(manifest()));
  api::Object set;
  for (int revision = 1000; revision <= 2000; ++revision) {
    const api::AnyObject view(set);
    set = api::edited(view, [&](auto& draft) {
      deployment::annotate_set(draft.metadata().annotations(), view.metadata().annotations(), owner,
                               revision);
    });
  }
  const std::string history(set.annotation(deployment::kRevisionHistory));
  CHECK(history.size() == 1999);
  CHECK(history.starts_with("1600,"));
  CHECK(history.ends_with(",1999"));
}

TEST_CASE("a paused Deployment scales but does not roll, and its deadline starts again when it resumes") {
  World world;
  world.put(kDeployments, manifest());
  world.roll();
  change(world, "spec.paused", true);
  change(world, "spec.template.spec.hostname", "v2");
  change(world, "spec.replicas", 3);
  world.settle(70s);
  CHECK(sets(world) == "1:3 ");
  CHECK(condition(world.find(kDeployments, "web"), "Progressing") == "DeploymentPaused");
  CHECK_FALSE(
      deployment::progress_check_after(Viewed(world.find(kDeployments, "web").json()), world.clock.now()));
  change(world, "spec.paused", false);
  CHECK(sets(world) == "1:3 2:1 ");
  CHECK(condition(world.find(kDeployments, "web"), "Progressing") == "ReplicaSetUpdated");
}

TEST_CASE("the rollback annotation brings a revision back, or is dropped with an event") {
  World world;
  world.put(kDeployments, manifest());
  world.roll();
  change(world, "spec.template.spec.hostname", "v2");
  world.roll();
  request_rollback(world, "0");
  CHECK(sets(world) == "2:0 3:2 ");
  const auto after = world.find(kDeployments, "web");
  CHECK(api::str(after.json(), "spec.template.spec.hostname") == "v1");
  CHECK(api::object(after.json(), "spec.template.metadata.labels").size() == 1);
  for (const auto& [revision, reason] : {std::pair("3", "DeploymentRollbackTemplateUnchanged"),
                                         std::pair("9", "DeploymentRollbackRevisionNotFound")}) {
    request_rollback(world, revision);
    const auto reasons = world.event_reasons();
    CHECK(std::count(reasons.begin(), reasons.end(), reason) == 1);
    CHECK(world.find(kDeployments, "web").annotation(deployment::kRollbackTo).empty());
    CHECK(sets(world) == "2:0 3:2 ");
  }
}

TEST_CASE("a Deployment whose set's name is taken counts the collision and uses another hash") {
  World world;
  const api::Object wanted(deployment::make_new_set(api::Object(*api::parse_yaml(manifest())), 1, 1));
  world.put(kReplicaSets, "{metadata: {name: " + std::string(wanted.name()) +
                              ", namespace: default}, spec: {replicas: 0, selector: {matchLabels: {a: b}}}}");
  world.put(kDeployments, manifest());
  CHECK(api::num(world.find(kDeployments, "web").json(), "status.collisionCount") == 1);
  CHECK(sets(world) == "0:0 1:2 ");
}

TEST_CASE("a Deployment names the set that it may not create") {
  World world;
  world.refuse("create", kReplicaSets);
  world.put(kDeployments, manifest());
  CHECK(condition(world.find(kDeployments, "web"), "Progressing", "message")
            .starts_with("Failed to create new replica set \"web-"));
}

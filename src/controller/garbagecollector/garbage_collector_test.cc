#include "kit/defined_resources.h"
#include "kit/test_world.h"

using namespace mk;
using namespace mk::controller;
using namespace mk::controller::testing;
using namespace mk::api::resources;
using namespace std::chrono_literals;

namespace {

std::string owned(const std::string& name, const std::string& owner, const std::string& ns = "default") {
  return "{metadata: {name: " + name + ", namespace: '" + ns + "', uid: " + name + ", ownerReferences: [" +
         owner + "]}}";
}

constexpr char kSecretOwner[] = "{apiVersion: v1, kind: Secret, name: owner, uid: owner}";
constexpr char kFooOwner[] = "{apiVersion: example.com/v1, kind: Foo, name: foo, uid: foo}";
constexpr char kOwner[] = "{metadata: {name: owner, namespace: default, uid: owner}}";

// As after a restart without the kind's conversion webhook.
void break_foos(World& world) {
  world.server.put(kDefinitions, *api::parse_yaml(kFooKind));
  world.server.intercept = [](const client::FakeClient::Action& action) -> Result<void> {
    if (action.resource != kFooResource) return ok();
    return Error(Reason::kUnknown, "conversion webhook failed");
  };
}

}  // namespace

TEST_CASE("garbage collection goes on without a kind that cannot be listed, and spares its dependents") {
  World world({}, break_foos);
  world.put(kConfigMaps, owned("garbage", kSecretOwner));
  world.put(kConfigMaps, owned("unknown", kFooOwner));
  world.settle(35s);
  CHECK_FALSE(world.find(kConfigMaps, "garbage"));
  CHECK(world.find(kConfigMaps, "unknown"));
  world.server.intercept = nullptr;
  world.settle(70s);
  CHECK_FALSE(world.find(kConfigMaps, "unknown"));
}

TEST_CASE("orphaning waits for a kind that cannot be listed, whose objects would else be collected later") {
  World world({}, break_foos);
  world.put(kFooResource, owned("kept", kSecretOwner));
  world.put(kSecrets,
            "{metadata: {name: owner, namespace: default, uid: owner, finalizers: [orphan], "
            "deletionTimestamp: '2026-01-01T00:00:00Z'}}");
  world.settle(35s);
  CHECK(world.find(kSecrets, "owner"));
  // The list of one namespace is enough.
  world.server.intercept = [](const client::FakeClient::Action& action) -> Result<void> {
    if (action.resource != kFooResource || !action.key.ns.empty()) return ok();
    return Error(Reason::kUnknown, "conversion webhook failed");
  };
  world.settle(30s);
  CHECK_FALSE(world.find(kSecrets, "owner"));
  REQUIRE(world.find(kFooResource, "kept"));
  CHECK(api::list(world.find(kFooResource, "kept").json(), "metadata.ownerReferences").empty());
}

TEST_CASE("a cluster-scoped object that names a namespaced owner is never collected") {
  World world;
  world.put(kSecrets, kOwner);
  world.put(kClusterRoles, owned("role", kSecretOwner, ""));
  world.put(kConfigMaps, owned("foreign", kSecretOwner, "other"));
  CHECK(world.server.find(kClusterRoles, api::Key("", "role")));
  CHECK_FALSE(world.server.find(kConfigMaps, api::Key("other", "foreign")));
  world.server.erase(kSecrets, api::Key("default", "owner"));
  world.settle();
  CHECK(world.server.find(kClusterRoles, api::Key("", "role")));
}

TEST_CASE("an object that loses its owner reference just before its collection stays") {
  World world;
  world.server.intercept = [&world](const client::FakeClient::Action& action) {
    if (action.verb == "delete") world.server.put(kConfigMaps, *api::parse_yaml(owned("saved", "")));
    return ok();
  };
  world.put(kConfigMaps, owned("saved", kSecretOwner));
  CHECK(world.server.count("delete", kConfigMaps) == 1);
  CHECK(world.find(kConfigMaps, "saved"));
}

TEST_CASE("an owner of an unknown kind is looked up when its kind is defined") {
  World world;
  world.put(kConfigMaps, owned("early", kFooOwner));
  CHECK(world.find(kConfigMaps, "early"));
  world.put(kDefinitions, kFooKind);
  CHECK_FALSE(world.find(kConfigMaps, "early"));
}

TEST_CASE("dependents go with an owner whose definition is deleted right after it") {
  World world;
  world.put(kDefinitions, kFooKind);
  world.put(kFooResource, "{metadata: {name: foo, namespace: default, uid: foo}}");
  world.put(kConfigMaps, owned("left", kFooOwner));
  world.refuse("get", kConfigMaps, "left", Reason::kServerTimeout);
  world.server.erase(kFooResource, api::Key("default", "foo"));
  world.settle();
  world.server.erase(kDefinitions, api::Key("", "foos.example.com"));
  world.settle();
  world.server.intercept = nullptr;
  world.settle(10s);
  CHECK_FALSE(world.find(kConfigMaps, "left"));
}

TEST_CASE("an object that blocks its own deletion waits, and other garbage is still collected") {
  World world;
  world.put(kSecrets,
            "{metadata: {name: self, namespace: default, uid: self, finalizers: [foregroundDeletion], "
            "deletionTimestamp: '2026-01-01T00:00:00Z', ownerReferences: "
            "[{apiVersion: v1, kind: Secret, name: self, uid: self, blockOwnerDeletion: true}]}}");
  world.put(kConfigMaps, owned("garbage", kSecretOwner));
  CHECK_FALSE(world.find(kConfigMaps, "garbage"));
  REQUIRE(world.find(kSecrets, "self"));
  api::Json freed = world.find(kSecrets, "self").json();
  api::erase(freed, "metadata.ownerReferences");
  world.server.put(kSecrets, freed);
  world.settle();
  CHECK_FALSE(world.find(kSecrets, "self"));
}

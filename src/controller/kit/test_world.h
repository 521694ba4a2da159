#pragma once

#include <catch2/catch.hpp>

#include "kit/roles.h"
#include "kit/test_objects.h"
#include "mk/api/resource.h"
#include "mk/client/fake_client.h"
#include "mk/controller/manager.h"
#include "mk/rt/group.h"

// For tests of controllers.
namespace mk::controller::testing {

// All controllers against a server in memory, on a clock that moves only when told.
struct World {
  static constexpr rt::Duration kStep = std::chrono::milliseconds(50);
  rt::Loop loop;
  rt::ManualClock clock;
  std::unique_ptr<rt::Random> random = rt::make_random(1);
  client::FakeClient server{clock};
  std::map<std::string, std::unique_ptr<RoleClient>> clients;  // by identity
  std::unique_ptr<controller::Manager> manager;
  rt::Group group{loop.executor()};

  // `prepare` runs before the controllers start.
  explicit World(controller::ManagerOptions options = {}, const std::function<void(World&)>& prepare = {}) {
    if (prepare) prepare(*this);
    options.ca_pem = "CA";
    const controller::ClientFor client_for = [this](const std::string& name) -> client::Client& {
      auto& made = clients[name];
      if (!made) made = std::make_unique<RoleClient>(server, name);
      return *made;
    };
    manager = controller::make_manager(loop, clock, *random, client_for, std::move(options));
    group.spawn("start", manager->start());
    settle();
  }
  ~World() {
    rt::run_until_done(loop, manager->stop());
    rt::run_until_done(loop, group.stop());
  }

  void settle(rt::Duration by = std::chrono::seconds(2)) {
    for (rt::Duration done{0}; done < by; done += kStep) {
      while (loop.poll() > 0) {
      }
      clock.advance(kStep);
    }
    while (loop.poll() > 0) {
    }
  }

  api::Object put(const api::Gvr& gvr, const char* yaml) {
    auto json = api::parse_yaml(yaml);
    REQUIRE(json.ok());
    auto made = server.put(gvr, *json);
    settle();
    return made;
  }

  api::Object put(const api::Gvr& gvr, const std::string& yaml) { return put(gvr, yaml.c_str()); }
  // Of the namespace "default".
  api::Object find(const api::Gvr& gvr, const std::string& name) {
    return server.find(gvr, api::Key("default", name));
  }

  // Fails every such request until server.intercept is reset. An empty name stands for any.
  void refuse(std::string verb, api::Gvr gvr, std::string name = {}, Reason reason = Reason::kForbidden) {
    server.intercept = [=](const client::FakeClient::Action& action) -> Result<void> {
      if (action.verb != verb || action.resource != gvr || (!name.empty() && action.key.name != name))
        return ok();
      return Error(reason, "refused by the test");
    };
  }

  // The caches of this resource stay as they are until server.intercept is reset.
  void stall(api::Gvr gvr) {
    server.intercept = [=](const client::FakeClient::Action& action) -> Result<void> {
      const bool reads = action.verb == "watch" || action.verb == "list";
      return reads && action.resource == gvr ? Error(Reason::kServerTimeout, "stalled by the test") : ok();
    };
    server.end_watches(Error(Reason::kGone, "closed by the test"));
    settle();
  }

  // What a kubelet would say.
  void make_ready(const api::Object& pod, bool ready = true) {
    api::Json json = pod.json();
    api::set(json, "status.phase", "Running");
    controller::set_condition(json, controller::Condition("Ready", ready ? "True" : "False", "", ""),
                              clock.now());
    api::set(json, "status.podIP", "10.42.0.9");
    server.put(api::resources::kPods, json);
  }
  void make_all_ready() {
    for (const auto& pod : server.all(api::resources::kPods)) {
      if (!controller::pod_ready(pod)) make_ready(pod);
    }
    settle();
  }
  // Pods come and go until nothing changes.
  void roll() {
    for (int i = 0; i < 20; ++i) make_all_ready();
  }
  std::size_t pods() { return server.all(api::resources::kPods).size(); }
  std::vector<std::string> event_reasons() {
    std::vector<std::string> reasons;
    for (const auto& event : server.all(api::resources::kEvents))
      reasons.emplace_back(api::str(event.json(), "reason"));
    return reasons;
  }
};

inline api::Object edit(World& world, const api::Gvr& gvr, const char* name,
                        const std::function<void(api::Json&)>& change) {
  const auto live = world.server.find(gvr, api::Key("default", name));
  REQUIRE(live);
  auto json = live.json();
  change(json);
  api::set(json, "metadata.generation", live.generation() + 1);
  auto made = world.server.put(gvr, json);
  world.settle();
  return made;
}

// An established definition of the namespaced kind Foo, whose resource is kFooResource.
inline const api::Gvr kFooResource{"example.com", "v1", "foos"};
inline constexpr char kFooKind[] = R"(
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: foos.example.com, uid: definition}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: foos, kind: Foo}
  versions: [{name: v1, served: true, storage: true}]
status:
  acceptedNames: {plural: foos, kind: Foo}
  conditions: [{type: Established, status: "True"}]
)";

inline std::string condition(const api::Object& object, const char* type, const char* field = "reason") {
  const auto* found = controller::find_condition(object.json(), type);
  return found ? std::string(api::str(*found, field)) : "absent";
}

}  // namespace mk::controller::testing

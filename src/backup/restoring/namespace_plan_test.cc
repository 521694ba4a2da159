#include "restoring/namespace_plan.h"

#include <algorithm>
#include <catch2/catch.hpp>
#include <random>
#include <string>
#include <vector>

#include "destination/inventory.h"
#include "mk/api/json.h"
#include "mk/api/record.h"
#include "restoring/inert_copy.h"
#include "restoring/service_addresses.h"

namespace mk::backup {
namespace {

using StepAction = ObjectStep::Action;

api::Object saved_yaml(const std::string& yaml) {
  return api::Object(api::parse_yaml(yaml).value());
}

Candidate lacking(const std::string& resource, const std::string& name) {
  const api::Object saved = saved_yaml("{spec: {}}");
  return {.step = {resource, name},
          .effect = effect_of(resource, saved),
          .not_inert = why_not_inert(resource, saved)};
}

std::vector<Candidate> lacking_shop() {
  return {lacking("secrets", "login"), lacking("networkpolicies.networking.k8s.io", "closed"),
          lacking("ingresses.networking.k8s.io", "web"), lacking("cronjobs.batch", "report"),
          lacking("deployments.apps", "web")};
}

std::string pending_names(const Result<NamespacePlan>& plan) {
  std::string out;
  for (const ObjectStep& step : plan.value().steps)
    if (step.is_pending()) out += step.resource.substr(0, step.resource.find('.')) + " ";
  return out;
}

TEST_CASE("routes return in the order of their age, and wait only where a name would reverse it") {
  std::vector<Candidate> all;
  for (const auto& [name, created] :
       {std::pair("admin", "3"), {"api", "1"}, {"internal", ""}, {"web", "1"}, {"www", "4"}})
    all.push_back({.step = {"services", name}, .created = created});
  keep_order_of_age(all);
  std::string order;
  for (const Candidate& each : all) order += (each.step.is_younger ? " then " : " ") + each.step.name;
  CHECK(order == " internal api web then admin www");
}

}  // namespace

TEST_CASE("a namespace that exists gets workloads and routes only with the consent for that very plan") {
  NamespacePlan asked{.request = {.ns = "shop"}, .number = 7};
  const auto first = plan_objects(asked, lacking_shop());
  CHECK(pending_names(first) == "secrets ");
  CHECK(backup_of_consent(first->consent) == 7);

  asked.request.plan = first->consent;
  auto rest = lacking_shop();
  rest[0].step.end(StepAction::kSkip, kObjectExists);
  CHECK(pending_names(plan_objects(asked, rest)) == "networkpolicies ingresses cronjobs deployments ");
  rest.push_back(lacking("deployments.apps", "other"));
  CHECK(plan_objects(asked, rest).error().is(Reason::kConflict));

  asked.request = {.ns = "shop", .skips_checks = true};
  CHECK(pending_names(plan_objects(asked, lacking_shop())) == "secrets ");
  asked.is_fresh = true;
  CHECK(pending_names(plan_objects(asked, lacking_shop())) ==
        "secrets networkpolicies ingresses cronjobs deployments ");
}

TEST_CASE("a named workload brings its settings but no policy, and any other named object comes alone") {
  const NamespacePlan asked{.request = {.ns = "shop", .objects = {"any/name"}}};
  auto candidates = lacking_shop();
  candidates[2].is_named = true;
  CHECK(pending_names(plan_objects(asked, candidates)) == "ingresses ");
  std::swap(candidates[2].is_named, candidates[4].is_named);
  CHECK(pending_names(plan_objects(asked, candidates)) == "secrets ");
  candidates[1] = lacking("roles.rbac.authorization.k8s.io", "revoked");
  CHECK(pending_names(plan_objects(asked, candidates)) == "secrets deployments ");

  const api::Object web = saved_yaml("{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}}");
  for (const char* word :
       {"deployments.apps/web", "deployments/web", "Deployment/web", "deploy/web", "deployment.apps/web"})
    CHECK(is_named_by(word, "deployments.apps", web));
  for (const char* word : {"web", "deployment/web2", "service/web", "/web", "deployments.batch/web"})
    CHECK_FALSE(is_named_by(word, "deployments.apps", web));
}

TEST_CASE(
    "an activation needs no consent for what the copy has listed, and only a policy keeps it isolated") {
  NamespacePlan asked{
      .request = {.ns = "shop", .to_ns = "copy", .activates = true}, .number = 7, .copied_from = 7};
  CHECK(pending_names(plan_objects(asked, lacking_shop())) ==
        "secrets networkpolicies ingresses cronjobs namespaces ");
  asked.number = 8;
  CHECK(pending_names(plan_objects(asked, lacking_shop())) == "secrets ");
}

TEST_CASE("generated plans start nothing unasked, unconfined or without what it needs") {
  const std::vector<std::string> resources{"secrets",
                                           "persistentvolumeclaims",
                                           "networkpolicies.networking.k8s.io",
                                           "rolebindings.rbac.authorization.k8s.io",
                                           "services",
                                           "databases.example.org",
                                           "cronjobs.batch",
                                           "deployments.apps"};
  int started = 0;
  for (unsigned seed = 0; seed < 2000; ++seed) {
    CAPTURE(seed);
    std::mt19937 random(seed);
    const auto one_in = [&random](unsigned count) { return random() % count == 0; };
    NamespacePlan asked{.request = {.ns = "shop"}, .number = 1};
    asked.is_fresh = one_in(2);
    asked.is_inert = one_in(3);
    std::vector<Candidate> candidates;
    for (const std::string& resource : resources) {
      Candidate& each = candidates.emplace_back(lacking(resource, "a"));
      if (one_in(6)) each.step.end(one_in(2) ? StepAction::kSkip : StepAction::kMiss, "seeded");
      if (resource == "services" && one_in(3)) each.conflict = "taken";
    }
    const bool consents = one_in(2);
    if (consents) asked.request.plan = plan_objects(asked, candidates)->consent;
    const NamespacePlan plan = plan_objects(asked, candidates).value();
    bool lacks_prerequisite = false;
    for (const ObjectStep& step : plan.steps) {
      const Candidate& given = *std::ranges::find(candidates, step.resource,
                                                  [](const Candidate& each) { return each.step.resource; });
      lacks_prerequisite |=
          step.action == StepAction::kMiss && stage_of_resource(step.resource) <= ObjectStage::kRestrictions;
      if (!step.is_pending()) continue;
      started += given.effect == ObjectEffect::kRuns ? 1 : 0;
      REQUIRE(given.step.is_pending());
      REQUIRE((consents || given.conflict.empty()));
      REQUIRE((consents || asked.is_fresh || given.effect == ObjectEffect::kNone));
      REQUIRE((!asked.is_inert || given.not_inert.empty()));
      REQUIRE((!lacks_prerequisite || !needs_prerequisites(step)));
    }
    REQUIRE(plan.is_partial == (report_of(plan, true).missing > 0));
  }
  CHECK(started > 500);
}

TEST_CASE("a plan that is too large for the store leaves its workloads to the next command") {
  std::vector<Candidate> candidates(5000, lacking("secrets", std::string(250, 'a')));
  candidates.push_back(lacking("deployments.apps", "web"));
  NamespacePlan plan = plan_objects({.request = {.ns = "shop"}, .is_fresh = true}, candidates).value();
  CHECK(plan.steps.back().action == StepAction::kMiss);
  std::erase_if(plan.steps, [](const ObjectStep& each) { return !each.is_pending(); });
  CHECK(plan.steps.size() > 3000);
  CHECK(api::to_json(api::record::encode(plan)).size() < kPlanBytesMax + 1000);
}

TEST_CASE("a Service gives up only the addresses that another one has") {
  const auto service = [](const std::string& name, const std::string& ports) {
    return saved_yaml("{kind: Service, metadata: {namespace: shop, name: " + name +
                      "}, spec: {type: NodePort, clusterIP: 10.43.0.9, ports: [" + ports + "]}}");
  };
  const api::Object saved = service("web", "{nodePort: 30001}, {nodePort: 30002}");
  const auto taken = AddressBook({service("other", "{nodePort: 30002}")}).taken_from(saved);
  REQUIRE(taken == std::map<std::string, std::string>{{"node port 30002", "shop/other"}});
  const auto spec_with = [&](KeptAddresses kept) {
    return api::to_json(
        api::object(with_saved_addresses(saved, saved, kept, {"node port 30002"}).json(), "spec"));
  };
  CHECK(spec_with(KeptAddresses::kAll) ==
        R"({"type":"NodePort","clusterIP":"10.43.0.9","ports":[{"nodePort":30001},{}]})");
  CHECK(spec_with(KeptAddresses::kNone) == R"({"type":"NodePort","ports":[{},{}]})");
}

TEST_CASE("an inert copy has no way out, and its activation keeps what its owner has changed") {
  const auto workload = [](const std::string& pod) {
    return saved_yaml("{spec: {template: {spec: {" + pod + "}}}}");
  };
  for (const char* pod :
       {"hostNetwork: true", "hostPID: true", "containers: [{securityContext: {privileged: true}}]",
        "volumes: [{name: a, hostPath: {path: /}}]", "volumes: [{name: a, hostPath: {path: /var}}]",
        "volumes: [{name: a, nfs: {}}]", "volumes: [{name: a, hostPath: {path: /dev/ttyUSB0}}]",
        "volumes: [{name: a, hostPath: {path: /var//run/docker.sock}}]"})
    CHECK_FALSE(why_not_inert("deployments.apps", workload(pod)).empty());
  const api::Object saved =
      workload("containers: [{name: a, image: old, ports: [{containerPort: 80, hostPort: 8080}]}]");
  CHECK(why_not_inert("deployments.apps", saved).empty());
  CHECK_FALSE(why_not_inert("jobs.batch", saved).empty());

  api::Json changed = inert_form("deployments.apps", saved).json();
  CHECK(api::to_json(changed).find("hostPort") == std::string::npos);
  changed.at_pointer("/spec/template/spec/containers/0/image") = "new";
  const api::Object present(changed);
  REQUIRE(is_in_inert_form("deployments.apps", present));
  const api::Object active = active_form("deployments.apps", present, saved);
  CHECK(api::to_json(api::object(active.json(), "spec.template.spec")) ==
        R"({"containers":[{"name":"a","image":"new","ports":[{"containerPort":80,"hostPort":8080}]}]})");
  CHECK_FALSE(is_in_inert_form("deployments.apps", active));
}

TEST_CASE("the inventory names the newest kept backup of an application that is gone") {
  const Holding till{"deployments.apps", "shop", "till"};
  auto inventory = next_inventory({till}, 1, {}, 0, {});
  inventory = next_inventory({till}, 3, inventory, 1, {1});
  inventory = next_inventory({}, 5, inventory, 3, {1, 3});
  REQUIRE(inventory.size() == 1);
  CHECK(inventory[0].newest_among({1, 3, 5}) == 3);
  CHECK(inventory[0].newest_among({1, 5}) == 1);
  CHECK(inventory[0].newest_among({5}) == 0);
  CHECK(next_inventory({till}, 7, inventory, 5, {1, 5}).at(0).first == 7);
  CHECK(next_inventory({}, 7, inventory, 5, {5}).empty());
}

}  // namespace mk::backup

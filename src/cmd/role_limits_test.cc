#include "role_limits.h"

#include <catch2/catch.hpp>

using namespace mk;

namespace {

std::vector<api::Object> policy_objects(const std::string& yaml) {
  const api::Json list = api::parse_yaml("[" + yaml + "]").value();
  std::vector<api::Object> out;
  for (const api::Json& each : list.as_array()) out.emplace_back(each);
  return out;
}

std::string role_text(const std::string& name, const std::string& verb, const std::string& group,
                      const std::string& resource) {
  return "{metadata: {name: " + name + ", labels: {rbac.authorization.k8s.io/aggregate-to-" + name +
         ": 'true'}}, rules: [{verbs: ['" + verb + "'], apiGroups: ['" + group + "'], resources: ['" +
         resource + "']}]}";
}

// The widest place in which a role with this right is accepted.
std::string accepted_in(const std::string& verb, const std::string& group, const std::string& resource) {
  const cmd::AccessPolicy policy{policy_objects(role_text("a", verb, group, resource)), {}, {}};
  if (cmd::escapes_by_role(policy, {"a", {}}).empty()) return "cluster";
  return cmd::escapes_by_role(policy, {"a", {"shop"}, {"trusted.example"}}).empty() ? "namespace" : "nowhere";
}

}  // namespace

TEST_CASE("a right is accepted only where it is known to stay within its limits") {
  const std::array<const char*, 4> cases[] = {
      {"list", "", "pods", "cluster"},
      {"get", "", "pods/log", "cluster"},
      {"get", "", "nodes/proxy", "cluster"},
      {"list", "example.com", "*", "cluster"},
      {"patch", "apps", "deployments/scale", "cluster"},
      {"list", "", "secrets", "namespace"},
      {"watch", "*", "*", "namespace"},
      {"get", "", "pods/exec", "namespace"},
      {"create", "", "pods", "namespace"},
      {"patch", "apps", "deployments", "namespace"},
      {"impersonate", "", "serviceaccounts", "namespace"},
      {"create", "rbac.authorization.k8s.io", "rolebindings", "namespace"},
      {"create", "trusted.example", "things", "namespace"},
      {"bind", "rbac.authorization.k8s.io", "clusterroles", "nowhere"},
      {"escalate", "rbac.authorization.k8s.io", "roles", "nowhere"},
      {"*", "rbac.authorization.k8s.io", "roles", "nowhere"},
      {"impersonate", "", "groups", "nowhere"},
      {"patch", "", "namespaces", "nowhere"},
      {"create", "", "*", "nowhere"},
      {"create", "helm.cattle.io", "helmcharts", "nowhere"},
      {"create", "example.com", "things", "nowhere"}};
  for (const auto& [verb, group, resource, place] : cases) {
    INFO(verb << " " << group << " " << resource);
    CHECK(accepted_in(verb, group, resource) == place);
  }
}

TEST_CASE("a role has the rules that it aggregates, before the controller has copied them") {
  const cmd::AccessPolicy policy{
      policy_objects("{metadata: {name: whole}, aggregationRule: {clusterRoleSelectors: [{matchLabels: "
                     "{rbac.authorization.k8s.io/aggregate-to-edit: 'true'}}]}}, " +
                     role_text("edit", "create", "example.com", "things")),
      {},
      {}};
  const auto escapes = cmd::escapes_by_role(policy, {"whole", {"shop"}});
  REQUIRE(escapes.size() == 1);
  CHECK_THAT(escapes[0].remedy, Catch::Contains("--trust-group example.com"));
  CHECK(escapes[0].step.value_or(AdviceStep()).command ==
        "mk kubectl label clusterrole edit rbac.authorization.k8s.io/aggregate-to-edit-");
}

TEST_CASE("the bindings of the service accounts that a credential can use count as its own") {
  const auto step_for = [](const std::string& role, const std::string& ns, const std::string& bound,
                           const std::string& subjects) {
    const cmd::AccessPolicy policy{
        policy_objects(role_text("view", "get", "", "pods") + ", " + role_text("edit", "create", "", "pods") +
                       ", " + role_text("all", "*", "*", "*")),
        {},
        policy_objects("{metadata: {name: b, namespace: '" + ns + "'}, roleRef: {kind: ClusterRole, name: " +
                       bound + "}, subjects: [" + subjects + "]}")};
    const auto escapes = cmd::escapes_by_bindings(policy, {role, {"shop", "blog"}});
    return escapes.empty() ? "" : escapes[0].step.value_or(AdviceStep()).command;
  };
  const std::string robot = "{kind: ServiceAccount, name: robot, namespace: shop}",
                    everybody = "{kind: Group, name: 'system:serviceaccounts'}",
                    deletion = "mk kubectl delete clusterrolebinding b";
  CHECK(step_for("edit", "blog", "edit", robot).empty());
  CHECK(step_for("view", "", "all", robot).empty());
  CHECK(step_for("edit", "", "all", "{kind: ServiceAccount, name: robot, namespace: other}").empty());
  CHECK(step_for("edit", "", "view", everybody).empty());
  CHECK(step_for("edit", "", "view", robot) == deletion);
  CHECK(step_for("edit", "", "all", "{kind: User, name: 'system:serviceaccount:blog:a'}") == deletion);
  CHECK(step_for("edit", "", "all", "{kind: Group, name: 'system:serviceaccounts:shop'}") == deletion);
  CHECK(step_for("view", "", "all", everybody) == deletion);
  CHECK(step_for("edit", "other", "edit", robot) == "mk kubectl delete rolebinding b --namespace other");
  CHECK(step_for("edit", "shop", "all", "{kind: ServiceAccount, name: a}, {kind: User, name: anna}") ==
        "mk kubectl edit rolebinding b --namespace shop");
}

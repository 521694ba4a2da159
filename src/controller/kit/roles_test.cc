#include "kit/roles.h"
#include "source_tree.h"

#include <algorithm>
#include <catch2/catch.hpp>
#include <fstream>
#include <iterator>

namespace mk::controller::testing {
namespace {

const api::Json& default_policy() {
  static const api::Json policy = [] {
    std::ifstream file(mk::source_path("src/apiserver/bootstrap/policy.yaml"));
    REQUIRE(file);
    const std::string text{std::istreambuf_iterator<char>(file), {}};
    auto parsed = api::parse_yaml(text);
    REQUIRE(parsed.ok());
    return std::move(*parsed);
  }();
  return policy;
}

bool names(const api::Json& rule, std::string_view field, std::initializer_list<std::string> any_of) {
  const auto& listed = api::list(rule, field);
  return std::any_of(any_of.begin(), any_of.end(), [&](const std::string& name) {
    return std::find(listed.begin(), listed.end(), api::Json(name)) != listed.end();
  });
}

// Those of its cluster role, and of the roles of kube-system to which it is bound.
api::JsonArray rules_of(const std::string& identity) {
  api::JsonArray out;
  if (const auto* controller = api::member(*api::member(default_policy(), "controllers"), identity))
    out = controller->get_array();
  else if (const auto* component =
               api::member(*api::member(default_policy(), "clusterRoles"), "system:" + identity))
    out = api::list(*component, "rules");
  for (const auto& binding : api::object(default_policy(), "bindings.kube-system"))
    if (names(binding.value(), "serviceAccounts", {"kube-system/" + identity})) {
      const auto* role =
          api::member(*api::find(default_policy(), "roles.kube-system"), api::str(binding.value(), "role"));
      for (const api::Json& rule : role->get_array()) out.push_back(rule);
    }
  return out;
}

}  // namespace

bool may(const std::string& identity, const std::string& verb, const api::Gvr& resource,
         const std::string& subresource) {
  const auto wanted = subresource.empty() ? resource.resource : resource.resource + "/" + subresource;
  const auto any = subresource.empty() ? "*" : "*/" + subresource;
  const api::JsonArray rules = rules_of(identity);
  return std::any_of(rules.begin(), rules.end(), [&](const api::Json& rule) {
    return names(rule, "apiGroups", {"*", resource.group}) && names(rule, "resources", {"*", any, wanted}) &&
           names(rule, "verbs", {"*", verb});
  });
}

void RoleClient::check(const char* verb, const api::Gvr& resource, const std::string& subresource) const {
  if (may(identity_, verb, resource, subresource)) return;
  FAIL_CHECK("the role of " << identity_ << " does not let it " << verb << " " << resource.qualified()
                            << (subresource.empty() ? "" : "/") << subresource);
}

}  // namespace mk::controller::testing

using mk::controller::testing::may;

TEST_CASE("roles of controllers are read as the API server reads them") {
  const mk::api::Gvr pods{"", "v1", "pods"}, foos{"example.com", "v1", "foos"};
  CHECK(may("pod-garbage-collector", "patch", pods, "status"));
  CHECK_FALSE(may("pod-garbage-collector", "update", pods, "status"));
  CHECK_FALSE(may("pod-garbage-collector", "patch", pods, ""));
  CHECK(may("horizontal-pod-autoscaler", "update", foos, "scale"));
  CHECK_FALSE(may("horizontal-pod-autoscaler", "update", foos, ""));
  CHECK(may("kube-controller-manager", "watch", foos, ""));
  CHECK_FALSE(may("nobody", "get", pods, ""));
}

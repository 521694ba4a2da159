#include <fmt/format.h>

#include "commands/access.h"
#include "commands/commands.h"
#include "commands/write.h"
#include "mk/base/strings.h"

// `create` for roles, their bindings and quotas.
namespace mk::kubectl {

using api::Json;
using api::JsonArray;
using api::JsonObject;

namespace {

constexpr const char* kAccessVersion = "rbac.authorization.k8s.io/v1";

// "pods", "deployments.apps", "pods/log", "deploy.apps/scale": the group and the name that rules have for it.
Result<std::pair<std::string, std::string>> rule_resource(Session& session, const std::string& word) {
  const auto slash = word.find('/');
  MK_ASSIGN(const auto targets, resolve_targets(session, {word.substr(0, slash)}, {}));
  const std::string below = slash == std::string::npos ? "" : word.substr(slash);
  const auto& resource = *targets.front().resource;
  return std::pair(resource.gvr.group, resource.gvr.resource + below);
}

// One rule for each API group, as kubectl writes them.
Result<JsonArray> access_rules(Session& session, const std::vector<std::string>& verbs,
                               const std::vector<std::string>& resources,
                               const std::vector<std::string>& names) {
  std::vector<std::pair<std::string, std::vector<std::string>>> groups;
  for (const auto& word : resources) {
    MK_ASSIGN(const auto resource, rule_resource(session, word));
    auto found = groups.begin();
    while (found != groups.end() && found->first != resource.first) ++found;
    if (found == groups.end()) found = groups.insert(found, {resource.first, {}});
    found->second.push_back(resource.second);
  }
  JsonArray out;
  for (const auto& [group, listed] : groups) {
    JsonObject rule{{"apiGroups", JsonArray{api::text(group)}}, {"resources", api::texts(listed)}};
    if (!names.empty()) rule["resourceNames"] = api::texts(names);
    rule["verbs"] = api::texts(verbs);
    out.push_back(std::move(rule));
  }
  return out;
}

}  // namespace

Result<JsonArray> access_subjects(const std::vector<std::string>& users,
                                  const std::vector<std::string>& groups,
                                  const std::vector<std::string>& accounts) {
  JsonArray out;
  const auto add = [&out](const char* kind, const std::string& name) {
    out.push_back(
        JsonObject{{"kind", kind}, {"apiGroup", "rbac.authorization.k8s.io"}, {"name", api::text(name)}});
  };
  for (const auto& user : users) add("User", user);
  for (const auto& group : groups) add("Group", group);
  for (const auto& account : accounts) {
    const auto colon = account.find(':');
    if (colon == 0 || colon == std::string::npos || colon + 1 == account.size())
      return usage_error("serviceaccount must be <namespace>:<name>");
    out.push_back(JsonObject{{"kind", "ServiceAccount"},
                             {"name", api::text(account.substr(colon + 1))},
                             {"namespace", api::text(account.substr(0, colon))}});
  }
  return out;
}

Result<int> run_create_role(Invocation& call) {
  Creation create(call);
  std::vector<std::string> verbs, resources, names, urls;
  const bool everywhere = call.path == "create clusterrole";
  call.flags.list("verb", 0, verbs).list("resource", 0, resources).array("resource-name", 0, names);
  std::string aggregation;
  if (everywhere) call.flags.list("non-resource-url", 0, urls).text("aggregation-rule", 0, aggregation);
  MK_TRY(create.parse());
  if (!aggregation.empty()) {
    if (!verbs.empty() || !resources.empty() || !urls.empty() || !names.empty())
      return usage_error(
          "aggregation rule must be specified without nonResourceURLs, verbs, resources or resourceNames");
    MK_ASSIGN(JsonObject labels, parse_map(aggregation));
    Json role = named(kAccessVersion, "ClusterRole", create.name);
    api::set(role, "aggregationRule.clusterRoleSelectors",
             JsonArray{JsonObject{{"matchLabels", std::move(labels)}}});
    return create.send(std::move(role));
  }
  if (verbs.empty()) return usage_error("at least one verb must be specified");
  if (resources.empty() && urls.empty()) return usage_error("at least one resource must be specified");
  MK_ASSIGN(Session * session, call.connect());
  MK_ASSIGN(JsonArray rules, access_rules(*session, verbs, resources, names));
  if (!urls.empty())
    rules.push_back(JsonObject{{"nonResourceURLs", api::texts(urls)}, {"verbs", api::texts(verbs)}});
  Json role = named(kAccessVersion, everywhere ? "ClusterRole" : "Role", create.name);
  role.as_object()["rules"] = std::move(rules);
  return create.send(std::move(role));
}

Result<int> run_create_role_binding(Invocation& call) {
  Creation create(call);
  std::string role, cluster_role;
  std::vector<std::string> users, groups, accounts;
  const bool everywhere = call.path == "create clusterrolebinding";
  call.flags.text("clusterrole", 0, cluster_role)
      .array("user", 0, users)
      .array("group", 0, groups)
      .array("serviceaccount", 0, accounts);
  if (!everywhere) call.flags.text("role", 0, role);
  MK_TRY(create.parse());
  if (role.empty() == cluster_role.empty())
    return usage_error(everywhere ? "clusterrole must be specified"
                                  : "exactly one of clusterrole or role must be specified");
  MK_ASSIGN(JsonArray subjects, access_subjects(users, groups, accounts));
  Json binding = named(kAccessVersion, everywhere ? "ClusterRoleBinding" : "RoleBinding", create.name);
  binding.as_object()["roleRef"] = JsonObject{{"apiGroup", "rbac.authorization.k8s.io"},
                                              {"kind", role.empty() ? "ClusterRole" : "Role"},
                                              {"name", api::text(role.empty() ? cluster_role : role)}};
  binding.as_object()["subjects"] = std::move(subjects);
  return create.send(std::move(binding));
}

Result<int> run_create_quota(Invocation& call) {
  Creation create(call);
  std::vector<std::string> hard, scopes;
  call.flags.list("hard", 0, hard).list("scopes", 0, scopes);
  MK_TRY(create.parse());
  MK_ASSIGN(const auto pairs, parse_pairs(hard));
  Json quota = named("v1", "ResourceQuota", create.name);
  JsonObject limits;
  for (const auto& [resource, amount] : pairs) limits[resource] = api::text(amount);
  api::set(quota, "spec.hard", std::move(limits));
  if (!scopes.empty()) api::set(quota, "spec.scopes", api::texts(scopes));
  return create.send(std::move(quota));
}

}  // namespace mk::kubectl

#include "role_limits.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <span>

#include "mk/api/selector.h"
#include "mk/api/views/rbacv1.h"
#include "mk/base/strings.h"

// The lists in this file name what is harmless, so a right that mk does not know counts as a way out.
namespace mk::cmd {
namespace {

namespace rbacv1 = api::rbacv1;

// In rising order.
enum class Power {
  kHarmless,   // It yields no credential and runs no code.
  kNamespace,  // It controls the pods and the service accounts of the namespaces in which it holds.
  kCluster,    // It may lead anywhere.
};

struct Right {
  std::string_view verb, group, resource;
};

// Each member is a list of words. The core group is "core".
struct Rights {
  std::string_view verbs, groups, resources;
};

constexpr std::string_view kReadVerbs = "get list watch";
constexpr std::string_view kPlainVerbs = "get list watch create update patch delete deletecollection";

constexpr Rights kHarmlessWrites[] = {
    {kPlainVerbs, "core events.k8s.io", "events"},
    {kPlainVerbs, "core apps",
     "deployments/scale replicasets/scale statefulsets/scale replicationcontrollers/scale"},
    {"delete deletecollection", "core", "pods"},
    {"create", "core", "pods/eviction"},
    {"create", "authentication.k8s.io", "selfsubjectreviews tokenreviews"},
    {"create", "authorization.k8s.io",
     "selfsubjectaccessreviews selfsubjectrulesreviews localsubjectaccessreviews subjectaccessreviews"}};

// The API server lets nobody write a role or a binding with rights that the writer lacks.
constexpr Rights kNamespaceRights[] = {
    {kPlainVerbs, "core",
     "configmaps persistentvolumeclaims pods pods/attach pods/ephemeralcontainers pods/eviction pods/exec "
     "pods/portforward pods/proxy pods/resize podtemplates replicationcontrollers secrets serviceaccounts "
     "serviceaccounts/token services services/proxy"},
    {"impersonate", "core", "serviceaccounts"},
    {kPlainVerbs, "apps extensions",
     "controllerrevisions daemonsets deployments deployments/rollback deployments/scale replicasets "
     "replicasets/scale replicationcontrollers/scale statefulsets"},
    {kPlainVerbs, "autoscaling", "horizontalpodautoscalers"},
    {kPlainVerbs, "batch", "cronjobs jobs"},
    {kPlainVerbs, "coordination.k8s.io", "leases"},
    {kPlainVerbs, "networking.k8s.io extensions", "ingresses networkpolicies"},
    {kPlainVerbs, "policy", "poddisruptionbudgets"},
    {kPlainVerbs, "rbac.authorization.k8s.io", "rolebindings roles"},
    {kPlainVerbs, "resource.k8s.io", "resourceclaims resourceclaimtemplates"}};

bool has_word(std::string_view words, std::string_view word) {
  return std::ranges::count(split(words, ' '), word) > 0;
}

bool is_listed(std::span<const Rights> list, const Right& right) {
  const std::string_view group = right.group.empty() ? "core" : right.group;
  return std::ranges::any_of(list, [&](const Rights& each) {
    return has_word(each.verbs, right.verb) && has_word(each.groups, group) &&
           has_word(each.resources, right.resource);
  });
}

Power power_of_read(const Right& right) {
  const bool may_be_core = right.group.empty() || right.group == "*";
  if (may_be_core && has_word("secrets *", right.resource)) return Power::kNamespace;
  const std::size_t slash = right.resource.find('/');
  if (slash == std::string_view::npos) return Power::kHarmless;
  // The plots of the console need these two. mk's kubelet runs no command for a GET.
  if (has_word("nodes/proxy services/proxy", right.resource)) return Power::kHarmless;
  // A GET of another subresource may open a connection to a container or to a kubelet.
  const bool only_shows = has_word("status scale log metrics stats", right.resource.substr(slash + 1));
  return only_shows ? Power::kHarmless : Power::kNamespace;
}

Power power_of(const Right& right, const RoleGrant& grant) {
  if (has_word(kReadVerbs, right.verb)) return power_of_read(right);
  if (is_listed(kHarmlessWrites, right)) return Power::kHarmless;
  if (is_listed(kNamespaceRights, right)) return Power::kNamespace;
  return std::ranges::count(grant.trusted, right.group) > 0 ? Power::kNamespace : Power::kCluster;
}

// The right to push images is the purpose of a build system's role, and is part of no other.
Power power_of_path(std::string_view verb, std::string_view path) {
  const bool pushes = has_word("post put", verb) && path.starts_with("/mk/v1/images/");
  return verb == "get" || pushes ? Power::kHarmless : Power::kCluster;
}

struct StrongestRight {
  Power power = Power::kHarmless;
  std::string text = {}, group = {};
};

StrongestRight strongest_right(const api::Object& role, const RoleGrant& grant) {
  StrongestRight out;
  for (const auto rule : api::view_of<rbacv1::ClusterRole>(role).rules())
    for (const std::string_view verb : rule.verbs()) {
      for (const std::string_view path : rule.non_resource_urls())
        if (const Power power = power_of_path(verb, path); power > out.power)
          out = {power, fmt::format("{} {}", verb, path)};
      for (const std::string_view group : rule.api_groups())
        for (const std::string_view resource : rule.resources())
          if (const Power power = power_of({verb, group, resource}, grant); power > out.power)
            out = {power, fmt::format("{} {}{}{}", verb, resource, group.empty() ? "" : ".", group),
                   std::string(group)};
    }
  return out;
}

api::Object role_named(const std::vector<api::Object>& roles, std::string_view ns, std::string_view name) {
  const auto found =
      std::ranges::find(roles, api::Key(std::string(ns), std::string(name)), &api::Object::key);
  return found == roles.end() ? api::Object() : *found;
}

// The role, and all roles that it aggregates. The controller may not have copied their rules yet.
std::vector<api::Object> parts_of_role(const AccessPolicy& policy, const api::Object& role) {
  if (!role) return {};
  std::vector<api::Object> out{role};
  std::set<std::string> seen{std::string(role.name())};
  for (std::size_t next = 0; next < out.size(); ++next) {
    const api::Object part = out[next];
    for (const auto each :
         api::view_of<rbacv1::ClusterRole>(part).aggregation_rule().cluster_role_selectors()) {
      const auto selector = api::LabelSelector::from_view(each).value_or(api::LabelSelector());
      for (const api::Object& other : policy.cluster_roles)
        if (selector.matches(other) && seen.emplace(other.name()).second) out.push_back(other);
    }
  }
  return out;
}

StrongestRight strongest_of_parts(const AccessPolicy& policy, const api::Object& role,
                                  const RoleGrant& grant) {
  StrongestRight out;
  for (const api::Object& part : parts_of_role(policy, role))
    if (StrongestRight right = strongest_right(part, grant); right.power > out.power) out = std::move(right);
  return out;
}

// The step that takes an add-on's ClusterRole out of admin, edit and view.
std::optional<AdviceStep> end_aggregation(const api::Object& part) {
  std::optional<AdviceStep> out;
  for (const char* role : {"admin", "edit", "view"}) {
    const std::string label = fmt::format("rbac.authorization.k8s.io/aggregate-to-{}", role);
    if (!part.find_label(label)) continue;
    if (!out) out = AdviceStep::on_cluster("mk kubectl label clusterrole {}", {part.name()});
    out = out->with("{}", {label + "-"});
  }
  return out;
}

Escape escape_by_rule(const RoleGrant& grant, const api::Object& part, const StrongestRight& right) {
  Escape out{fmt::format("the ClusterRole {} allows `{}`, which can act outside of the namespace",
                         part.name(), right.text),
             "Choose a role without that right, such as admin, edit or view"};
  if (part.name() != grant.role) out.step = end_aggregation(part);
  if (out.step) out.remedy = "This command takes that ClusterRole out of the standard roles";
  if (can_be_trusted(right.group))
    out.remedy = fmt::format("If that add-on keeps each namespace to itself, add --trust-group {}. {}",
                             right.group, out.remedy);
  return out;
}

bool is_every_account(rbacv1::Subject subject) {
  return subject.kind() == "Group" && has_word("system:serviceaccounts system:authenticated", subject.name());
}

// The account need not exist, because the holder can create it.
bool is_account_of(rbacv1::Subject subject, std::string_view binding_ns, const std::string& ns) {
  if (subject.kind() == "Group") return subject.name() == "system:serviceaccounts:" + ns;
  if (subject.kind() == "User") return subject.name().starts_with("system:serviceaccount:" + ns + ":");
  return (subject.ns().empty() ? binding_ns : subject.ns()) == ns;
}

Escape escape_by_binding(const api::Object& binding, const std::string& accounts) {
  const auto view = api::view_of<rbacv1::RoleBinding>(binding);
  const bool is_cluster_wide = binding.ns().empty();
  // A deletion would also take the role from the other subjects.
  const bool is_shared = view.subjects().size() > 1;
  AdviceStep step = AdviceStep::on_cluster(
      "mk kubectl {} {} {}", {is_shared ? "edit" : "delete",
                              is_cluster_wide ? "clusterrolebinding" : "rolebinding", binding.name()});
  if (!is_cluster_wide) step = step.with("--namespace {}", {binding.ns()});
  return {fmt::format("the binding {} gives the role {} {} to {}", binding.name(), view.role_ref().name(),
                      is_cluster_wide ? "in all namespaces" : fmt::format("in namespace {}", binding.ns()),
                      accounts),
          "If an application needs that role, give the credential another namespace. Otherwise take the role "
          "away",
          std::move(step)};
}

}  // namespace

bool can_be_trusted(const std::string& group) {
  if (group.find('.') == std::string::npos || group == "rbac.authorization.k8s.io") return false;
  const std::string dotted = "." + group;
  return !dotted.ends_with(".cattle.io") && !dotted.ends_with(".mk.io");
}

bool controls_namespaces(const AccessPolicy& policy, const RoleGrant& grant) {
  const api::Object role = role_named(policy.cluster_roles, "", grant.role);
  return strongest_of_parts(policy, role, grant).power != Power::kHarmless;
}

std::vector<Escape> escapes_by_role(const AccessPolicy& policy, const RoleGrant& grant) {
  const api::Object role = role_named(policy.cluster_roles, "", grant.role);
  const StrongestRight strongest = strongest_of_parts(policy, role, grant);
  if (strongest.power == Power::kHarmless) return {};
  if (grant.namespaces.empty())
    return {
        {fmt::format("it allows `{}` in every namespace", strongest.text),
         "Add --namespace NAME, or choose --role view. For an administrator, choose --role cluster-admin"}};
  if (strongest.power == Power::kNamespace) return {};
  // An aggregating role only has copies of the rules, so a step must change the role that they come from.
  std::vector<Escape> out;
  for (const api::Object& part : parts_of_role(policy, role)) {
    if (api::view_of<rbacv1::ClusterRole>(part).aggregation_rule()) continue;
    if (const StrongestRight right = strongest_right(part, grant); right.power == Power::kCluster)
      out.push_back(escape_by_rule(grant, part, right));
  }
  if (out.empty()) out.push_back(escape_by_rule(grant, role, strongest));
  return out;
}

std::vector<Escape> escapes_by_bindings(const AccessPolicy& policy, const RoleGrant& grant) {
  const std::vector<std::string> controlled =
      controls_namespaces(policy, grant) ? grant.namespaces : std::vector<std::string>();
  std::vector<Escape> out;
  for (const api::Object& binding : policy.bindings) {
    const auto view = api::view_of<rbacv1::RoleBinding>(binding);
    const auto owner = std::ranges::find_if(controlled, [&](const std::string& ns) {
      return std::ranges::any_of(view.subjects(),
                                 [&](rbacv1::Subject each) { return is_account_of(each, binding.ns(), ns); });
    });
    const bool is_for_controlled = owner != controlled.end();
    if (!is_for_controlled && std::ranges::none_of(view.subjects(), is_every_account)) continue;
    const api::Object role = view.role_ref().kind() == "Role"
                                 ? role_named(policy.roles, binding.ns(), view.role_ref().name())
                                 : role_named(policy.cluster_roles, "", view.role_ref().name());
    const Power power = strongest_of_parts(policy, role, grant).power;
    const bool is_inside = std::ranges::count(controlled, binding.ns()) > 0;
    if (is_inside && power != Power::kCluster) continue;
    if (is_for_controlled)
      out.push_back(escape_by_binding(binding, "a service account of namespace " + *owner));
    else if (power != Power::kHarmless)
      out.push_back(escape_by_binding(binding, "every service account"));
  }
  return out;
}

}  // namespace mk::cmd

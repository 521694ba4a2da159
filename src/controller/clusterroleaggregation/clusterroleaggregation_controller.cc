#include "clusterroleaggregation/clusterroleaggregation_controller.h"

#include <algorithm>
#include <set>

#include "kit/objects.h"
#include "mk/api/editors/rbacv1.h"
#include "mk/api/selector.h"

namespace mk::controller {

namespace rbacv1 = api::rbacv1;

using api::Object;
using api::resources::kClusterRoles;

namespace {

const std::string kAggregating = "aggregating";

std::vector<std::string> aggregating_index(const Object& role) {
  return rbacv1::ClusterRole(role).aggregation_rule() ? std::vector<std::string>{"yes"}
                                                      : std::vector<std::string>();
}

std::set<std::string> rules_of(rbacv1::ClusterRole role) {
  std::set<std::string> out;
  for (const auto rule : role.rules()) out.insert(canonical_json(rule.as_value().parse()));
  return out;
}

}  // namespace

bool aggregates(const Object& role, const Object& other) {
  if (role.name() == other.name()) return false;
  const auto selectors = rbacv1::ClusterRole(role).aggregation_rule().cluster_role_selectors();
  return std::any_of(selectors.begin(), selectors.end(), [&other](auto given) {
    const auto selector = api::LabelSelector::from_view(given);
    return selector.ok() && selector->matches(other);
  });
}

Object with_aggregated_rules(const Object& role, const std::vector<Object>& all) {
  auto roles = all;
  std::sort(roles.begin(), roles.end(), [](const Object& a, const Object& b) { return a.name() < b.name(); });
  api::Draft<rbacv1::ClusterRole> draft(role);
  draft.rules().clear();
  std::set<std::string> seen;
  for (const auto& other : roles) {
    if (!aggregates(role, other)) continue;
    for (const auto rule : rbacv1::ClusterRole(other).rules()) {
      if (seen.insert(canonical_json(rule.as_value().parse())).second) draft.rules().append().set(rule);
    }
  }
  return draft.finish();
}

ClusterRoleAggregationController::ClusterRoleAggregationController(Context& context_)
    : Controller(context_, "clusterrole-aggregation-controller", 1),
      roles_(watch(kClusterRoles, [this](const Object& before, const Object& after) {
        return aggregates_of(before, after);
      })) {
  context().informers.indexed(kClusterRoles, kAggregating, aggregating_index);
}

Controller::Keys ClusterRoleAggregationController::aggregates_of(const Object& before, const Object& after) {
  Keys keys;
  if (after && rbacv1::ClusterRole(after).aggregation_rule()) keys.push_back(after.key());
  for (const auto& role : roles_.by_index(kAggregating, "yes")) {
    if ((before && aggregates(role, before)) || (after && aggregates(role, after)))
      keys.push_back(role.key());
  }
  return keys;
}

// The order in which rules were collected means nothing, so it alone is no reason to write.
rt::Task<Result<void>> ClusterRoleAggregationController::reconcile(api::Key key) {
  const auto role = roles_.get(key);
  if (!role || role.deleting() || !rbacv1::ClusterRole(role).aggregation_rule()) co_return ok();
  auto changed = with_aggregated_rules(role, roles_.all());
  if (rules_of(changed) == rules_of(role)) co_return ok();
  co_return client::ignore_not_found(
      co_await client().update(kClusterRoles, std::move(changed), "", client::WriteOptions()));
}

}  // namespace mk::controller

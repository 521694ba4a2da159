#include <algorithm>

#include "admission/mutating/mutators.h"
#include "admission/plugins.h"
#include "admission/pod_placement.h"
#include "admission/undone_push.h"

namespace mk::apiserver {

// In Kubernetes' order. ResourceQuota comes last and elsewhere (QuotaLedger): what it counts must change in
// the same transaction as the object.
AdmissionChain::AdmissionChain(Cacher& cacher, const AdmissionOptions& options)
    : disabled_(options.disabled) {
  add(make_namespace_lifecycle(cacher));
  add(make_limit_ranger_mutator(cacher));
  add(make_limit_ranger(cacher));
  add(make_service_account_admission(cacher));
  add(make_taint_nodes_by_condition());
  add(make_pod_security(cacher, options.pod_security));
  add(make_priority_mutator(cacher));
  add(make_priority(cacher));
  add(make_default_toleration_seconds(options.tolerations));
  add(make_storage_object_in_use_protection());
  add(make_claim_resize(cacher));
  add(make_runtime_class_mutator(cacher));
  add(make_runtime_class());
  add(make_default_ingress_class(cacher, options.is_gateway_disabled));
  add(make_default_storage_class(cacher));
  add(make_pod_topology_labels(cacher));
  add(make_node_declared_feature_validator(cacher));
  add(make_pod_resize_validator(cacher));
  add(make_device_admins(cacher));
  add(make_undone_push_warning(cacher));
  for (const auto& name : options.enabled) {
    if (auto plugin = make_optional_mutator(name)) add(std::move(plugin));
    if (auto plugin = make_optional_plugin(name)) add(std::move(plugin));
  }
  // Behind those that add tolerations.
  if (options.enabled.contains("NamespaceExists")) add(make_namespace_exists(cacher));
  if (options.enabled.contains("PodNodeSelector")) {
    add(make_pod_node_selector_mutator(cacher, options.pod_node_selector));
    add(make_pod_node_selector(cacher, options.pod_node_selector));
  }
  if (options.enabled.contains("PodTolerationRestriction")) {
    add(make_pod_toleration_mutator(cacher, options.pod_tolerations));
    add(make_pod_toleration_restriction(cacher, options.pod_tolerations));
  }
}

void AdmissionChain::add(std::unique_ptr<MutatingPlugin> plugin) {
  if (!disabled_.contains(plugin->name())) mutators_.push_back(std::move(plugin));
}

void AdmissionChain::add(std::unique_ptr<ValidatingPlugin> plugin) {
  if (!disabled_.contains(plugin->name())) validators_.push_back(std::move(plugin));
}

void AdmissionChain::add(std::unique_ptr<MutatingPolicyPlugin> plugin) {
  if (!disabled_.contains(plugin->name())) mutating_policies_ = std::move(plugin);
}

void AdmissionChain::add(std::unique_ptr<ValidatingPolicyPlugin> plugin) {
  if (!disabled_.contains(plugin->name())) validating_policies_ = std::move(plugin);
}

bool AdmissionChain::is_premature(const WriteContext& context, const api::Json& object) const {
  return std::ranges::any_of(mutators_, [&](const auto& plugin) {
    return plugin->handles(context) && plugin->is_premature(context, object);
  });
}

bool AdmissionChain::asks_mutating_policies(const WriteContext& context) const {
  return mutating_policies_ && mutating_policies_->handles(context);
}

bool AdmissionChain::asks_mutating_webhooks(const WriteContext& context) const {
  return remote_ && !disabled_.contains("MutatingAdmissionWebhook") && remote_->may_mutate(context);
}

bool AdmissionChain::may_mutate(const WriteContext& context) const {
  const auto changes = [&](const auto& plugin) {
    return plugin->changes_objects() && plugin->handles(context);
  };
  return !context.admitted && (std::ranges::any_of(mutators_, changes) || asks_mutating_policies(context) ||
                               asks_mutating_webhooks(context));
}

Result<void> AdmissionChain::mutate_here(WriteContext& context, api::Json* object, const api::Object& old) {
  for (auto& plugin : mutators_)
    if (plugin->handles(context)) MK_TRY(plugin->mutate(context, object, old));
  return ok();
}

Result<void> AdmissionChain::validate_here(const WriteContext& context, const api::Object& object,
                                           const api::Object& old) {
  for (auto& plugin : validators_)
    if (plugin->handles(context)) MK_TRY(plugin->validate(context, object, old));
  return ok();
}

rt::Task<Result<void>> AdmissionChain::mutate(WriteContext& context, api::Json* object,
                                              const api::Object& old) {
  if (context.admitted) co_return ok();
  const auto start = measures_ == nullptr ? rt::MonoTime() : measures_->now();
  auto done = mutate_here(context, object, old);
  if (done.ok() && asks_mutating_policies(context))
    done = co_await mutating_policies_->mutate(context, object, old);
  if (done.ok() && asks_mutating_webhooks(context)) done = co_await mutate_by_webhooks(context, object, old);
  if (measures_ != nullptr) measures_->step(context, AdmissionMeasures::Step::kAdmit, start, !done.ok());
  co_return done;
}

// What a webhook adds to an object (a container, say) is for the plugins as if the client had written it, and
// what they make of it for the webhooks that want to see it again.
rt::Task<Result<void>> AdmissionChain::mutate_by_webhooks(WriteContext& context, api::Json* object,
                                                          const api::Object& old) {
  RemoteAdmission::Rounds rounds;
  MK_CO_TRY(co_await remote_->mutate(context, object, old, rounds));
  if (!rounds.changed) co_return ok();
  const api::Json before = *object;
  context.second_round = true;
  auto done = mutate_here(context, object, old);
  if (done.ok() && asks_mutating_policies(context))
    done = co_await mutating_policies_->mutate(context, object, old);
  context.second_round = false;
  MK_CO_TRY(std::move(done));
  if (*object != before) rounds.again.insert(rounds.asked.begin(), rounds.asked.end());
  co_return co_await remote_->mutate(context, object, old, rounds);
}

rt::Task<Result<void>> AdmissionChain::validate(const WriteContext& context, const api::Object& object,
                                                const api::Object& old) {
  if (context.admitted) co_return ok();
  const auto start = measures_ == nullptr ? rt::MonoTime() : measures_->now();
  auto done = validate_here(context, object, old);
  if (done.ok() && validating_policies_ && validating_policies_->handles(context))
    done = co_await validating_policies_->validate(context, object, old);
  if (done.ok() && judge_ && judge_->may_validate(context))
    done = co_await judge_->validate(context, object, old);
  if (done.ok() && remote_ && !disabled_.contains("ValidatingAdmissionWebhook") &&
      remote_->may_validate(context))
    done = co_await remote_->validate(context, object, old);
  if (measures_ != nullptr) measures_->step(context, AdmissionMeasures::Step::kValidate, start, !done.ok());
  co_return done;
}

}  // namespace mk::apiserver

#include "registry/subresources.h"

#include <fmt/format.h>

#include "errors/errors.h"
#include "errors/status.h"
#include "registry/tries.h"
#include "strategies/defaults/pods.h"
#include "strategies/pod_binding.h"
#include "strategies/pod_eviction.h"

namespace mk::apiserver {

using api::Json;
using api::Object;

namespace {

// Admission policies and the audit log read the body, so it must name the pod that the request changes.
Result<void> check_named_pod(const WriteContext& context, std::string_view kind, std::string_view ns,
                             std::string_view name) {
  if (!ns.empty() && ns != context.ns)
    return Error(Reason::kBadRequest,
                 "the namespace of the provided object does not match the namespace sent on the request");
  if (name == context.name) return ok();
  return Error(Reason::kBadRequest, fmt::format("name in URL does not match name in {} object", kind));
}

}  // namespace

rt::Task<Result<Json>> bind_pod(Registry& registry, WriteContext& context, Json body) {
  const Object sent(std::move(body));
  const auto binding = api::view_of<api::corev1::Binding>(sent);  // the body may name any kind
  MK_CO_TRY(check_named_pod(context, "Binding", sent.ns(), sent.name()));
  MK_CO_TRY(validate_binding(binding));
  const Registry::TextChange change = [&](const Object& pod) { return bind_pod(pod, binding, context.now); };
  context.subresource = "binding";
  // As in Kubernetes, no field manager owns what a binding sets.
  MK_CO_TRY(co_await registry.edit(context, change));
  co_return created_status();
}

namespace {

std::vector<Object> budgets_of(Registry& registry, const std::string& ns) {
  static const api::Gvr kBudgets{"policy", "v1", "poddisruptionbudgets"};
  std::vector<Object> out;
  registry.cacher().resource(kBudgets).for_each(ns, [&](const Object& budget) {
    out.push_back(budget);
    return true;
  });
  return out;
}

// Takes one disruption from the budget. kConflict: it changed since the plan was made.
rt::Task<Result<void>> spend(Registry& registry, const WriteContext& eviction, Json budget) {
  WriteContext context = eviction;
  context.resource = api::find_builtin(api::Gvr{"policy", "v1", "poddisruptionbudgets"});
  context.name = api::str(budget, "metadata.name");
  context.subresource = "status";
  MK_CO_TRY(co_await registry.update(context, std::move(budget)));
  co_return ok();
}

// What an eviction asks beyond its pod.
struct EvictionRequest {
  client::DeleteOptions options;
  bool dry_run = false;
};

Result<EvictionRequest> read_eviction(const WriteContext& context, const Json& eviction) {
  const auto version = api::str(eviction, "apiVersion", "policy/v1");
  if (version.starts_with("policy/") && version != "policy/v1" && version != "policy/v1beta1")
    return Error(Reason::kBadRequest,
                 fmt::format("no kind \"Eviction\" is registered for version \"{}\"", version));
  const auto name = api::str(eviction, "metadata.name"), ns = api::str(eviction, "metadata.namespace");
  MK_TRY(check_named_pod(context, "Eviction", ns, name.empty() ? context.name : name));
  EvictionRequest request;
  request.dry_run = context.dry_run;
  for (const auto& what : api::list(eviction, "deleteOptions.dryRun"))
    request.dry_run = request.dry_run || what == Json("All");
  auto& options = request.options;
  options.grace_period_seconds = api::num(eviction, "deleteOptions.gracePeriodSeconds", -1);
  options.propagation = api::str(eviction, "deleteOptions.propagationPolicy");
  options.uid = api::str(eviction, "deleteOptions.preconditions.uid");
  options.resource_version = api::str(eviction, "deleteOptions.preconditions.resourceVersion");
  return request;
}

Result<void> check_expected(const WriteContext& context, const Object& pod,
                            const client::DeleteOptions& options) {
  const auto differs = [&](const char* what, const std::string& expected, std::string_view is) {
    return write_conflict(context.resource->gvr, context.name,
                          std::string("Precondition failed: ") + what + " in precondition: " + expected +
                              ", " + what + " in object meta: " + std::string(is));
  };
  if (!options.uid.empty() && options.uid != pod.uid()) return differs("UID", options.uid, pod.uid());
  if (!options.resource_version.empty() && options.resource_version != pod.resource_version())
    return differs("ResourceVersion", options.resource_version, pod.resource_version());
  return ok();
}

// Says on the pod why it goes, so that its owner can tell an eviction from a failure.
rt::Task<Result<void>> mark_disrupted(Registry& registry, const WriteContext& eviction, std::string uid) {
  WriteContext context = eviction;
  context.subresource = "status";
  const auto mark = [&context, &uid](const Object& pod) -> Result<Json> {
    if (pod.uid() != uid) return not_found(context.resource->gvr, context.name);
    Json changed = pod.json();
    set_disruption_target(changed, context.now);
    return changed;
  };
  MK_CO_TRY(co_await registry.modify(context, mark));
  co_return ok();
}

}  // namespace

rt::Task<Result<Json>> evict_pod(Registry& registry, WriteContext& context, Json eviction) {
  MK_CO_ASSIGN(const EvictionRequest request, read_eviction(context, eviction));
  context.dry_run = request.dry_run;
  for (Tries tries(registry.clock()); tries.next();) {
    const Object pod = registry.cacher().get(context.resource->gvr, api::Key(context.ns, context.name));
    if (!pod) co_return not_found(context.resource->gvr, context.name);
    MK_CO_TRY(check_expected(context, pod, request.options));
    MK_CO_ASSIGN(auto plan, plan_eviction(pod, budgets_of(registry, context.ns), context.now));
    if (plan.budget && !context.dry_run) {
      auto spent = co_await spend(registry, context, std::move(*plan.budget));
      if (!spent.ok() && spent.error().is(Reason::kConflict)) continue;  // decide again
      MK_CO_TRY(std::move(spent));
    }
    client::DeleteOptions options = request.options;
    options.uid = pod.uid();
    // Its own mark gives the pod a newer version than the one that was decided about.
    if (!context.dry_run && options.resource_version.empty())
      MK_CO_TRY(co_await mark_disrupted(registry, context, std::string(pod.uid())));
    context.subresource.clear();
    MK_CO_TRY(co_await registry.remove(context, std::move(options)));
    co_return created_status();
  }
  co_return write_conflict(context.resource->gvr, context.name);
}

}  // namespace mk::apiserver

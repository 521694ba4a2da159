#include "restoring/object_restore.h"

#include <fmt/core.h>

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "mk/api/resource.h"
#include "mk/base/assert.h"
#include "restoring/inert_copy.h"
#include "restoring/service_addresses.h"

namespace mk::backup {
namespace {

// The value is the object's former uid. It lets a repeated restore tell its own objects from others.
constexpr char kAwaitsOwners[] = "mk.io/awaits-owners";
constexpr int kQuotaPolls = 100;

rt::Task<Result<api::Object>> merge_into(const Run& run, api::Gvr resource, api::Object present,
                                         api::Json change) {
  api::set(change, "metadata.uid", api::text(present.uid()));
  co_return co_await run.merge(std::move(resource), present.key(), std::move(change));
}

// A creation makes mk the manager of every field, so the next server-side apply of its author would conflict.
rt::Task<Result<void>> restore_managers(const Run& run, api::Gvr resource, api::Object created,
                                        api::Object saved) {
  api::JsonArray managers;
  for (const api::Json& each : api::list(saved.json(), "metadata.managedFields"))
    if (api::str(each, "subresource") != "status") managers.push_back(each);
  if (managers.empty()) co_return ok();
  api::Json change = api::JsonObject();
  api::set(change, "metadata.managedFields", std::move(managers));
  MK_CO_TRY(co_await merge_into(run, std::move(resource), std::move(created), std::move(change)));
  co_return ok();
}

// Admission refuses what a quota covers until its controller has counted the usage.
rt::Task<Result<void>> wait_for_usage(const Run& run, api::Gvr resource, api::Object quota) {
  const auto is_counted = [](const api::Json& json) {
    return api::object(json, "spec.hard").empty() || !api::object(json, "status.hard").empty();
  };
  for (int poll = 0; poll < kQuotaPolls && !is_counted(quota.json()); ++poll) {
    co_await run.server.process.clock->sleep_for(std::chrono::milliseconds(100));
    MK_CO_ASSIGN(quota, co_await run.server.admin.get(resource, quota.key()));
  }
  co_return ok();
}

rt::Task<Result<api::Gvr>> serving_resource(const Run& run, api::Gvk type) {
  if (const api::ResourceInfo* builtin = api::find_builtin(type); builtin != nullptr && builtin->namespaced)
    co_return builtin->gvr;
  const api::Gvr definitions{"apiextensions.k8s.io", "v1", "customresourcedefinitions"};
  client::ListOptions options;
  options.limit = 20;
  do {
    MK_CO_ASSIGN(const client::ObjectList listed, co_await run.server.admin.list(definitions, "", options));
    for (const api::Object& definition : listed.items) {
      if (!definition.name().ends_with("." + type.group)) continue;
      for (const api::ResourceInfo& each : api::defined_resources(definition))
        if (each.gvk() == type && each.namespaced) co_return each.gvr;
    }
    options.continue_token = listed.continue_token;
  } while (!options.continue_token.empty());
  co_return Error(
      Reason::kNotFound,
      fmt::format("the cluster does not serve the kind {} of {}; install its CustomResourceDefinition",
                  type.kind, type.api_version()));
}

// Clients find the cluster IP through DNS, so a Service gets another if its own is taken or out of range.
rt::Task<Result<api::Object>> create_service(const Run& run, const NamespacePlan& plan, ObjectStep& step,
                                             api::Object renewed, api::Object saved) {
  using enum KeptAddresses;
  std::vector attempts{kAll, kPublished};
  if (plan.request.skips_checks) attempts.push_back(kNone);
  if (plan.request.is_copy() || plan.is_inert) attempts = {kNone};
  Result<api::Object> created = api::Object();
  for (const KeptAddresses kept : attempts) {
    const api::Object service = with_saved_addresses(renewed, saved, kept, step.given_up);
    created = co_await run.create(api::resources::kServices, plan.request.target(),
                                  plan.is_inert ? inert_form(step.resource, service) : service);
    if (created.ok() && kept != attempts.front())
      step.why += std::string(step.why.empty() ? "" : "; ") +
                  (kept == kNone ? "it has new addresses and node ports" : "it has a new cluster IP");
    if (created.ok() || !created.error().is(Reason::kInvalid)) break;
  }
  co_return created;
}

rt::Task<Result<api::Object>> create_object(const Run& run, const NamespacePlan& plan, ObjectStep& step,
                                            api::Gvr resource, api::Object saved) {
  const api::Key key(plan.request.target(), step.name);
  api::Json wanted = renewed_object(step.resource, saved, key.ns);
  if (!api::list(saved.json(), "metadata.ownerReferences").empty()) {
    api::JsonObject annotations = api::object(wanted, "metadata.annotations");
    annotations[kAwaitsOwners] = api::text(saved.uid());
    api::set(wanted, "metadata.annotations", std::move(annotations));
  }
  const api::Object renewed(wanted);
  if (resource == api::resources::kServices)
    co_return co_await create_service(run, plan, step, renewed, saved);
  auto created =
      co_await run.create(resource, key.ns, plan.is_inert ? inert_form(step.resource, renewed) : renewed);
  if (!created.ok() && created.error().is(Reason::kAlreadyExists) && is_default_account(step) &&
      plan.is_fresh)
    created = co_await run.merge(resource, key, wanted);
  co_return created;
}

}  // namespace

rt::Task<Result<api::Gvr>> ServedResources::resource_of(const Run& run, api::Gvk type) {
  if (!known_.contains(type)) known_.emplace(type, co_await serving_resource(run, type));
  co_return known_.at(type);
}

rt::Task<Result<api::Gvr>> ServedResources::resource_for(const Run& run, std::string resource,
                                                         api::Object saved) {
  MK_CO_ASSIGN(api::Gvr out, co_await resource_of(run, api::parse_gvk(saved.api_version(), saved.kind())));
  if (out.qualified() != resource)
    co_return Error(Reason::kConflict, "its kind now belongs to " + out.qualified());
  co_return out;
}

bool is_default_account(const ObjectStep& step) {
  return step.resource == "serviceaccounts" && step.name == "default";
}

rt::Task<Result<void>> restore_object(const Run& run, const NamespacePlan& plan, ObjectStep& step,
                                      api::Gvr resource, api::Object saved) {
  using enum ObjectStep::Action;
  MK_ASSERT(step.action == kCreate || step.action == kActivate);
  MK_CO_ASSIGN(const api::Object present,
               co_await run.find(resource, api::Key(plan.request.target(), step.name)));
  if (present && present.deleting())
    co_return Error(Reason::kConflict, "an object of its name is being deleted");
  if (step.action == kActivate) {
    if (present && is_in_inert_form(step.resource, present))
      MK_CO_TRY(co_await run.update(resource, active_form(step.resource, present, saved)));
    step.end(kDone, "it is published again");
    co_return ok();
  }
  const bool is_kept = present && !(is_default_account(step) && plan.is_fresh);
  Result<api::Object> created = Error(Reason::kAlreadyExists, kObjectExists);
  if (!is_kept) created = co_await create_object(run, plan, step, resource, saved);
  if (!created.ok() && created.error().is(Reason::kAlreadyExists)) {
    step.end(kSkip, kObjectExists);
    co_return ok();
  }
  MK_CO_TRY(created);
  if (step.resource == "resourcequotas") MK_CO_TRY(co_await wait_for_usage(run, resource, *created));
  const auto managed = co_await restore_managers(run, resource, *created, saved);
  step.end(kDone, managed.ok() ? step.why : "it lacks its managedFields: " + managed.error().message());
  co_return ok();
}

rt::Task<Result<void>> restore_owners(const Run& run, ServedResources& served, std::string resource_name,
                                      api::Key key, api::Object saved, bool waits_for_all) {
  if (api::list(saved.json(), "metadata.ownerReferences").empty() ||
      !why_left_out(resource_name, saved, key.ns).empty())
    co_return ok();
  const auto own = co_await served.resource_for(run, resource_name, saved);
  if (!own.ok()) co_return ok();  // The object's own step reports that.
  const api::Gvr& resource = *own;
  MK_CO_ASSIGN(const api::Object present, co_await run.find(resource, key));
  if (!present || present.annotation(kAwaitsOwners) != saved.uid()) co_return ok();
  api::JsonArray owners;
  for (api::Json reference : api::list(saved.json(), "metadata.ownerReferences")) {
    const auto kind = co_await served.resource_of(
        run, api::parse_gvk(api::str(reference, "apiVersion"), api::str(reference, "kind")));
    if (!kind.ok() && !kind.error().is(Reason::kNotFound)) co_return kind.error();
    api::Object owner;
    if (kind.ok()) {
      MK_CO_ASSIGN(owner,
                   co_await run.find(*kind, api::Key(key.ns, std::string(api::str(reference, "name")))));
    }
    if (!owner && waits_for_all) co_return ok();
    // The garbage collector would delete the object with an owner that is going.
    if (!owner || owner.deleting()) continue;
    api::set(reference, "uid", api::text(owner.uid()));
    owners.push_back(std::move(reference));
  }
  api::Json change = api::JsonObject();
  api::set(change, "metadata.annotations", api::JsonObject{{kAwaitsOwners, nullptr}});
  // A controller may have adopted it.
  if (!owners.empty() && api::list(present.json(), "metadata.ownerReferences").empty())
    api::set(change, "metadata.ownerReferences", std::move(owners));
  MK_CO_TRY(co_await merge_into(run, resource, present, std::move(change)));
  co_return ok();
}

}  // namespace mk::backup

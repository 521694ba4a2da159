#include "restoring/object_restore.h"

#include <fmt/core.h>

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "mk/api/resource.h"
#include "restoring/object_rules.h"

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

}  // namespace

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

rt::Task<Result<Restored>> restore_object(const ObjectRestore& restore, api::Gvr resource,
                                          api::Object saved) {
  const Run& run = restore.run;
  const api::Key key(restore.target, std::string(saved.name()));
  // A controller creates this account as soon as the namespace exists, but without its settings.
  const bool fills_account =
      restore.has_created_target && resource == api::resources::kServiceAccounts && key.name == "default";
  MK_CO_ASSIGN(const api::Object present, co_await run.find(resource, key));
  if (present && present.deleting())
    co_return Error(Reason::kConflict, "an object of its name is being deleted");
  if (present && !fills_account) co_return Restored{true, kObjectExists};
  if (restore.request.is_dry_run) co_return Restored{};
  api::Json wanted = renewed_object(resource.qualified(), saved, key.ns);
  if (!api::list(saved.json(), "metadata.ownerReferences").empty()) {
    api::JsonObject annotations = api::object(wanted, "metadata.annotations");
    annotations[kAwaitsOwners] = api::text(saved.uid());
    api::set(wanted, "metadata.annotations", std::move(annotations));
  }
  auto created = co_await run.create(resource, key.ns, api::Object(wanted));
  if (!created.ok() && created.error().is(Reason::kAlreadyExists)) {
    if (!fills_account) co_return Restored{true, kObjectExists};
    created = co_await run.merge(resource, key, wanted);
  }
  if (!created.ok()) co_return created.error();
  if (resource.qualified() == "resourcequotas") MK_CO_TRY(co_await wait_for_usage(run, resource, *created));
  const auto managed = co_await restore_managers(run, resource, *created, saved);
  co_return Restored{false, managed.ok() ? "" : "it lacks its managedFields: " + managed.error().message()};
}

rt::Task<Result<void>> restore_owners(const ObjectRestore& restore, api::Gvr resource, api::Object saved,
                                      bool waits_for_all) {
  const Run& run = restore.run;
  MK_CO_ASSIGN(const api::Object present,
               co_await run.find(resource, api::Key(restore.target, std::string(saved.name()))));
  if (!present || present.annotation(kAwaitsOwners) != saved.uid()) co_return ok();
  api::JsonArray owners;
  for (api::Json reference : api::list(saved.json(), "metadata.ownerReferences")) {
    const auto served = co_await serving_resource(
        run, api::parse_gvk(api::str(reference, "apiVersion"), api::str(reference, "kind")));
    if (!served.ok() && !served.error().is(Reason::kNotFound)) co_return served.error();
    api::Object owner;
    if (served.ok()) {
      MK_CO_ASSIGN(owner, co_await run.find(
                              *served, api::Key(restore.target, std::string(api::str(reference, "name")))));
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

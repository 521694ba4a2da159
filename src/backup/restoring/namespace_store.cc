#include "restoring/namespace_store.h"

#include <boost/json/object.hpp>
#include <utility>

#include "mk/api/any_object.h"
#include "mk/api/record.h"
#include "mk/base/utf8.h"

namespace mk::backup {
namespace {

api::Object plan_object(NamespacePlan plan, api::JsonObject metadata) {
  constexpr std::size_t kFailuresKept = 20, kReasonBytes = 500;
  std::vector<ObjectStep> all = std::exchange(plan.steps, {});
  std::size_t failures = 0;
  for (ObjectStep& each : all) {
    const bool is_failure = each.action == ObjectStep::Action::kFail && ++failures <= kFailuresKept;
    each.why = is_failure ? std::string(utf8_head(each.why, kReasonBytes)) : "";
    if (is_failure || each.is_pending()) plan.steps.push_back(std::move(each));
  }
  metadata["name"] = api::text(plan.request.target());
  return api::Object(api::Json(api::JsonObject{{"apiVersion", "storage.mk.io/v1"},
                                               {"kind", "NamespaceRestore"},
                                               {"metadata", std::move(metadata)},
                                               {"spec", api::record::encode(plan)}}));
}

api::Key plan_key(const NamespacePlan& plan) {
  return api::Key("", plan.request.target());
}

}  // namespace

rt::Task<Result<std::vector<StoredPlan>>> stored_plans(const Run& run) {
  MK_CO_ASSIGN(const auto all, co_await run.list(kNamespaceRestores));
  std::vector<StoredPlan> out;
  for (const api::Object& each : all) {
    auto plan = api::record::decode<NamespacePlan>(api::AnyObject(each).spec().as_value().parse());
    if (plan.ok() && plan->request.target() == each.name() && !each.deleting())
      out.push_back({std::string(each.uid()), std::move(*plan)});
  }
  co_return out;
}

rt::Task<Result<std::string>> store_plan(const Run& run, const NamespacePlan& plan) {
  MK_CO_ASSIGN(const api::Object earlier, co_await run.find(kNamespaceRestores, plan_key(plan)));
  const api::Object wanted =
      plan_object(plan, earlier ? api::JsonObject{{"resourceVersion", api::text(earlier.resource_version())}}
                                : api::JsonObject());
  MK_CO_ASSIGN(const api::Object stored, co_await (earlier ? run.update(kNamespaceRestores, wanted)
                                                           : run.create(kNamespaceRestores, "", wanted)));
  co_return std::string(stored.uid());
}

rt::Task<Result<api::Object>> find_plan_object(const Run& run, const StoredPlan& stored) {
  MK_CO_ASSIGN(api::Object out, co_await run.find(kNamespaceRestores, plan_key(stored.plan)));
  if (out && out.uid() == stored.uid && !out.deleting()) co_return out;
  co_return Error(Reason::kGone, "the restore was cancelled, because its NamespaceRestore was deleted");
}

rt::Task<Result<void>> update_plan(const Run& run, const StoredPlan& stored) {
  MK_CO_ASSIGN(const api::Object present, co_await find_plan_object(run, stored));
  const api::Object wanted =
      plan_object(stored.plan, api::JsonObject{{"resourceVersion", api::text(present.resource_version())}});
  MK_CO_TRY(co_await run.update(kNamespaceRestores, wanted));
  co_return ok();
}

rt::Task<Result<void>> remove_plan(const Run& run, const StoredPlan& stored) {
  client::DeleteOptions options;
  options.uid = stored.uid;
  co_return client::ignore_not_found(
      co_await run.server.admin.remove(kNamespaceRestores, plan_key(stored.plan), std::move(options)));
}

std::string way_out(const StoredPlan& stored) {
  return "To give up, run: mk kubectl delete namespacerestore " + stored.plan.request.target();
}

}  // namespace mk::backup

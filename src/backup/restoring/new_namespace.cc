#include "restoring/new_namespace.h"

#include "mk/api/editors/corev1.h"
#include "operations/operation_steps.h"
#include "restoring/object_rules.h"

namespace mk::backup {

rt::Task<Result<bool>> has_workloads(const Run& run, std::string ns) {
  client::ListOptions one;
  one.limit = 1;
  for (const api::Gvr& resource : api::places::Site::sources()) {
    if (stage_of_resource(resource.qualified()) != ObjectStage::kWorkloads) continue;
    MK_CO_ASSIGN(const auto listed, co_await run.server.admin.list(resource, ns, one));
    if (!listed.items.empty()) co_return true;
  }
  co_return false;
}

rt::Task<Result<void>> unmark_namespace(const Run& run, std::string ns) {
  api::Draft<api::corev1::Namespace> change;
  change.metadata().annotations()[kAwaitsObjects].set_null();
  co_return client::ignore_not_found(
      co_await run.merge(api::resources::kNamespaces, api::Key("", std::move(ns)), change.patch()));
}

rt::Task<Result<void>> unmark_used_namespaces(const Run& run) {
  MK_CO_ASSIGN(const auto namespaces, co_await run.list(api::resources::kNamespaces));
  for (const api::Object& each : namespaces) {
    if (!each.find_annotation(kAwaitsObjects)) continue;
    MK_CO_ASSIGN(const bool is_in_use, co_await has_workloads(run, std::string(each.name())));
    if (is_in_use) MK_CO_TRY(co_await unmark_namespace(run, std::string(each.name())));
  }
  co_return ok();
}

}  // namespace mk::backup

#include "manifests/single_run.h"

#include "mk/api/any_object.h"
#include "mk/api/pods.h"
#include "mk/api/resource.h"
#include "mk/api/views/batchv1.h"

namespace mk::node {
namespace {

constexpr std::string_view kRunFinalizer = "manifests.mk.io/run-";

}  // namespace

bool has_finished(const Manifest& manifest, const api::Object& live) {
  using api::batchv1::JobConditionType;
  if (manifest.gvk.kind == "Pod") return api::has_ended(api::corev1::Pod(live));
  const auto conditions = api::batchv1::Job(live).status().conditions();
  return api::is_true(conditions, JobConditionType::kComplete) ||
         api::is_true(conditions, JobConditionType::kFailed);
}

api::Json with_run_finalizer(const Manifest& manifest) {
  api::Json out = manifest.object;
  api::Json& finalizers = out.at("metadata").as_object()["finalizers"];
  if (!finalizers.is_array()) finalizers.emplace_array();
  finalizers.get_array().push_back(api::text(std::string(kRunFinalizer) + manifest.digest));
  return out;
}

rt::Task<Result<void>> record_run(client::Client& admin, Ledger& ledger, const Manifest& manifest,
                                  api::Object live) {
  api::JsonArray others;
  std::string digest;
  for (const std::string_view each : api::AnyObject(live).metadata().finalizers()) {
    if (each.starts_with(kRunFinalizer))
      digest = each.substr(kRunFinalizer.size());
    else
      others.push_back(api::text(each));
  }
  if (digest.empty()) co_return ok();
  ledger.add(manifest, digest);
  MK_CO_TRY(co_await ledger.save(admin));
  client::WriteOptions options;
  options.field_manager = kManifestManager;
  api::JsonObject patch{{"metadata", api::JsonObject{{"finalizers", std::move(others)}}}};
  MK_CO_TRY(co_await admin.patch(api::find_builtin(manifest.gvk)->gvr, live.key(), "",
                                 client::PatchType::kMerge, std::move(patch), std::move(options)));
  co_return ok();
}

}  // namespace mk::node

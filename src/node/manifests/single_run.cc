#include "manifests/single_run.h"

#include "mk/api/any_object.h"
#include "mk/api/pods.h"
#include "mk/api/resource.h"
#include "mk/api/views/batchv1.h"

namespace mk::node {
namespace {

constexpr std::string_view kRunFinalizer = "manifests.mk.io/run-", kTimeToLive = "ttlSecondsAfterFinished";

}  // namespace

RunState state_of_run(const api::Gvk& gvk, const api::Object& live) {
  using api::batchv1::JobConditionType;
  if (gvk.kind == "Pod") {
    const api::corev1::Pod pod(live);
    if (pod.status().phase() == api::corev1::PodPhase::kSucceeded) return RunState::kSucceeded;
    return api::has_ended(pod) ? RunState::kFailed : RunState::kUnfinished;
  }
  const auto conditions = api::batchv1::Job(live).status().conditions();
  if (api::is_true(conditions, JobConditionType::kComplete)) return RunState::kSucceeded;
  return api::is_true(conditions, JobConditionType::kFailed) ? RunState::kFailed : RunState::kUnfinished;
}

api::Json object_for_run(const Manifest& manifest) {
  api::Json out = manifest.object;
  if (api::Json* spec = out.as_object().if_contains("spec"); spec != nullptr && spec->is_object())
    spec->get_object().erase(kTimeToLive);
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
  api::JsonObject patch;
  if (!digest.empty()) {
    ledger.add_run(manifest, digest);
    patch["metadata"] = api::JsonObject{{"finalizers", std::move(others)}};
  }
  if (state_of_run(manifest.gvk, live) == RunState::kSucceeded) {
    ledger.note_success({manifest.gvk, manifest.key});
    const api::Object wanted(manifest.object);
    if (const auto seconds = api::batchv1::Job(wanted).spec().ttl_seconds_after_finished())
      patch["spec"] = api::JsonObject{{kTimeToLive, *seconds}};
  }
  MK_CO_TRY(co_await ledger.save(admin));
  if (patch.empty()) co_return ok();
  client::WriteOptions options;
  options.field_manager = kManifestManager;
  MK_CO_TRY(client::ignore_not_found(co_await admin.patch(api::find_builtin(manifest.gvk)->gvr, live.key(),
                                                          "", client::PatchType::kMerge, std::move(patch),
                                                          std::move(options))));
  co_return ok();
}

void end_run(Ledger& ledger, const RecordedObject& object, const api::Object& live) {
  const RunState state = state_of_run(object.gvk, live);
  if (state == RunState::kSucceeded) ledger.note_success(object);
  if (state == RunState::kUnfinished) ledger.forget_run(object);
}

}  // namespace mk::node

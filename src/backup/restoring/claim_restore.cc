#include "restoring/claim_restore.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/api/editors/corev1.h"
#include "mk/api/volume_hold.h"
#include "mk/api/volume_matching.h"
#include "mk/base/assert.h"
#include "operations/operations.h"
#include "operations/planning.h"

namespace mk::backup {
namespace {

using namespace api::volume;
namespace corev1 = api::corev1;

std::string volume_name_of(corev1::PersistentVolumeClaim claim) {
  return std::string(claim.spec().volume_name());
}

// An empty object if there is no such claim, or if it has no volume.
rt::Task<Result<api::Object>> find_volume_of(const Run& run, api::Object claim) {
  if (!claim || volume_name_of(claim).empty()) co_return api::Object();
  co_return co_await run.find(kVolumes, api::Key("", volume_name_of(claim)));
}

// The request of `mk backup restore --claim`. A time, unlike a number, lets it prefer consistent data.
volumes::OperationSpec claim_spec(const ObjectRequest& request, const std::string& time, std::string claim) {
  return {.type = volumes::OperationType::kRestore,
          .ns = request.ns,
          .claim = std::move(claim),
          .to_ns = request.is_copy() ? request.to_ns : "",
          .number = request.number,
          .until = request.number == 0 ? time : "",
          .skips_checks = request.skips_checks};
}

// The copies of all claims are chosen together, because the workloads follow, and need them to fit each
// other.
rt::Task<Result<void>> plan_claim_data(ClaimSurvey& survey, ObjectStep& step) {
  const auto note = [&survey](const std::string& text) {
    if (std::ranges::count(survey.notes, text) == 0) survey.notes.push_back(text);
  };
  if (!survey.copies) {
    survey.copies = co_await choose_backup(survey.run, claim_spec(survey.request, survey.manifest.time, ""));
    if (survey.copies->ok()) std::ranges::for_each((*survey.copies)->notes, note);
  }
  MK_CO_TRY(*survey.copies);
  const ChosenBackup& all = **survey.copies;
  const auto entry = std::ranges::find(all.manifest.entries, step.name, &Entry::claim);
  if (entry == all.manifest.entries.end()) co_return Error(Reason::kNotFound, "the backup lacks its data");
  const ChosenBackup own{.manifest = {.entries = {*entry}}, .doubts = all.doubts};
  MK_CO_ASSIGN(
      volumes::Plan plan,
      co_await make_plan(survey.run, claim_spec(survey.request, survey.manifest.time, step.name), &own));
  // That plan does not know that the namespace comes first, with its labels.
  std::erase(plan.notes, new_namespace_note(survey.request.target()));
  std::ranges::for_each(plan.notes, note);
  step.action = ObjectStep::Action::kRestoreData;
  step.volume = std::move(plan.items.at(0));
  step.why = "its data is of " + step.volume.time;
  if (!step.volume.inconsistency.empty()) step.why += ", and NOT CONSISTENT: " + step.volume.inconsistency;
  co_return ok();
}

// Whether the volume was retained for this very claim. rebind_claim() removes the uid before it creates the
// claim.
bool is_retained_for(const api::Object& volume, const api::Object& saved) {
  if (!volume || volume.deleting()) return false;
  const auto spec = corev1::PersistentVolume(volume).spec();
  return spec.persistent_volume_reclaim_policy() == corev1::PersistentVolumeReclaimPolicy::kRetain &&
         spec.claim_ref().ns() == saved.ns() && spec.claim_ref().name() == saved.name() &&
         (spec.claim_ref().uid().empty() || spec.claim_ref().uid() == saved.uid());
}

rt::Task<Result<void>> plan_unsaved_claim(ClaimSurvey& survey, ObjectStep& step, api::Object saved) {
  if (!saved.find_annotation(kBindCompleted)) co_return ok();
  const api::Key key("", volume_name_of(saved));
  MK_CO_ASSIGN(const api::Object present, co_await survey.run.find(kVolumes, key));
  if (!survey.request.is_copy() && is_retained_for(present, saved)) {
    step.action = ObjectStep::Action::kRebind;
    survey.kept.insert(step.name);
    step.why = fmt::format("it gets its retained volume {} with the present data", key.name);
    co_return ok();
  }
  MK_CO_ASSIGN(const api::Object former, co_await survey.run.blocking([state = survey.state, key] {
    return state->find(kVolumes.qualified(), key);
  }));
  if (former && api::places::is_adopted(former))
    co_return Error(Reason::kNotFound,
                    fmt::format("the backup lacks its data; run `mk volume adopt {}/{} {} {}` first",
                                survey.request.target(), saved.name(), former.label(kLocalPathNode),
                                former.annotation(api::places::kAdopted)));
  const bool has_opted_out = former && std::ranges::count(survey.manifest.excluded, former.uid()) > 0;
  const bool was_unused = former && !former.label(kLocalPathNode).empty() &&
                          former.annotation(kLocalPathData).empty() &&
                          std::ranges::count(survey.manifest.entries, former.uid(), &Entry::uid) == 0;
  if (!has_opted_out && !was_unused)
    co_return Error(
        Reason::kNotFound,
        "the backup lacks its data; bring the claim back with `mk volume undelete`, or create it yourself");
  step.why = has_opted_out ? "it starts empty, because it had opted out of backups"
                           : "it starts empty, because no pod had used it";
  co_return ok();
}

// The unfinished operation that creates the claim, if there is one.
rt::Task<Result<std::optional<Operation>>> find_claim_operation(const Run& run, api::Key claim) {
  MK_CO_ASSIGN(const auto operations, co_await unfinished_operations(run));
  for (const Operation& each : operations)
    for (const volumes::Item& item : each.status.items)
      if (item.ns == claim.ns && item.claim == claim.name && item.mode == HoldMode::kIfMissing)
        co_return std::optional(each);
  co_return std::optional<Operation>();
}

Result<void> check_has_data(const api::Object& volume) {
  if (volume && hold_of(volume).mode == HoldMode::kIfMissing)
    return Error(Reason::kServiceUnavailable,
                 "its data has not arrived; `mk kubectl get volumeoperations` says why");
  if (volume && volume.annotation(kLocalPathData) == kDataMissing)
    return Error(Reason::kNotFound,
                 "it exists without its data; delete it, or run `mk backup restore --claim " +
                     reserved_for(volume) + " --in-place`");
  return ok();
}

}  // namespace

rt::Task<Result<void>> survey_claim(ClaimSurvey& survey, ObjectStep& step, api::Object saved) {
  const api::Key key(survey.request.target(), step.name);
  const bool has_data = std::ranges::any_of(survey.manifest.entries, [&saved](const Entry& each) {
    return each.ns == saved.ns() && each.claim == saved.name() && !each.snapshot.empty() &&
           !each.claim_object.is_null();
  });
  MK_CO_ASSIGN(const api::Object present, co_await survey.run.find(kClaims, key));
  if (present && present.deleting())
    co_return Error(Reason::kConflict, "a claim of its name is being deleted");
  MK_CO_ASSIGN(const auto begun, co_await find_claim_operation(survey.run, key));
  if (begun) {
    step.action = ObjectStep::Action::kAwaitData;
    step.why = "its unfinished restore continues";
    co_return ok();
  }
  MK_CO_ASSIGN(const api::Object volume, co_await find_volume_of(survey.run, present));
  // A claim that exists without a volume would get an empty one with its first pod.
  if (has_data && !volume) co_return co_await plan_claim_data(survey, step);
  if (!present) co_return co_await plan_unsaved_claim(survey, step, saved);
  MK_CO_TRY(check_has_data(volume));
  if (has_data) survey.kept.insert(step.name);
  step.end(ObjectStep::Action::kSkip, has_data ? "it exists, and keeps its present data" : kObjectExists);
  co_return ok();
}

rt::Task<Result<void>> rebind_claim(const Run& run, ObjectStep& step, api::Object saved) {
  MK_CO_ASSIGN(const api::Object present, co_await run.find(kClaims, saved.key()));
  if (!present || volume_name_of(present) != volume_name_of(saved)) {
    MK_CO_ASSIGN(const api::Object volume, co_await find_volume_of(run, saved));
    if (!is_retained_for(volume, saved))
      co_return Error(Reason::kConflict, "its volume is no longer retained for it");
    api::Draft<corev1::PersistentVolume> reserved(volume);
    reserved.spec().claim_ref().uid().erase();
    reserved.spec().claim_ref().resource_version().erase();
    MK_CO_TRY(co_await run.update(kVolumes, reserved.finish()));
    api::Json claim = renewed_object(step.resource, saved, std::string(saved.ns()));
    api::set(claim, "spec.volumeName", api::text(volume.name()));
    MK_CO_TRY(co_await run.create(kClaims, std::string(saved.ns()), api::Object(std::move(claim))));
  }
  step.action = ObjectStep::Action::kDone;
  co_return ok();
}

rt::Task<Result<void>> begin_claim_data(const Run& run, const NamespacePlan& plan, ObjectStep& step) {
  const api::Key key(plan.request.target(), step.name);
  // The plan is an object of the API, and this step may only create the claim that it names.
  if (step.volume.ns != key.ns || step.volume.claim != key.name || step.volume.mode != HoldMode::kIfMissing)
    co_return Error(Reason::kInvalid, "the plan has the data of another claim");
  MK_CO_ASSIGN(const auto begun, co_await find_claim_operation(run, key));
  MK_CO_ASSIGN(const api::Object present, co_await run.find(kClaims, key));
  MK_CO_ASSIGN(const api::Object volume, co_await find_volume_of(run, present));
  if (volume && volume.name() != step.volume.volume)
    co_return Error(Reason::kConflict, "it has got another volume since the plan was made");
  if (!begun && !volume)
    MK_CO_TRY(co_await create_operation(run, claim_spec(plan.request, plan.time, step.name),
                                        first_status(run, {{step.volume}})));
  step.action = ObjectStep::Action::kAwaitData;
  co_return ok();
}

rt::Task<Result<void>> await_claim_data(const Run& run, const NamespacePlan& plan, ObjectStep& step,
                                        std::vector<std::string>& operations) {
  MK_ASSERT(step.action == ObjectStep::Action::kAwaitData);
  const api::Key key(plan.request.target(), step.name);
  MK_CO_ASSIGN(const auto begun, co_await find_claim_operation(run, key));
  if (begun) {
    operations.push_back(begun->name);
    MK_CO_ASSIGN(const Operation driven, co_await drive(run, *begun, Reach::kEnd));
    const auto item = std::ranges::find(driven.status.items, step.name, &volumes::Item::claim);
    const std::string error = item == driven.status.items.end() ? "" : error_of(driven, *item);
    if (!driven.status.has_ended()) {
      step.why = error + ". " + way_out(driven);
      co_return ok();
    }
    if (driven.status.phase != volumes::Phase::kSucceeded || !error.empty())
      co_return Error(Reason::kServiceUnavailable, error);
  }
  MK_CO_ASSIGN(const api::Object present, co_await run.find(kClaims, key));
  MK_CO_ASSIGN(const api::Object volume, co_await find_volume_of(run, present));
  const bool is_planned = volume && (step.volume.volume.empty() || volume.name() == step.volume.volume);
  if (!is_planned || present.deleting())
    co_return Error(Reason::kNotFound, "the restore of its data was cancelled");
  MK_CO_TRY(check_has_data(volume));
  step.action = ObjectStep::Action::kDone;
  co_return ok();
}

}  // namespace mk::backup

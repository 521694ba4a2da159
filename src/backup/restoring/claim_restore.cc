#include "restoring/claim_restore.h"

#include <fmt/core.h>

#include <algorithm>
#include <boost/json/array.hpp>

#include "mk/api/editors/corev1.h"
#include "mk/api/record.h"
#include "mk/api/volume_hold.h"
#include "mk/api/volume_matching.h"
#include "restoring/object_rules.h"
#include "restoring/restore.h"

namespace mk::backup {
namespace {

using namespace api::volume;
namespace corev1 = api::corev1;

std::string volume_name_of(corev1::PersistentVolumeClaim claim) {
  return std::string(claim.spec().volume_name());
}

// Does what `mk backup restore --claim` does. A time, unlike a number, lets it prefer consistent data.
rt::Task<Result<Restored>> restore_claim_data(ObjectRestore& restore, std::string claim) {
  volumes::OperationSpec spec = restore.spec;
  if (spec.number == 0) spec.until = restore.manifest.time;
  // The workloads follow, so the claims must fit each other.
  if (spec.number == 0 && !spec.skips_checks && !restore.has_compared_claims) {
    MK_CO_ASSIGN(const ChosenBackup all, co_await choose_saved(restore.run, spec));
    MK_CO_TRY(check_determined(all));
    restore.has_compared_claims = true;
  }
  spec.claim = std::move(claim);
  Request request{"restore", api::record::encode(spec), restore.request.is_dry_run};
  const auto result = co_await run_requested_job(restore.run, restore.status, request);
  for (const std::string& name : request.operations) restore.request.operations.push_back(name);
  // A plan does not know that the namespace comes first, with its labels.
  for (const std::string& note : request.notes)
    if (!note.starts_with("the namespace ") && std::ranges::count(restore.request.notes, note) == 0)
      restore.request.notes.push_back(note);
  MK_CO_TRY(result);
  Restored out;
  for (const api::Json& item : api::list(*result, "items")) {
    Entry entry;
    api::record::decode_into(item, entry);
    if (!entry.error.empty()) co_return Error(Reason::kServiceUnavailable, entry.error);
    out.why = "its data is of " + entry.time;
    if (entry.inconsistency.empty()) continue;
    out.why += ", and NOT CONSISTENT: " + entry.inconsistency;
    restore.has_inconsistent_data = true;
  }
  co_return out;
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

rt::Task<Result<Restored>> rebind_claim(const ObjectRestore& restore, api::Object saved, api::Object volume) {
  const Restored out{false,
                     fmt::format("it gets its retained volume {} with the present data", volume.name())};
  if (restore.request.is_dry_run) co_return out;
  api::Draft<corev1::PersistentVolume> reserved(volume);
  reserved.spec().claim_ref().uid().erase();
  reserved.spec().claim_ref().resource_version().erase();
  MK_CO_TRY(co_await restore.run.update(kVolumes, reserved.finish()));
  api::Json claim = renewed_object(kClaims.qualified(), saved, restore.target);
  api::set(claim, "spec.volumeName", api::text(volume.name()));
  MK_CO_TRY(co_await restore.run.create(kClaims, restore.target, api::Object(std::move(claim))));
  co_return out;
}

rt::Task<Result<Restored>> restore_unsaved_claim(const ObjectRestore& restore, api::Object saved) {
  if (!saved.find_annotation(kBindCompleted)) co_return co_await restore_object(restore, kClaims, saved);
  const api::Key key("", volume_name_of(saved));
  MK_CO_ASSIGN(const api::Object present, co_await restore.run.find(kVolumes, key));
  if (restore.target == saved.ns() && is_retained_for(present, saved))
    co_return co_await rebind_claim(restore, saved, present);
  MK_CO_ASSIGN(const api::Object former, co_await restore.run.blocking([state = restore.state, key] {
    return state->find(kVolumes.qualified(), key);
  }));
  if (former && api::places::is_adopted(former))
    co_return Error(
        Reason::kNotFound,
        fmt::format("the backup lacks its data; run `mk volume adopt {}/{} {} {}` first", restore.target,
                    saved.name(), former.label(kLocalPathNode), former.annotation(api::places::kAdopted)));
  const bool has_opted_out = former && std::ranges::count(restore.manifest.excluded, former.uid()) > 0;
  const bool was_unused = former && !former.label(kLocalPathNode).empty() &&
                          former.annotation(kLocalPathData).empty() &&
                          std::ranges::count(restore.manifest.entries, former.uid(), &Entry::uid) == 0;
  if (!has_opted_out && !was_unused)
    co_return Error(
        Reason::kNotFound,
        "the backup lacks its data; bring the claim back with `mk volume undelete`, or create it yourself");
  MK_CO_ASSIGN(Restored out, co_await restore_object(restore, kClaims, saved));
  if (!out.is_skipped)
    out.why = has_opted_out ? "it starts empty, because it had opted out of backups"
                            : "it starts empty, because no pod had used it";
  co_return out;
}

}  // namespace

rt::Task<Result<void>> continue_claim_restores(const ObjectRestore& restore) {
  MK_CO_ASSIGN(const auto operations, co_await unfinished_operations(restore.run));
  for (const Operation& each : operations) {
    const bool creates_here = std::ranges::all_of(each.status.items, [&restore](const volumes::Item& item) {
      return item.ns == restore.target && item.mode == HoldMode::kIfMissing;
    });
    if (each.status.items.empty() || !creates_here) continue;
    restore.request.operations.push_back(each.name);
    MK_CO_TRY(co_await drive(restore.run, each, Reach::kEnd));
  }
  co_return ok();
}

rt::Task<Result<Restored>> restore_claim(ObjectRestore& restore, api::Object saved) {
  const api::Key key(restore.target, std::string(saved.name()));
  const bool has_data = std::ranges::any_of(restore.manifest.entries, [&saved](const Entry& each) {
    return each.ns == saved.ns() && each.claim == saved.name() && !each.snapshot.empty() &&
           !each.claim_object.is_null();
  });
  MK_CO_ASSIGN(const api::Object present, co_await restore.run.find(kClaims, key));
  if (present && present.deleting())
    co_return Error(Reason::kConflict, "a claim of its name is being deleted");
  api::Object volume;
  if (present && !volume_name_of(present).empty()) {
    MK_CO_ASSIGN(volume, co_await restore.run.find(kVolumes, api::Key("", volume_name_of(present))));
  }
  // A claim that exists without a volume would get an empty one with its first pod.
  if (has_data && !volume) co_return co_await restore_claim_data(restore, key.name);
  if (!present) co_return co_await restore_unsaved_claim(restore, saved);
  if (volume && hold_of(volume).mode == HoldMode::kIfMissing) {
    if (restore.request.is_dry_run) co_return Restored{false, "its unfinished restore continues"};
    co_return Error(Reason::kServiceUnavailable,
                    "its data has not arrived; `mk kubectl get volumeoperations` says why");
  }
  if (volume && volume.annotation(kLocalPathData) == kDataMissing)
    co_return Error(Reason::kNotFound,
                    "it exists without its data; delete it, or restore it with --in-place");
  co_return Restored{true, has_data ? "it exists, and keeps its present data" : kObjectExists};
}

}  // namespace mk::backup

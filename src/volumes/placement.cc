#include "mk/volumes/placement.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/api/any_object.h"
#include "mk/api/mirror.h"
#include "mk/api/places.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_hold.h"
#include "mk/api/volume_matching.h"
#include "mk/volumes/mirrored.h"
#include "mk/volumes/trash_entry.h"

namespace mk::volumes {

using namespace api::volume;
namespace corev1 = api::corev1;

Result<void> check_can_mirror(const api::Object& node) {
  if (mirrored::is_capable(node)) return ok();
  return Error(
      Reason::kServiceUnavailable,
      fmt::format(
          "node {} lacks DRBD, which mirrored volumes need; install drbd-utils, and see `mk check` there",
          node.name()));
}

Result<api::Object> placed_on(const api::Object& volume, const api::Object& node) {
  const std::vector hosts{std::string(node.label("kubernetes.io/hostname"))};
  if (api::mirror::record_of(volume)) {
    MK_TRY(check_can_mirror(node));
    const api::Object renewed = api::mirror::with_record(volume, api::mirror::new_record(node.name()));
    return api::edited(corev1::PersistentVolume(renewed),
                       [&hosts](auto& draft) { require_hosts(draft.spec().node_affinity(), hosts); });
  }
  if (data_node(volume).empty())
    return Error(Reason::kInvalid, "it is no local volume, so it cannot get another node");
  if (volume.label(kLocalPathNode).empty())  // An administrator has chosen its path.
    return api::edited(corev1::PersistentVolume(volume), [&](auto& draft) {
      draft.metadata().labels()[kBackupNode].set(node.name());
      require_hosts(draft.spec().node_affinity(), hosts);
    });
  if (api::places::is_adopted(volume) && data_node(volume) == node.name()) return volume;
  if (node.annotation(kLocalPathFolder).empty())
    return Error(Reason::kServiceUnavailable,
                 fmt::format("node {} keeps no local-path volumes", node.name()));
  const api::Object moved = in_folder(volume, node.annotation(kLocalPathFolder));
  api::Draft<corev1::PersistentVolume> out(moved);
  out.metadata().labels()[kLocalPathNode].set(node.name());
  require_hosts(out.spec().node_affinity(), hosts);
  return out.finish();
}

api::Object without_overlap(const api::Object& volume, const std::vector<api::Object>& others) {
  const std::string own = directory_of(volume) + "/";
  const auto overlaps = [&](const api::Object& other) {
    const std::string theirs = directory_of(other) + "/";
    return other.uid() != volume.uid() && data_node(other) == data_node(volume) &&
           (own.starts_with(theirs) || theirs.starts_with(own));
  };
  const auto base = volume.annotation(kLocalPathFolder);
  const bool replaces = hold_of(volume).mode == HoldMode::kReplace;
  if (base.empty() || (!replaces && std::ranges::none_of(others, overlaps))) return volume;
  api::Draft<corev1::PersistentVolume> out(volume);
  (corev1::PersistentVolume(volume).spec().local() ? out.spec().local().path()
                                                   : out.spec().host_path().path())
      .set(fmt::format("{}/{}", base, volume.name()));
  return out.finish();
}

api::Object restored_claim(const api::Object& saved, const api::Key& key, const std::string& volume) {
  const corev1::PersistentVolumeClaim old = saved;
  api::Draft<corev1::PersistentVolumeClaim> out;
  out.set_kind();
  out.metadata().ns().set(key.ns);
  out.metadata().name().set(key.name);
  // A copy must not pass for the claim of a Helm release or a StatefulSet.
  if (key == saved.key()) {
    out.metadata().labels().set(old.metadata().labels());
    for (const auto& [name, value] : old.metadata().annotations())
      if (!name.starts_with("pv.kubernetes.io/") && !name.starts_with("volume."))
        out.metadata().annotations()[name].set(value);
  }
  out.spec().access_modes().set(old.spec().access_modes());
  out.spec().resources().set(old.spec().resources());
  out.spec().storage_class_name().set(class_of(saved));
  out.spec().volume_name().set(volume);
  return out.finish();
}

api::Object restored_volume(const api::Object& saved, const api::Object& claim, std::string_view node) {
  const auto old = corev1::PersistentVolume(saved).spec();
  const auto wanted = corev1::PersistentVolumeClaim(claim).spec();
  api::Draft<corev1::PersistentVolume> out;
  out.set_kind();
  out.metadata().name().set(wanted.volume_name());
  out.metadata().finalizers().append().set(kLocalPathFinalizer);
  out.metadata().labels()[kLocalPathNode].set(node);
  out.metadata().annotations()[kProvisionedBy].set(kLocalPath);
  for (const std::string_view key : {kLocalPathFolder, kLocalPathQuota, kTrashRetention, kBackup})
    if (const auto value = saved.find_annotation(key)) out.metadata().annotations()[key].set(*value);
  const std::string name =
      fmt::format("{}_{}_{}", wanted.volume_name(), claim.ns(), claim.name()).substr(0, 255);
  (!old.host_path() ? out.spec().local().path() : out.spec().host_path().path())
      .set(fmt::format("{}/{}", saved.annotation(kLocalPathFolder), name));
  if (old.host_path()) out.spec().host_path().type().set(corev1::HostPathType::kDirectoryOrCreate);
  out.spec().access_modes().set(wanted.access_modes());
  out.spec().capacity()["storage"].set(wanted.resources().requests()["storage"].value_or(api::Quantity()));
  out.spec().storage_class_name().set(class_of(claim));
  out.spec().persistent_volume_reclaim_policy().set(
      old.persistent_volume_reclaim_policy().value_or(corev1::PersistentVolumeReclaimPolicy::kRetain));
  set_claim_reference(out.spec().claim_ref(), claim);
  if (!api::mirror::record_of(saved)) return out.finish();
  return api::mirror::with_record(api::mirror::as_mirrored(out.finish()), api::mirror::new_record(node));
}

std::vector<std::string> nodes_with_data(const api::Object& volume) {
  using api::mirror::Disk;
  const auto record = api::mirror::record_of(volume);
  if (!record) return {std::string(data_node(volume))};
  std::vector<std::string> out;
  for (const api::mirror::Copy& copy : record->copies) {
    const bool is_empty = !copy.is_current() && (copy.key.empty() || copy.report.disk == Disk::kInconsistent);
    if (!is_empty && copy.report.disk != Disk::kMissing) out.push_back(copy.node);
  }
  return out;
}

std::string directory_of(const api::Object& volume) {
  const auto spec = corev1::PersistentVolume(volume).spec();
  std::string out(spec.local() ? spec.local().path() : spec.host_path().path());
  // An administrator may write a directory with a final slash.
  if (!volume.label(kBackupNode).empty() && out.size() > 1 && out.ends_with('/')) out.pop_back();
  return out;
}

}  // namespace mk::volumes

#include "mk/api/volume_backup.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/api/mirror.h"
#include "mk/api/places.h"
#include "mk/api/volume_matching.h"

namespace mk::api::volume {

std::string withheld_key(std::string_view node) {
  return fmt::format("{}{}", kWithheldFrom, node);
}

bool is_withheld(const Object& volume, std::string_view node) {
  return volume.find_annotation(withheld_key(node)).has_value();
}

Result<void> check_not_withheld(const Object& volume, std::string_view node) {
  if (!is_withheld(volume, node)) return ok();
  return Error(
      Reason::kForbidden,
      fmt::format(
          "the volume belongs to an earlier machine named {}; if the present one is its successor, run `{}`",
          node, hand_over_command(volume, node)));
}

std::string hand_over_command(const Object& volume, std::string_view node) {
  return fmt::format("mk kubectl annotate pv {} {}-", volume.name(), withheld_key(node));
}

bool is_assigned_to(const Object& volume, std::string_view node) {
  return data_node(volume) == node || hold_of(volume).to == node ||
         std::ranges::any_of(mirror::kNodeLabels, [&](auto label) { return volume.label(label) == node; });
}

bool is_host_directory(corev1::PersistentVolume volume) {
  const auto spec = volume.spec();
  return (spec.local() || spec.host_path()) && spec.volume_mode() != corev1::PersistentVolumeMode::kBlock;
}

bool is_external(corev1::PersistentVolume volume) {
  const auto spec = volume.spec();
  return (spec.nfs() || spec.csi()) && spec.volume_mode() != corev1::PersistentVolumeMode::kBlock;
}

std::string_view data_node(const Object& volume) {
  if (const auto node = volume.label(kLocalPathNode); !node.empty()) return node;
  if (const auto record = mirror::record_of(volume)) {
    const mirror::Copy &first = record->copies[0], &second = record->copies[1];
    const bool is_first_usable =
        first.is_current() && (first.report.disk != mirror::Disk::kMissing || !second.is_current());
    return volume.label(
        mirror::kNodeLabels[record->index_of(record->primary).value_or(is_first_usable ? 0 : 1)]);
  }
  return is_host_directory(volume) ? volume.label(kBackupNode) : std::string_view();
}

Object in_folder(const Object& volume, std::string_view folder) {
  return volume.annotation(kLocalPathFolder).empty() ? with_base(volume, folder) : volume;
}

Object with_base(const Object& volume, std::string_view folder) {
  const auto spec = corev1::PersistentVolume(volume).spec();
  const std::string_view path = spec.local() ? spec.local().path() : spec.host_path().path();
  const std::string base(volume.annotation(kLocalPathFolder));
  const std::size_t end = !base.empty() && path.starts_with(base + "/") ? base.size() : path.rfind('/');
  // The name of an adopted directory is not unique.
  const std::string name =
      places::is_adopted(volume)
          ? fmt::format("{}_{}_{}", volume.name(), spec.claim_ref().ns(), spec.claim_ref().name())
                .substr(0, 255)
          : std::string(path.substr(end + 1));
  Draft<corev1::PersistentVolume> out(volume);
  if (!base.empty()) out.metadata().annotations()[kLocalPathFolder].set(folder);
  (spec.local() ? out.spec().local().path() : out.spec().host_path().path())
      .set(fmt::format("{}/{}", folder, name));
  return out.finish();
}

bool uses_volume(corev1::Pod pod, corev1::PersistentVolume volume) {
  const auto claim = volume.spec().claim_ref();
  return claim && pod.metadata().ns() == claim.ns() &&
         std::ranges::any_of(pod.spec().volumes(), [&](auto each) {
           return claim_of_volume(pod.metadata().name(), each) == claim.name();
         });
}

}  // namespace mk::api::volume

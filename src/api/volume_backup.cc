#include "mk/api/volume_backup.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/api/mirror.h"
#include "mk/api/volume_matching.h"

namespace mk::api::volume {

std::string_view data_node(const Object& volume) {
  if (const auto node = volume.label(kLocalPathNode); !node.empty()) return node;
  if (const auto record = mirror::record_of(volume)) {
    const mirror::Copy &first = record->copies[0], &second = record->copies[1];
    const bool is_first_usable =
        first.is_current() && (first.report.disk != mirror::Disk::kMissing || !second.is_current());
    return volume.label(
        mirror::kNodeLabels[record->index_of(record->primary).value_or(is_first_usable ? 0 : 1)]);
  }
  const auto spec = corev1::PersistentVolume(volume).spec();
  const bool is_directory = spec.local() && spec.volume_mode() != corev1::PersistentVolumeMode::kBlock;
  return is_directory ? volume.label(kBackupNode) : std::string_view();
}

bool has_moved(const Object& volume) {
  return mirror::record_of(volume) || data_node(volume) == volume.annotation(kMoveTo);
}

Object in_folder(const Object& volume, std::string_view folder) {
  if (!volume.annotation(kLocalPathFolder).empty()) return volume;
  const auto spec = corev1::PersistentVolume(volume).spec();
  const std::string_view path = spec.local() ? spec.local().path() : spec.host_path().path();
  Draft<corev1::PersistentVolume> out(volume);
  (spec.local() ? out.spec().local().path() : out.spec().host_path().path())
      .set(fmt::format("{}/{}", folder, path.substr(path.rfind('/') + 1)));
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

#include "contents/stored_objects.h"

#include <algorithm>
#include <set>

#include "mk/api/mirror.h"
#include "mk/api/places.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/volumes/placement.h"
#include "mk/volumes/trash.h"

namespace mk::backup {
namespace {

using namespace api::volume;
namespace corev1 = api::corev1;

constexpr std::size_t kStoredMapBytes = 4096, kStoredPathBytes = 4096, kStoredNameBytes = 253;

// The short entries go first, because those say who owns an object, as Helm's do.
void copy_shortest(auto from, auto to) {
  std::vector<std::pair<std::string_view, std::string_view>> entries;
  for (const auto& [key, value] : from) entries.emplace_back(key, value);
  const auto size_of = [](const auto& entry) { return entry.first.size() + entry.second.size() + 6; };
  std::ranges::stable_sort(entries, {}, size_of);
  std::size_t total = 0;
  for (const auto& entry : entries) {
    total += size_of(entry);
    if (total > kStoredMapBytes) break;
    to[entry.first].set(entry.second);
  }
}

}  // namespace

api::Json stored_volume(const api::Object& volume) {
  const auto spec = corev1::PersistentVolume(volume).spec();
  api::Draft<corev1::PersistentVolume> out;
  out.set_kind();
  out.metadata().name().set(volume.name());
  out.metadata().uid().set(volume.uid());
  for (const std::string_view key : {kLocalPathFolder, kLocalPathQuota, volumes::kTrashRetention, kBackup})
    if (const auto value = volume.find_annotation(key))
      out.metadata().annotations()[key].set(value->substr(0, kStoredPathBytes));
  if (api::places::is_adopted(volume))
    out.metadata().annotations()[api::places::kAdopted].set(
        volumes::directory_of(volume).substr(0, kStoredPathBytes));
  if (is_host_directory(volume))
    (spec.local() ? out.spec().local().path() : out.spec().host_path().path())
        .set(volumes::directory_of(volume).substr(0, kStoredPathBytes));
  out.spec().persistent_volume_reclaim_policy().set(
      spec.persistent_volume_reclaim_policy().value_or(corev1::PersistentVolumeReclaimPolicy::kRetain));
  // A restore needs to know only that the volume was mirrored.
  if (!api::mirror::record_of(volume)) return out.finish().json();
  return api::mirror::with_record(out.finish(), api::mirror::new_record(data_node(volume))).json();
}

api::Json stored_claim(const api::Object& claim) {
  const corev1::PersistentVolumeClaim old = claim;
  api::Draft<corev1::PersistentVolumeClaim> out;
  out.set_kind();
  out.metadata().ns().set(claim.ns());
  out.metadata().name().set(claim.name());
  out.metadata().uid().set(claim.uid());
  copy_shortest(old.metadata().labels(), out.metadata().labels());
  copy_shortest(old.metadata().annotations(), out.metadata().annotations());
  std::set<std::string_view> modes;  // The API allows repetitions.
  for (const auto mode : old.spec().access_modes())
    if (modes.insert(mode.text()).second) out.spec().access_modes().append().set(mode);
  if (const auto size = old.spec().resources().requests()["storage"])
    out.spec().resources().requests()["storage"].set(*size);
  if (const auto size = old.spec().resources().limits()["storage"])
    out.spec().resources().limits()["storage"].set(*size);
  out.spec().storage_class_name().set(class_of(claim).substr(0, kStoredNameBytes));
  return out.finish().json();
}

}  // namespace mk::backup

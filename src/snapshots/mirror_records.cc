#include "mk/snapshots/mirror_records.h"

#include "mk/api/mirror.h"
#include "mk/api/volume_matching.h"
#include "mk/apiserver/stored_object.h"
#include "mk/base/files.h"
#include "mk/base/ids.h"
#include "mk/store/disk.h"

namespace mk::snapshots {
namespace {

std::string stale_records_mark(const instance::DataDirectory& paths) {
  return paths.server() + "/stale-mirror-records";
}

std::vector<store::Operation> renewals_of(const store::Range& volumes) {
  std::vector<store::Operation> out;
  for (const store::Entry& entry : volumes.entries) {
    const api::Object volume = apiserver::object_of_entry(entry);
    const auto record = api::mirror::parse_record(volume.annotation(api::mirror::kRecord));
    if (!record && !api::mirror::header_of(volume.annotation(api::mirror::kRecord)).is_later()) continue;
    api::Draft<api::corev1::PersistentVolume> draft(volume);
    if (record)
      draft.metadata().annotations()[api::mirror::kRecord].set(
          api::mirror::to_text(api::mirror::after_reset(*record)));
    draft.metadata().annotations()[api::mirror::kLineage].set(random_token(16));
    const api::Object renewed = draft.finish();
    out.emplace_back(store::Operation::Kind::kPut, entry.key,
                     apiserver::stored_object(api::volume::kVolumes, renewed.json()).value, entry.revision);
  }
  return out;
}

}  // namespace

Result<void> mark_mirror_records_stale(const instance::DataDirectory& paths) {
  return write_file(stale_records_mark(paths), "", 0600);
}

// This writes to the store itself, because an admission webhook could not be reached yet.
rt::Task<Result<void>> renew_mirror_records(store::Store& store, instance::DataDirectory paths) {
  constexpr std::size_t kVolumesPerCommit = 8;
  if (!file_exists(stale_records_mark(paths))) co_return ok();
  const std::string prefix = api::volume::kVolumes.qualified() + "/";
  for (std::string after;;) {
    MK_CO_ASSIGN(const store::Range volumes, co_await store.range(prefix, after, kVolumesPerCommit, 0));
    if (auto renewals = renewals_of(volumes); !renewals.empty()) {
      const auto written = co_await store.commit(std::move(renewals), store::Durability::kDurable);
      if (!written.ok() && written.error().is(Reason::kConflict)) continue;  // It was encrypted meanwhile.
      if (!written.ok()) co_return written.error();
    }
    if (!volumes.more) break;
    after = volumes.entries.back().key;
  }
  const auto disk = store::make_real_disk();
  MK_CO_TRY(disk->remove(stale_records_mark(paths)));
  co_return disk->sync_dir(paths.server());
}

}  // namespace mk::snapshots

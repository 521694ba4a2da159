#include "enclosing_volumes.h"

#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/retried_work.h"
#include "mk/snapshots/snapshots.h"
#include "mk/volumes/placement.h"
#include "mk/volumes/plan.h"
#include "mk/volumes/remote_paths.h"

namespace mk::node {
namespace {

// Returns the first of the paths that lies in the directory, or "". It blocks.
std::string enclosed_path(const std::string& directory, const std::vector<std::string>& paths) {
  if (directory.empty()) return "";
  const std::string prefix = volumes::local_real_path(directory) + "/";
  for (const std::string& path : paths)
    if (path.starts_with('/') && (volumes::local_real_path(path) + "/").starts_with(prefix)) return path;
  return "";
}

rt::Task<Result<void>> mark_once(instance::Process& process, const instance::Options& options,
                                 client::Client& admin) {
  std::vector<std::string> paths = options.backup_destinations;
  paths.insert(paths.end(), {options.data_dir, options.snapshot_dir, options.paths().server()});
  const std::string node = snapshots::node_name_of(options);
  MK_CO_ASSIGN(const auto all, co_await admin.list(api::volume::kVolumes, "", client::ListOptions()));
  for (const api::Object& volume : all.items) {
    if (api::volume::data_node(volume) != node) continue;
    auto look = [directory = volumes::directory_of(volume), paths] {
      return enclosed_path(directory, paths);
    };
    const std::string enclosed = co_await process.pool.run(std::move(look));
    if (volume.annotation(volumes::kHoldsServerFiles) == enclosed) continue;
    api::Draft<api::corev1::PersistentVolume> change;
    const auto annotation = change.metadata().annotations()[volumes::kHoldsServerFiles];
    enclosed.empty() ? annotation.set_null() : annotation.set(enclosed);
    MK_CO_TRY(co_await admin.patch(api::volume::kVolumes, volume.key(), "", client::PatchType::kMerge,
                                   change.patch(), client::WriteOptions()));
  }
  co_return ok();
}

}  // namespace

rt::Task<> mark_enclosing_volumes(instance::Process& process, const instance::Options& options,
                                  client::Client& admin) {
  RetriedWork work("node", "LocalVolumeFailed", "cannot mark the volumes that contain its own files");
  while (true) {
    work.record(co_await mark_once(process, options, admin));
    if (!work.is_failing()) co_return;
    co_await process.clock->sleep_for(std::chrono::seconds(5));
  }
}

}  // namespace mk::node

#include <fmt/core.h>

#include <sys/stat.h>
#include <algorithm>

#include "backup/job.h"
#include "backup/survey.h"
#include "mk/base/disk_space.h"
#include "mk/base/real_path.h"
#include "mk/base/sys.h"
#include "mk/host/disk_use.h"
#include "mk/runtime/pushed_images.h"
#include "mk/volumes/placement.h"
#include "volumes/host_path_records.h"
#include "volumes/local_directory.h"
#include "volumes/local_path.h"

namespace mk::kubelet {
namespace {

// An error says why no volume may be made of the path. Blocking.
restic::Outcome describe_path(const KubeletOptions& options, const restic::JobItem& item) {
  restic::Outcome out{item.volume};
  out.real_path = real_path(item.path);
  struct stat info {};
  out.is_directory = sys::stat(out.real_path, &info) == 0 && S_ISDIR(info.st_mode);
  out.has_files = has_files_at(out.real_path);
  const std::string data = real_path(options.data_dir.substr(0, options.data_dir.rfind('/')));
  std::string own = enclosing_store(out.real_path + "/entry", options.data_dir);
  for (const std::string& each : {data, options.data_dir, options.local_path_folder})
    if (!each.empty() && api::places::lies_within(real_path(each), out.real_path)) own = each;
  // A pod that runs as root could read the deleted volumes of other namespaces.
  std::vector<std::string> bases = volumes::recorded_trash_bases(options.data_dir);
  bases.push_back(out.real_path);
  for (const std::string& base : bases)
    if (const std::string trash = base + "/" + volumes::kTrashDirectory;
        own.empty() && api::places::lies_within(real_path(base), out.real_path) && has_files_at(trash))
      own = trash;
  if (!own.empty()) out.error = "it overlaps with the files of mk in " + own;
  if (const auto mounted = volumes::check_disk_mounted(out.real_path); !mounted.ok())
    out.error = mounted.error().message();
  return out;
}

// Blocking.
std::vector<std::string> mounts_in(const LocalDirectory& directory) {
  const auto opened = directory.open_directory();
  return opened.ok() ? survey_tree(opened->get()).value_or(Survey()).mounts : std::vector<std::string>();
}

}  // namespace

rt::Task<Result<void>> examine_item(VolumeJob& job, restic::JobItem item, restic::Outcome& outcome) {
  const KubeletOptions& options = job.context.options;
  if (!item.path.empty()) {
    MK_CO_TRY(co_await probe_path(job.context, item.path));
    outcome = co_await job.context.pool.run([options, item] { return describe_path(options, item); });
    co_return ok();
  }
  // A node gets a pushed image from the servers, whatever the pull policy.
  std::vector<runtime::PushedImage> pushed;
  if (!item.images.empty()) {
    client::ListOptions limited;
    limited.limit = 2 * runtime::kPushedImagesMax;  // A node does not save a list that has a limit.
    const auto listed = co_await job.context.client.list(runtime::kPushedImages, "", limited);
    for (const api::Object& each : listed.value_or(client::ObjectList()).items)
      if (auto read = runtime::read_pushed_image(each); read.ok()) pushed.push_back(std::move(*read));
  }
  for (const std::string& image : item.images) {
    if (const auto name = runtime::parse_reference(image);
        name.ok() && runtime::resolve_pushed(pushed, *name))
      continue;
    const auto found = job.context.runtime.images->find(image);
    if (!found) outcome.missing_images.push_back(image);
    if (found && found->pinned && !job.context.runtime.images->peers)
      outcome.imported_images.push_back(image);
  }
  if (item.volume.empty()) co_return ok();
  const auto volume = co_await job.volume(item.volume);
  if (item.finds_files) MK_CO_TRY(volume);
  const bool is_own = volume.ok() && job.is_own(*volume);
  if (is_own) {
    MK_CO_TRY(co_await job.hold(*volume));
    if (item.dates_files)
      MK_CO_TRY(co_await job.context.pool.run(
          [directory = LocalDirectory(options, *volume)] { return directory.check_visible(); }));
    if (item.finds_files) {
      std::tie(outcome.has_files, outcome.changed) =
          co_await job.context.pool.run([directory = LocalDirectory(options, *volume), item] {
            const bool has_files = !directory.is_missing();
            return std::pair(has_files, has_files && item.dates_files ? directory.last_change() : "");
          });
      co_return ok();
    }
    outcome.has_no_trash = trash_of(options).retention_of(*volume) == 0;
    outcome.mounts = co_await job.context.pool.run(
        [directory = LocalDirectory(options, *volume)] { return mounts_in(directory); });
    if (item.directory.empty())
      outcome.bytes = co_await job.context.pool.run(
          [path = volumes::directory_of(*volume)] { return disk_use(path).bytes; });
  }
  if (item.directory.empty()) co_return ok();
  const std::string parent = item.directory.substr(0, item.directory.rfind('/'));
  const DiskRoom room = co_await job.context.pool.run([parent] { return room_at(parent, Reserve::kTrash); });
  const auto [needed, in_trash] = co_await job.context.pool.run([trash = trash_of(options), item, parent] {
    // An entry on this disk is only renamed, and the size of an image says nothing of its files.
    const bool takes_nothing =
        std::ranges::count(trash.list(parent), item.trash_entry, &volumes::TrashEntry::id) > 0 ||
        trash.find(item.trash_entry).value_or(volumes::TrashEntry()).is_image;
    return std::pair(takes_nothing ? 0 : std::clamp<std::int64_t>(item.bytes, 0, std::int64_t{1} << 50),
                     trash.reclaimable(parent));
  });
  const auto fits = room.check("the operation", job.planned_bytes[room.device] += needed);
  if (fits.ok() || (needed == 0 && !is_own)) co_return ok();
  std::string why = fits.error().message();
  if (in_trash > 0)
    why += fmt::format(". `mk volume purge` can free the {} MiB in its trash", in_trash >> 20);
  if (is_own && item.trash_entry.empty() && item.directory == volumes::directory_of(*volume))
    why += fmt::format(kWayWithoutRoom, item.directory);
  co_return Error(Reason::kConflict, why);
}

}  // namespace mk::kubelet

#include "server/disk_meter.h"

#include <sys/stat.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "mk/base/disk_space.h"
#include "mk/base/files.h"
#include "mk/base/real_path.h"
#include "mk/base/sys.h"
#include "mk/host/disk_use.h"
#include "mk/host/mount_table.h"
#include "pods/log_tails.h"

namespace mk::kubelet {
namespace {

// What the loop knows, for the thread that measures.
struct DiskSurvey {
  std::vector<std::pair<std::string, DiskPart>> directories;
  volumes::Trash trash;
  std::int64_t unused_image_bytes = 0;
  std::vector<std::string> ended_logs = {};
};

// As disk_use(), without what is at or below the `others`. That also leaves out bind mounts of the same file
// system, such as a pod's volumes.
std::int64_t bytes_without(const std::string& path, const std::set<std::string>& others) {
  constexpr std::int64_t kBlock = 512;
  const std::string prefix = path + "/";
  const auto below = others.lower_bound(prefix);
  if (below == others.end() || !below->starts_with(prefix)) return disk_use(path).bytes;
  struct stat info {};
  if (sys::lstat(path, &info) != 0 || !S_ISDIR(info.st_mode)) return 0;
  std::int64_t out = info.st_blocks * kBlock;
  for (const std::string& name : names_in(path))
    if (!others.contains(prefix + name)) out += bytes_without(prefix + name, others);
  return out;
}

std::int64_t freeable_bytes(const DiskSurvey& survey, DiskPart part, const std::string& path) {
  std::int64_t out = part == DiskPart::kImages ? survey.unused_image_bytes : 0;
  if (part == DiskPart::kLogs)
    for (const std::string& each : survey.ended_logs) out += bytes_beyond_tails(each);
  if (part == DiskPart::kTrash)
    for (const volumes::TrashEntry& each : survey.trash.list(path))
      if (each.holder.empty()) out += each.bytes;
  return out;
}

Result<DiskReport> measure_disks(DiskSurvey survey) {
  for (const std::string& base : survey.trash.bases())
    survey.directories.emplace_back(base + "/" + volumes::kTrashDirectory, DiskPart::kTrash);
  MK_ASSIGN(const auto mounts, read_mount_table());
  std::set<std::string> others, measured;
  for (const MountEntry& each : mounts) others.insert(each.point);
  for (const auto& [path, part] : survey.directories) others.insert(real_path(path));
  DiskReport out;
  std::map<std::string, std::size_t> indexes;  // by the id of the file system
  for (const auto& [given, part] : survey.directories) {
    const std::string path = real_path(given);
    const auto space = disk_space(path);
    if (!space.ok() || !measured.insert(path).second) continue;
    const auto [index, is_new] = indexes.try_emplace(space->id, out.disks.size());
    if (is_new)
      out.disks.push_back({part == DiskPart::kTrash ? path.substr(0, path.rfind('/')) : path, space->size,
                           space->used, space->free, space->inodes,
                           std::min(space->free_inodes, space->inodes)});
    std::vector<PartUse>& parts = out.disks[index->second].parts;
    auto use = std::ranges::find(parts, part, &PartUse::part);
    if (use == parts.end()) use = parts.insert(use, {part, 0, freeable_bytes(survey, part, path)});
    use->bytes += bytes_without(path, others);
  }
  for (DiskUsage& disk : out.disks) {
    std::ranges::sort(disk.parts, {}, &PartUse::part);
    for (PartUse& each : disk.parts) each.freeable = std::min(each.freeable, each.bytes);
  }
  return out;
}

DiskSurvey survey_of(const Context& context, const PodManager& pods) {
  using enum DiskPart;
  const KubeletOptions& options = context.options;
  const auto& other = options.other_directories;
  DiskSurvey out{{{other.data, kRest},
                  {options.data_dir, kRest},
                  {options.data_dir + "/layers", kImages},
                  {options.data_dir + "/images", kImages},
                  {options.data_dir + "/containers", kContainers},
                  {options.data_dir + "/pods", kContainers},
                  {options.log_dir, kLogs},
                  {other.store, kStore},
                  {other.snapshots, kSnapshots},
                  {other.pushed_images, kPushedImages},
                  {options.local_path_folder, kVolumes}},
                 trash_of(options)};
  std::erase_if(out.directories, [](const auto& each) { return each.first.empty(); });
  std::set<std::string> in_use;
  for (const PodWorker* worker : pods.workers()) in_use.merge(worker->images_in_use());
  for (const ImageInfo& image : context.runtime.images->list())
    if (!image.pinned && !in_use.contains(image.id)) out.unused_image_bytes += image.size;
  for (const api::Object& pod : pods.all_ended()) out.ended_logs.push_back(PodPaths(options, pod).logs);
  return out;
}

}  // namespace

rt::Task<Result<DiskReport>> DiskMeter::measure(Context& context, const PodManager& pods) {
  if (!running_.expired()) co_return Error(Reason::kTooManyRequests, "an earlier measurement has not ended");
  auto survey = std::make_shared<DiskSurvey>(survey_of(context, pods));
  running_ = survey;
  auto work = [survey = std::move(survey)]() mutable {
    return measure_disks(*std::exchange(survey, nullptr));
  };
  co_return co_await context.pool.run(std::move(work));
}

}  // namespace mk::kubelet

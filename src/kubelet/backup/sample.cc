#include <fcntl.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/statfs.h>

#include <algorithm>
#include <chrono>
#include <map>

#include "backup/download.h"
#include "backup/job.h"
#include "backup/salvage.h"
#include "mk/api/record.h"
#include "mk/api/volume_hold.h"
#include "mk/base/disk_space.h"
#include "mk/base/real_path.h"
#include "mk/base/sys.h"
#include "mk/host/fs.h"
#include "mk/host/open_below.h"
#include "mk/restic/restore_errors.h"
#include "names/kubelet.h"
#include "volumes/local_directory.h"

// Restores some files of a snapshot beside their volume, and compares them with those of the volume.
namespace mk::kubelet {
namespace {

constexpr std::size_t kSampleFilesMax = 32;
constexpr std::int64_t kSampleBytesMax = 64 << 20;
constexpr auto kTimestampSlack = std::chrono::seconds(2);

using FileTime = std::chrono::nanoseconds;  // since 1970

FileTime file_time(const timespec& time) {
  constexpr std::int64_t kSecondsMax = INT64_MAX / 1'000'000'000 - 1;
  return std::chrono::seconds(std::clamp<std::int64_t>(time.tv_sec, -kSecondsMax, kSecondsMax)) +
         FileTime(time.tv_nsec);
}

FileTime listed_time(const std::string& text) {
  return rt::parse_time(text).value_or(rt::WallTime()).time_since_epoch();
}

// A line of `restic ls`. The first describes the snapshot, and only that has a time.
struct ListedLine {
  std::string time, path, type, ctime;
  std::int64_t size = 0;

  static void fields(auto&& field) {
    field("time", &ListedLine::time);
    field("path", &ListedLine::path);
    field("type", &ListedLine::type);
    field("ctime", &ListedLine::ctime);
    field("size", &ListedLine::size);
  }
};

struct SampledFile {
  std::string path;  // begins with "/data/"
  std::int64_t size = 0;
  FileTime changed = {};
};

struct Sample {
  std::vector<SampledFile> files;
  std::int64_t bytes = 0;
  FileTime settled = {};  // A later change may or may not be in the snapshot.
};

// The snapshot's id seeds the choice. restic lists a name that is not UTF-8 inexactly, so none is chosen.
Result<Sample> choose_sample(const restic::Restic& program, const std::string& snapshot) {
  Sample out;
  std::map<std::size_t, SampledFile> chosen;
  MK_TRY(program.inspect({"ls", "--json", snapshot}, [&](std::string_view line) {
    const auto [time, path, type, ctime, size] =
        api::record::parse<ListedLine>(line, own_data()).value_or(ListedLine());
    if (!time.empty()) out.settled = listed_time(time) - kTimestampSlack;
    if (type != "file" || size <= 0 || size > kSampleBytesMax || !path.starts_with("/data/") ||
        path.size() > 2048 || path.find("\xef\xbf\xbd") != std::string::npos)
      return;
    chosen[std::hash<std::string>()(snapshot + path)] = {path, size, listed_time(ctime)};
    if (chosen.size() > kSampleFilesMax) chosen.erase(chosen.begin());
  }));
  for (auto& [order, file] : chosen) {
    if (out.bytes + file.size > kSampleBytesMax) continue;
    out.bytes += file.size;
    out.files.push_back(std::move(file));
  }
  return out;
}

// Whether the path still leads to the file that was saved, and that has not changed. A rename sets the ctime
// of the entry and of its directory, so one old ctime of the two rules it out. A file that was copied in the
// pause has another mtime in the snapshot.
bool is_unchanged(int volume, const SampledFile& file, const struct stat& restored, FileTime settled) {
  struct stat info {};
  bool is_parent_old = ::fstat(volume, &info) == 0 && file_time(info.st_ctim) < settled;
  const std::string path = file.path.substr(6);
  for (auto end = path.find('/');; end = path.find('/', end + 1)) {
    const UniqueFd entry = open_below(volume, path.substr(0, end), O_PATH | O_CLOEXEC, WayOut::kRefused);
    if (!entry || ::fstat(entry.get(), &info) != 0) return false;
    const bool is_old = file_time(info.st_ctim) < settled;
    if (end == std::string::npos)
      return is_old && file_time(info.st_ctim) <= file.changed && info.st_size == restored.st_size &&
             file_time(info.st_mtim) == file_time(restored.st_mtim);
    // Only a new entry can be a link, and it would show the time of its target.
    if (!is_parent_old &&
        (!is_old || !real_path(descriptor_path(entry.get())).ends_with("/" + path.substr(0, end))))
      return false;
    is_parent_old = is_old;
  }
}

// A file that cannot be read shows no difference.
bool contents_differ(int one, int other) {
  std::string left(64 << 10, '\0'), right = left;
  for (off_t at = 0;; at += std::ssize(left)) {
    const ssize_t count = ::pread(one, left.data(), left.size(), at);
    if (count <= 0 || ::pread(other, right.data(), right.size(), at) != count) return false;
    if (left != right) return true;
  }
}

// Returns the first defect, or "". restic succeeds even if a pattern matches nothing.
std::string compare_sample(const Sample& sample, int tree, int volume) {
  // A write to a mapped page of a tmpfs changes no time.
  struct statfs disk {};
  const bool has_times = ::fstatfs(volume, &disk) == 0 && disk.f_type != TMPFS_MAGIC;
  for (const SampledFile& file : sample.files) {
    const UniqueFd restored = open_regular_below(tree, file.path.substr(1), WayOut::kRefused);
    struct stat info {};
    if (!restored || ::fstat(restored.get(), &info) != 0 || info.st_size != file.size)
      return "the restore has not brought back " + shown_path(file.path);
    const auto is_comparable = [&] { return has_times && is_unchanged(volume, file, info, sample.settled); };
    if (!is_comparable()) continue;
    const UniqueFd live = open_regular_below(volume, file.path.substr(6), WayOut::kRefused);
    if (live && contents_differ(restored.get(), live.get()) && is_comparable())
      return shown_path(file.path) + " differs from the file in the volume, whose times show no change";
  }
  return "";
}

struct Sampling {
  restic::Restic program;
  restic::JobItem item;
  LocalDirectory directory;
  BackupScratch scratch;

  // Returns the defect, or "". An error means that no sample could be taken.
  Result<std::string> run() const {
    MK_ASSIGN(UniqueFd beside, directory.open_parent(false));
    const UniqueFd parent = scratch.staging_parent(std::move(beside));
    MK_ASSIGN(const UniqueFd volume, directory.open_directory());
    MK_ASSIGN(const Sample sample, choose_sample(program, item.snapshot));
    if (sample.files.empty()) return std::string();
    const Error no_room(Reason::kServiceUnavailable, "its disk has no room for a sample");
    DiskGrant room(real_path(descriptor_path(parent.get())), Reserve::kTrash, "a sample");
    MK_TRY(room.request(sample.bytes));
    MK_ASSIGN(const volumes::Scratch place,
              scratch.create(BackupScratch::Kind::kStaging, item.volume, parent.get()));
    const std::string tree = place.path() + "/tree";
    bool is_short = false;
    const auto why_stop = [&] {
      is_short = is_short || !room_at(tree, Reserve::kTrash).keeps_reserve();
      return is_short ? no_room.message() : "";
    };
    const auto attempt = [&](const restic::Restic& observed, std::vector<std::string> flags) {
      for (const SampledFile& file : sample.files)
        flags.push_back("--include=" + restic::pattern_of(file.path));
      return download_tree(observed, scratch, item.snapshot, tree, std::move(flags), why_stop);
    };
    if (const auto done = restore_whole(program, attempt); !done.ok()) {
      if (is_short || restic::cause_of(done.error()) == restic::ErrorCause::kNoSpace) return no_room;
      MK_TRY(program.inspect({"cat", "config"}));  // An outage says nothing about the backup.
      return done.error().message();
    }
    const UniqueFd restored(sys::open(tree, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!restored) return sys_error("open", tree);
    return compare_sample(sample, restored.get(), volume.get());
  }
};

}  // namespace

rt::Task<Result<void>> sample_volume(VolumeJob& job, restic::JobItem item, restic::Outcome& outcome) {
  const KubeletOptions& options = job.context.options;
  MK_CO_ASSIGN(const api::Object volume, co_await job.volume(item.volume));
  if (!job.is_own(volume) || api::volume::hold_of(volume).is_active())
    co_return Error(Reason::kConflict, "the volume is not on this node, or is part of an operation");
  MK_CO_TRY(co_await job.hold(volume));
  MK_CO_ASSIGN(const restic::Restic program, co_await job.open(item));
  const Sampling sampling{program, item, LocalDirectory(options, volume), job.scratch};
  MK_CO_ASSIGN(outcome.defect, co_await job.step([sampling]() -> Result<std::string> {
    auto defect = sampling.run();
    MK_TRY(sampling.scratch.remove(BackupScratch::Kind::kStaging, sampling.item.volume));
    return defect;
  }));
  co_return ok();
}

}  // namespace mk::kubelet

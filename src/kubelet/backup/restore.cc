#include <fcntl.h>
#include <fmt/core.h>
#include <sys/stat.h>

#include "backup/download.h"
#include "backup/job.h"
#include "backup/salvage.h"
#include "mk/api/mirror.h"
#include "mk/api/record.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/disk_space.h"
#include "mk/base/files.h"
#include "mk/base/sys.h"
#include "mk/host/disk_use.h"
#include "mk/host/fs.h"
#include "mk/host/walk_tree.h"
#include "mk/volumes/choice.h"
#include "mk/volumes/operation.h"
#include "volumes/local_directory.h"

// Restores volumes and images. A volume is downloaded beside its directory, and then takes its place by a
// rename.
namespace mk::kubelet {
namespace {

constexpr int kIncrementalVersion = 17;  // of restic
constexpr BackupScratch::Kind kDownload = BackupScratch::Kind::kRestore;
constexpr char kLostRecord[] = "/lost";  // beside kDownloadedMark: what that download lacks

// Programs are left out, because a hole would cost them their capabilities.
void punch_holes(int directory, const char* name, const struct stat& info) {
  constexpr off_t kBlock = 4096;
  if (!S_ISREG(info.st_mode) || (info.st_mode & 0111) != 0) return;
  const UniqueFd file(sys::openat(directory, name, O_RDWR | O_CLOEXEC));
  std::string block(kBlock, '\0');
  off_t start = 0;
  for (off_t at = 0; file && start < info.st_size; at += kBlock) {
    if (::pread(file.get(), block.data(), kBlock, at) == kBlock &&
        block.find_first_not_of('\0') == std::string::npos)
      continue;
    if (at > start) ::fallocate(file.get(), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, start, at - start);
    start = at + kBlock;
  }
  const timespec times[] = {info.st_atim, info.st_mtim};
  ::futimens(file.get(), times);
}

// What kDownloadedMark holds if `directory` is this snapshot. The inode stays the same through the rename.
std::string download_mark(const std::string& snapshot, const std::string& directory) {
  struct stat info {};
  const bool is_directory = sys::lstat(directory, &info) == 0 && S_ISDIR(info.st_mode);
  return is_directory ? fmt::format("{} {}", snapshot, info.st_ino) : "none";
}

// An attempt of the present move has put the directory in place, and no pod has used it.
bool is_placed_copy(const BackupScratch& scratch, const std::string& volume,
                    const LocalDirectory& directory) {
  const std::string place = scratch.path_of(kDownload, volume);
  return !place.empty() &&
         read_file(place + kDownloadedMark).value_or("").ends_with(download_mark("", directory.path()));
}

struct Download {
  restic::Restic program;
  restic::JobItem item;
  LocalDirectory directory;
  BackupScratch scratch;
  KubeletOptions options;
  api::volume::Hold hold;
  bool is_move, spares_trash, is_partial;

  // Returns the directory with the new data, or "" if an earlier attempt has put it in place.
  Result<std::string> run() const {
    MK_ASSIGN(const UniqueFd parent, directory.prepare_replacement());
    MK_ASSIGN(const volumes::Scratch place, scratch.create(kDownload, item.volume, parent.get()));
    const std::string source = item.snapshot + item.trash_entry + hold.uid,
                      mark_file = place.path() + kDownloadedMark, mark = read_file(mark_file).value_or("");
    std::string data = place.path() + "/tree/data";
    if (mark == download_mark(source, directory.path())) return std::string();
    if (mark == download_mark(source, data)) return data;
    if (is_move && is_placed_copy(scratch, item.volume, directory))
      MK_TRY(directory.remove(volumes::TrashReason::kMoved));
    if (is_move && directory.has_data())
      return Error(Reason::kAlreadyExists,
                   "the node already has a directory " + directory.path() + "; move that away");
    MK_TRY(write_file(mark_file, ""));
    if (item.trash_entry.empty()) {
      MK_ASSIGN(const LostFiles lost, fetch(place));
      if (is_partial)
        MK_TRY(write_file(place.path() + kLostRecord, api::to_json(api::record::encode(lost)), 0600));
    } else {
      MK_TRY(place.remove("/tree"));
      MK_ASSIGN(data, trash_of(options).recover(item.trash_entry, item.volume, place));
    }
    MK_TRY(write_file(mark_file, download_mark(source, data)));
    return data;
  }

  // Unless its checks are skipped, a download leaves the trash's reserve for the data that it replaces. With
  // entries in the trash it always does, or the collector would delete them for a download that may fail.
  DiskRoom room_for(const std::string& path) const {
    DiskRoom room = room_at(path, Reserve::kTrash);
    const bool needs_all = room.keeps_reserve() || spares_trash || trash_of(options).reclaimable(path) > 0;
    return needs_all ? room : room_at(path, Reserve::kPods);
  }

  Result<void> check_room(DiskRoom room, std::int64_t bytes) const {
    room.path = directory.path();
    if (bytes == 0) room.granted = 0;  // A download in progress does not yield to later grants.
    const auto fits = room.check("the download", bytes);
    if (fits.ok()) return ok();
    std::string why = "no space left: " + fits.error().message();
    if (trash_of(options).reclaimable(directory.path()) > 0)
      why += "; `mk volume purge` deletes entries";
    else if (spares_trash)
      why += "; --skip-checks uses that reserve, and gives up the replaced data";
    if (hold.mode == api::volume::HoldMode::kReplace && item.trash_entry.empty())
      why += fmt::format(kWayWithoutRoom, directory.path());
    return Error(Reason::kServiceUnavailable, why);
  }

  // A plan only estimates. This measures, with the new data on the disk, that the replaced data can stay.
  Result<void> check_undoable() const {
    const bool matters = spares_trash && hold.mode == api::volume::HoldMode::kReplace;
    return matters ? check_room(room_for(directory.path()), 0) : ok();
  }

  Result<LostFiles> fetch(const volumes::Scratch& place) const {
    const std::string tree = place.path() + "/tree";
    MK_ASSIGN(const int version, restic::installed_version());
    std::vector<std::string> flags;
    const bool keeps_holes = item.is_sparse && version >= restic::kSparseVersion;
    if (keeps_holes) flags.emplace_back("--sparse");
    // restic compares the content of the files that it finds, because a change may keep a size and a time.
    if (version >= kIncrementalVersion) flags.emplace_back("--delete");
    if (version < kIncrementalVersion || is_partial) MK_TRY(place.remove("/tree"));
    // The size is only an estimate, so without a trash the measurements alone end a download. Holes take no
    // room if restic keeps them.
    const std::int64_t expected = keeps_holes ? 0 : item.bytes - disk_use(tree).bytes;
    const DiskRoom before = room_at(tree, Reserve::kTrash);
    if (expected > 0 && trash_of(options).reclaimable(tree) > 0) MK_TRY(check_room(before, expected));
    DiskGrant grant(tree, Reserve::kTrash, "the download");
    const auto why_stop = [&] {
      const DiskRoom room = room_for(tree);
      grant.force(std::max<std::int64_t>(std::min(expected, before.spare()) - (before.free - room.free), 0));
      const auto fits = check_room(room, 0);
      return fits.ok() ? "" : fits.error().message();
    };
    const auto attempt = [&](const restic::Restic& observed, std::vector<std::string> more) -> Result<void> {
      MK_TRY(version < kIncrementalVersion ? place.remove("/tree") : remove_further_links(tree));
      more.insert(more.end(), flags.begin(), flags.end());
      return download_tree(observed, scratch, item.snapshot, tree, std::move(more), why_stop);
    };
    auto done = is_partial ? restore_readable(program, item.snapshot, tree, attempt)
                           : restore_whole(program, attempt);
    if (const std::string why = why_stop(); !why.empty()) done = Error(Reason::kServiceUnavailable, why);
    if (!done.ok() && restic::cause_of(done.error()) == restic::ErrorCause::kNoSpace)
      MK_TRY(place.remove("/tree"));
    MK_TRY(done);
    if (download_mark("", tree + "/data") == "none")
      return Error(Reason::kInvalid, "snapshot " + item.snapshot + " holds no volume");
    if (item.is_sparse && !keeps_holes) walk_tree(tree + "/data", punch_holes);
    const UniqueFd synced(sys::open(tree, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!synced || ::syncfs(synced.get()) != 0) return sys_error("sync", tree);
    return done;
  }

  Result<LostFiles> lost_files() const {
    if (!is_partial) return LostFiles();
    MK_ASSIGN(const std::string record, read_file(scratch.path_of(kDownload, item.volume) + kLostRecord));
    return api::record::parse<LostFiles>(record, own_data());
  }

  // A restore of missing data replaces no file. kAlreadyExists: the administrator must choose.
  Result<bool> is_needed(const api::Object& volume) const {
    using namespace api::volume;
    const std::string& path = directory.path();
    if (hold.mode != HoldMode::kIfMissing ||
        read_file(scratch.path_of(kDownload, item.volume) + kDownloadedMark).value_or("") ==
            download_mark(item.snapshot + item.trash_entry + hold.uid, path))
      return true;
    volumes::FoundFiles found{
        "", !volume.label(kLocalPathNode).empty() && path.find(item.volume) != std::string::npos,
        directory.is_recorded()};
    const auto choose = [&] {
      return volumes::choose_at_path(hold, found, reserved_for(volume),
                                     std::string(volume.annotation(kLastBackup)));
    };
    // A tree of directories is no data, but it is replaced only if it is known to be this volume's.
    if (directory.is_missing() && (!directory.has_data() || names_in(path).empty() || !choose().is_open)) {
      const auto inner = directory.inner_places();
      if (inner.empty()) return true;
      return Error(
          Reason::kConflict,
          fmt::format(
              "{} has no files of its own, and cannot be restored around the mount or volume {}; "
              "unmount that or move it away until the restore has ended. `{}` keeps the directory as it is",
              path, *inner.begin(), volumes::cancel_command(hold.operation)));
    }
    if (!choose().is_open) return false;
    found.time = directory.last_change();
    return Error(Reason::kAlreadyExists, "the node already has a directory " + path + "; " + choose().shown);
  }
};

}  // namespace

Result<void> download_tree(const restic::Restic& program, const BackupScratch& scratch,
                           const std::string& snapshot, const std::string& target,
                           std::vector<std::string> flags, const std::function<std::string()>& why_stop) {
  MK_TRY(make_dirs(target, 0700));
  const UniqueFd opened(sys::open(target, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!opened) return sys_error("open", target);
  if (!restic::can_confine()) return program.restore(snapshot, target, std::move(flags), {}, why_stop);
  return program.restore(snapshot, scratch.view(), std::move(flags), {opened.get(), scratch.view(), true},
                         why_stop);
}

rt::Task<Result<void>> restore_volume(VolumeJob& job, restic::JobItem item, restic::Outcome& outcome) {
  using namespace api::volume;
  const KubeletOptions& options = job.context.options;
  MK_CO_ASSIGN(api::Object volume, co_await job.volume(item.volume));
  const Hold hold = hold_of(volume);
  const bool is_own = job.is_own(volume), is_move = !is_own && hold.to == options.node_name;
  const bool replaces = job.request.action == restic::NodeJob::Action::kRestore;
  if (is_move ? replaces && hold.mode != HoldMode::kMove
              : !is_own || (hold.mode != HoldMode::kReplace && hold.mode != HoldMode::kIfMissing))
    co_return Error(Reason::kForbidden, "the volume is not marked for a restore on this node");
  if (is_move)
    volume = volume.annotation(api::mirror::kRecord).empty() ? in_folder(volume, options.local_path_folder)
                                                             : api::mirror::as_mirrored(volume);
  MK_CO_TRY(co_await job.hold(volume));
  MK_CO_ASSIGN(const restic::Restic program, co_await job.open(item));
  const Download download{program, item,    LocalDirectory(options, volume), job.scratch,           options,
                          hold,    is_move, job.request.spares_trash,        job.request.is_partial};
  const auto may_replace = [download, volume] { return download.is_needed(volume); };
  MK_CO_ASSIGN(const bool is_needed, co_await job.step(may_replace));
  if (!is_needed) co_return ok();
  const auto downloaded = co_await job.step([download] { return download.run(); });
  if (!downloaded.ok() && is_damage(downloaded.error())) outcome.defect = downloaded.error().message();
  MK_CO_ASSIGN(const std::string data, downloaded);
  MK_CO_ASSIGN(LostFiles lost, co_await job.step([download] { return download.lost_files(); }));
  outcome.lost_count = lost.count;
  outcome.lost_files = std::move(lost.names);
  outcome.snapshot = item.snapshot;
  if (data.empty()) co_return ok();
  if (!replaces) MK_CO_TRY(co_await job.step([download] { return download.check_undoable(); }));
  // The operator may have cancelled the restore meanwhile, and pods could then start at any time.
  MK_CO_ASSIGN(const api::Object now, co_await job.volume(item.volume));
  if (now.uid() != volume.uid() || hold_of(now) != hold)
    co_return Error(Reason::kConflict, "the restore was cancelled");
  for (const api::Object& pod : job.users(volume)) outcome.users.emplace_back(pod.uid());
  if (!replaces || !outcome.users.empty()) co_return ok();
  // The mark stays until the operation ends, and a repeated attempt knows the directory by it.
  co_return co_await job.step([download, data, may_replace]() -> Result<void> {
    MK_ASSIGN(const bool is_free, may_replace());
    if (!is_free) return Error(Reason::kConflict, "files have appeared in " + download.directory.path());
    MK_TRY(download.directory.replace_with(data));
    // Without an operation, the mark would also fit the next restore of this snapshot.
    return download.is_move || !download.hold.uid.empty()
               ? ok()
               : download.scratch.remove(kDownload, download.item.volume);
  });
}

rt::Task<Result<void>> discard_volume(VolumeJob& job, restic::JobItem item) {
  using namespace api::volume;
  const KubeletOptions& options = job.context.options;
  MK_CO_ASSIGN(const api::Object volume, co_await job.volume(item.volume));
  const Hold hold = hold_of(volume);
  const bool is_source = has_moved(volume);
  if (hold.to.empty() || (is_source ? hold.from : hold.to) != options.node_name ||
      volume.label(kLocalPathNode) == options.node_name)
    co_return Error(Reason::kForbidden, "the volume has not moved away from this node");
  co_return co_await job.step([options, volume, is_source, item, scratch = job.scratch]() -> Result<void> {
    const LocalDirectory directory(options, recorded_volume(options, volume));
    // Any other directory is reported as left over.
    if (!directory.is_recorded() || (!is_source && !is_placed_copy(scratch, item.volume, directory)))
      return ok();
    return directory.give_up(volumes::TrashReason::kMoved);
  });
}

rt::Task<Result<void>> restore_images(VolumeJob& job, restic::JobItem item) {
  ImageStore& images = *job.context.runtime.images;
  if (item.fingerprint == images_fingerprint(images)) co_return ok();
  MK_CO_ASSIGN(const restic::Restic program, co_await job.open(item));
  const std::string target = job.scratch.restored_images();
  auto done = co_await job.step([program, item, target, scratch = job.scratch]() -> Result<void> {
    MK_TRY(scratch.remove_restored_images());
    return download_tree(program, scratch, item.snapshot, target, {});
  });
  if (done.ok()) done = co_await images.adopt(target);
  MK_CO_TRY(co_await job.step([scratch = job.scratch] { return scratch.remove_restored_images(); }));
  co_return done;
}

}  // namespace mk::kubelet

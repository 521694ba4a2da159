#include <fcntl.h>
#include <fmt/core.h>
#include <sys/stat.h>

#include <algorithm>

#include "backup/job.h"
#include "mk/api/mirror.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/files.h"
#include "mk/base/sys.h"
#include "mk/host/fs.h"
#include "mk/host/walk_tree.h"
#include "volumes/local_directory.h"

// Restores volumes and images. A volume is downloaded beside its directory, and then takes its place in one
// rename.
namespace mk::kubelet {
namespace {

constexpr int kSparseVersion = 15, kIncrementalVersion = 17;  // of restic
constexpr BackupScratch::Kind kDownload = BackupScratch::Kind::kRestore;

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

// The snapshot may be another node's, so restic gets no way out of the target.
Result<void> download_tree(const restic::Restic& program, const BackupScratch& scratch,
                           const std::string& snapshot, const std::string& target,
                           std::vector<std::string> flags) {
  MK_TRY(make_dirs(target, 0700));
  const UniqueFd opened(sys::open(target, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!opened) return sys_error("open", target);
  if (!restic::can_confine()) return program.restore(snapshot, target, std::move(flags));
  return program.restore(snapshot, scratch.view(), std::move(flags), {opened.get(), scratch.view(), true});
}

// What kDownloadedMark holds if `directory` is this snapshot. The inode stays the same through the rename.
std::string download_mark(const std::string& snapshot, const std::string& directory) {
  struct stat info {};
  const bool is_directory = sys::lstat(directory, &info) == 0 && S_ISDIR(info.st_mode);
  return is_directory ? fmt::format("{} {}", snapshot, info.st_ino) : "none";
}

struct Download {
  restic::Restic program;
  restic::JobItem item;
  LocalDirectory directory;
  BackupScratch scratch;
  bool is_move;

  // Returns the downloaded directory, or "" if an earlier attempt has put it in place.
  Result<std::string> run() const {
    MK_ASSIGN(const UniqueFd parent, directory.prepare_replacement());
    MK_ASSIGN(const std::string place, scratch.create(kDownload, item.volume, parent.get()));
    const std::string tree = place + "/tree", data = tree + "/data",
                      mark = read_file(place + kDownloadedMark).value_or("");
    if (mark == download_mark(item.snapshot, directory.path())) return std::string();
    if (mark == download_mark(item.snapshot, data)) return data;
    if (is_move && directory.has_data())
      return Error(Reason::kAlreadyExists,
                   "the node already has a directory " + directory.path() + "; move that away");
    MK_ASSIGN(const int version, restic::installed_version());
    std::vector<std::string> flags;
    if (item.is_sparse && version >= kSparseVersion) flags.emplace_back("--sparse");
    if (is_move) flags.emplace_back("--verify");
    MK_TRY(write_file(place + kDownloadedMark, ""));
    // restic compares the content of the files that it finds, because a change may keep a size and a time.
    if (version >= kIncrementalVersion) flags.emplace_back("--delete");
    if (version < kIncrementalVersion) MK_TRY(remove_tree(tree));
    MK_TRY(download_tree(program, scratch, item.snapshot, tree, std::move(flags)));
    if (download_mark("", data) == "none")
      return Error(Reason::kInvalid, "snapshot " + item.snapshot + " holds no volume");
    if (item.is_sparse && version < kSparseVersion) walk_tree(data, punch_holes);
    const UniqueFd synced(sys::open(place, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!synced || ::syncfs(synced.get()) != 0) return sys_error("sync", place);
    MK_TRY(write_file(place + kDownloadedMark, download_mark(item.snapshot, data)));
    return data;
  }
};

}  // namespace

rt::Task<Result<void>> restore_volume(VolumeJob& job, restic::JobItem item, restic::Outcome& outcome) {
  using namespace api::volume;
  const KubeletOptions& options = job.context.options;
  MK_CO_ASSIGN(api::Object volume, co_await job.volume(item.volume));
  const std::string mode(volume.annotation(kRestore));
  const bool is_own = job.is_own(volume),
             is_move = !is_own && volume.annotation(kMoveTo) == options.node_name;
  const bool replaces = job.request.action == restic::NodeJob::Action::kRestore;
  if (is_move ? replaces && mode != kRestoreMove
              : !is_own || (mode != kRestoreReplace && mode != kRestoreIfMissing))
    co_return Error(Reason::kForbidden, "the volume is not marked for a restore on this node");
  if (is_move)
    volume = volume.annotation(api::mirror::kRecord).empty() ? in_folder(volume, options.local_path_folder)
                                                             : api::mirror::as_mirrored(volume);
  MK_CO_TRY(co_await job.hold(volume));
  const LocalDirectory directory(options, volume);
  const bool arrives = is_restored_from_other_node(volume);
  const auto may_replace = [directory, mode, arrives, name = item.volume]() -> Result<bool> {
    if (mode != kRestoreIfMissing || directory.is_missing()) return true;
    // A directory of the volume's name that this machine has never used has come with the former node's disk.
    if (!arrives || (!directory.is_recorded() && directory.path().find(name) != std::string::npos))
      return false;
    return Error(Reason::kAlreadyExists,
                 fmt::format("the node already has a directory {}; move that away, or if it holds this "
                             "volume's newest data, run `mk kubectl annotate pv {} {}-`",
                             directory.path(), name, kRestore));
  };
  MK_CO_ASSIGN(const bool is_needed, co_await job.step(may_replace));
  if (!is_needed) co_return ok();
  MK_CO_ASSIGN(const restic::Restic program, co_await job.open(item));
  const Download download{program, item, directory, job.scratch, is_move};
  MK_CO_ASSIGN(const std::string data, co_await job.step([download] { return download.run(); }));
  outcome.snapshot = item.snapshot;
  if (!data.empty()) {
    // The operator may have cancelled the restore meanwhile, and pods could then start at any time.
    MK_CO_ASSIGN(const api::Object now, co_await job.volume(item.volume));
    if (now.uid() != volume.uid() || now.annotation(kRestore) != mode)
      co_return Error(Reason::kConflict, "the restore was cancelled");
    for (const api::Object& pod : job.users(volume)) outcome.users.emplace_back(pod.uid());
    if (!outcome.users.empty()) co_return ok();
  }
  if (!replaces) co_return ok();
  // A move keeps its mark, by which a repeated attempt knows the directory for its own.
  co_return co_await job.step([download, data, may_replace]() -> Result<void> {
    MK_ASSIGN(const bool is_free, may_replace());
    if (!data.empty() && is_free) MK_TRY(download.directory.replace_with(data, ""));
    return download.is_move ? ok() : download.scratch.remove(kDownload, download.item.volume);
  });
}

rt::Task<Result<void>> discard_volume(VolumeJob& job, restic::JobItem item) {
  using namespace api::volume;
  const KubeletOptions& options = job.context.options;
  MK_CO_ASSIGN(const api::Object volume, co_await job.volume(item.volume));
  if (volume.annotation(kMoveFrom) != options.node_name || volume.annotation(kMoveTo).empty() ||
      volume.label(kLocalPathNode) == options.node_name || !has_moved(volume))
    co_return Error(Reason::kForbidden, "the volume has not moved away from this node");
  co_return co_await job.step([options, volume]() -> Result<void> {
    const LocalDirectory directory(options, api::mirror::record_of(volume)
                                                ? recorded_volume(options, volume)
                                                : in_folder(volume, options.local_path_folder));
    if (!directory.is_recorded()) return ok();  // a directory at another path is reported as left over
    MK_TRY(directory.remove(volumes::TrashReason::kMoved));
    return directory.has_data() ? ok() : directory.forget();
  });
}

rt::Task<Result<void>> restore_images(VolumeJob& job, restic::JobItem item) {
  ImageStore& images = *job.context.runtime.images;
  if (item.fingerprint == images_fingerprint(images)) co_return ok();
  MK_CO_ASSIGN(const restic::Restic program, co_await job.open(item));
  const std::string target = job.scratch.restored_images();
  auto done = co_await job.step([program, item, target, scratch = job.scratch]() -> Result<void> {
    MK_TRY(remove_tree(target));
    return download_tree(program, scratch, item.snapshot, target, {});
  });
  if (done.ok()) done = co_await images.adopt(target);
  MK_CO_TRY(co_await job.step([target] { return remove_tree(target); }));
  co_return done;
}

}  // namespace mk::kubelet

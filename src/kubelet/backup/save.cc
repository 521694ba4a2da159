#include <fcntl.h>
#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <set>

#include "backup/job.h"
#include "backup/pause.h"
#include "backup/staged_copy.h"
#include "backup/survey.h"
#include "mk/api/mirror.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/host/digest.h"
#include "mk/host/fs.h"
#include "mk/runtime/cgroups.h"
#include "view/resources.h"
#include "volumes/local_directory.h"

// Saves volumes and images. README.md here describes how a volume's snapshot gets to be of one instant.
namespace mk::kubelet {
namespace {

constexpr auto kChangeSlack = std::chrono::seconds(2), kQuickRound = std::chrono::seconds(1);
constexpr int kRoundsMax = 4;
constexpr std::int64_t kHoleBytesReported = 64 << 20;
// restic reads a hole like data. Few machines do that faster than this.
constexpr std::int64_t kHoleBytesPerSecond = std::int64_t{256} << 20,
                       kHoleBytesAllowed = std::int64_t{64} << 30;

struct Capture {
  restic::JobItem item;
  api::Object volume;
  restic::Outcome outcome;
  std::string mount = {};                      // a pod's mount of a volume that has no directory on this node
  std::shared_ptr<UniqueFd> source = nullptr;  // nullptr: there is no data, or the backup has failed
  std::shared_ptr<StagedCopy> copy = nullptr;  // nullptr: the same, or other machines may write to the volume
  std::string fingerprint = {};                // of the base
  bool may_reuse = false;                      // Every change alters the fingerprint.

  bool is_unchanged() const { return may_reuse && !item.snapshot.empty() && item.fingerprint == fingerprint; }

  void fail(const Error& error) {
    outcome = restic::Outcome::failure(item.volume, error);
    source = nullptr;
    copy = nullptr;
  }
};
using CaptureGroup = std::vector<Capture*>;

bool has_running_container(const PodWorker* worker) {
  return worker != nullptr && worker->snapshot() &&
         std::ranges::any_of(worker->snapshot()->containers, [](const ContainerStatus& each) {
           return each.state == ContainerState::kRunning;
         });
}

// By uid.
std::map<std::string, api::Object> running_users(const VolumeJob& job, const CaptureGroup& group) {
  std::map<std::string, api::Object> out;
  for (const Capture* capture : group)
    for (const api::Object& pod : job.users(capture->volume))
      if (has_running_container(job.pods.by_uid(std::string(pod.uid())))) out.emplace(pod.uid(), pod);
  return out;
}

// Volumes that share a pod, directly or through other volumes, are saved as of one instant.
std::vector<CaptureGroup> group_by_pods(const VolumeJob& job, std::vector<Capture>& captures) {
  std::vector<CaptureGroup> groups(captures.size());
  std::map<std::string, std::size_t> group_of_pod;
  for (std::size_t i = 0; i < captures.size(); ++i) {
    groups[i].push_back(&captures[i]);
    for (const auto& [uid, pod] : running_users(job, {&captures[i]})) {
      const std::size_t other = group_of_pod.try_emplace(uid, i).first->second;
      if (other == i) continue;
      std::ranges::copy(std::exchange(groups[other], {}), std::back_inserter(groups[i]));
      for (auto& entry : group_of_pod) entry.second = entry.second == other ? i : entry.second;
    }
  }
  std::erase_if(groups, [](const CaptureGroup& each) { return each.empty(); });
  return groups;
}

Result<void> check_saveable_type(const std::string& path) {
  struct stat info {};
  if (sys::lstat(path, &info) != 0 || S_ISDIR(info.st_mode)) return ok();
  const char* why = S_ISLNK(info.st_mode)
                        ? "is a link, which a backup does not follow; give the volume the real path"
                        : "is no directory, and mk saves no file or device; use a directory";
  return Error(Reason::kInvalid,
               fmt::format("its path {} {}, or opt it out with {}=false", path, why, api::volume::kBackup));
}

// A volume that no pod has used yet gets no source.
rt::Task<Result<void>> open_source(VolumeJob& job, Capture& capture) {
  const api::Object& volume = capture.volume;
  const bool is_new = !volume.label(api::volume::kLocalPathNode).empty() &&
                      volume.annotation(api::volume::kLocalPathData).empty();
  const bool may_be_unused =
      !volume.label(api::volume::kBackupNode).empty() && volume.annotation(api::volume::kLastBackup).empty();
  const auto open = [directory = LocalDirectory(job.context.options, volume), is_new, may_be_unused,
                     mount = capture.mount, is_static = volume.label(api::volume::kLocalPathNode).empty(),
                     is_mirrored = api::mirror::record_of(volume).has_value()]() -> Result<UniqueFd> {
    if (!mount.empty()) {
      UniqueFd opened(sys::open(mount, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
      if (!opened) return sys_error("open", mount);
      // The pod may have ended, and its empty mount point must not pass for the volume.
      if (!is_mounted_at(mount)) return Error(Reason::kNotFound, "it is not mounted at " + mount);
      return opened;
    }
    if (!is_mirrored && is_static) MK_TRY(check_saveable_type(directory.path()));
    if (!is_mirrored)
      MK_TRY(is_static && directory.has_data() ? directory.note_use(false) : directory.check_disk());
    if (!directory.has_data() &&
        (is_new || (may_be_unused && (directory.awaits_creation() || directory.open_directory().ok()))))
      return UniqueFd();
    if (is_mirrored ? !file_exists(directory.path()) : !directory.has_data() && !directory.is_drained())
      return Error(Reason::kNotFound, "its directory " + directory.path() + " is missing or empty");
    return directory.open_directory();
  };
  // A file server may hang. That must not happen in a step, for which all later jobs would wait.
  MK_CO_ASSIGN(UniqueFd source, co_await job.context.pool.run(open));
  if (source) capture.source = std::make_shared<UniqueFd>(std::move(source));
  co_return ok();
}

rt::Task<Result<std::shared_ptr<StagedCopy>>> begin_copy(VolumeJob& job, const Capture& capture) {
  const bool is_unused = job.request.action == restic::NodeJob::Action::kSaveUnused;
  return job.step([directory = LocalDirectory(job.context.options, capture.volume),
                   name = capture.item.volume, is_unused, is_mounted = !capture.mount.empty(),
                   source = capture.source, scratch = job.scratch,
                   control = job.control.get()]() -> Result<std::shared_ptr<StagedCopy>> {
    MK_ASSIGN(UniqueFd parent, is_mounted ? UniqueFd() : directory.open_parent(false));
    parent = scratch.staging_parent(std::move(parent));
    MK_ASSIGN(volumes::Scratch staging, scratch.create(BackupScratch::Kind::kStaging, name, parent.get()));
    auto copy =
        std::make_shared<StagedCopy>(UniqueFd(::fcntl(source->get(), F_DUPFD_CLOEXEC, 0)), std::move(staging),
                                     control->stop, is_unused ? std::chrono::seconds(0) : kChangeSlack);
    copy->set_memory_max(static_cast<std::size_t>(control->memory_max));
    MK_TRY(copy->begin());
    if (!restic::can_confine()) copy->copy_all();
    return copy;
  });
}

rt::Task<Result<Survey>> survey_source(VolumeJob& job, const Capture& capture) {
  return job.context.pool.run([source = capture.source] { return survey_tree(source->get()); });
}

// An upload that fills the destination would fail the other volumes too.
rt::Task<Result<void>> claim_room(VolumeJob& job, const Capture& capture, std::int64_t bytes) {
  if (job.request.room == 0 || capture.is_unchanged()) co_return ok();
  const std::int64_t left = job.request.room - job.promised_bytes;
  std::int64_t needed = std::max<std::int64_t>(bytes - capture.item.saved_bytes, 0);
  if (needed > left) {
    const double share = co_await job.context.pool.run(
        [source = capture.source, bytes] { return compressed_share(source->get(), bytes); });
    needed = static_cast<std::int64_t>(static_cast<double>(needed) * share);
  }
  if (needed > left)
    co_return restic::with_cause(
        restic::ErrorCause::kNoSpace,
        Error(Reason::kServiceUnavailable,
              fmt::format("it needs about {} MiB, and the destination has room for {} MiB, so none of it was "
                          "uploaded. Choose a larger destination, or opt it out with {}=false",
                          needed >> 20, left >> 20, api::volume::kBackup)));
  job.promised_bytes += needed;
  co_return ok();
}

// The survey follows the copy's begin, so the copy notices each change that the survey has missed.
rt::Task<Result<void>> begin_capture(VolumeJob& job, Capture& capture) {
  MK_CO_TRY(co_await open_source(job, capture));
  if (!capture.source) co_return ok();
  const bool is_reliable =
      co_await job.context.pool.run([source = capture.source] { return has_reliable_ctimes(source->get()); });
  if (is_reliable || capture.mount.empty()) {
    MK_CO_ASSIGN(capture.copy, co_await begin_copy(job, capture));
    capture.may_reuse = is_reliable && capture.copy->uses_placeholders();
  } else if (!restic::can_confine()) {
    co_return Error(Reason::kInvalid, "a volume with this file system needs Linux 5.10 for its backup");
  }
  MK_CO_ASSIGN(const Survey survey, co_await survey_source(job, capture));
  capture.fingerprint = survey.fingerprint;
  capture.outcome.mounts = survey.mounts;
  capture.outcome.is_sparse = survey.hole_bytes > 0;
  if (survey.hole_bytes >= kHoleBytesReported &&
      (co_await job.context.pool.run(restic::installed_version)).value_or(0) < restic::kSparseVersion)
    capture.outcome.warning = fmt::format(
        "its sparse files have {} MiB of holes, which restic 0.14 fills during a restore, so the disk then "
        "needs "
        "that much more room. Install restic 0.15 or later on node {}",
        survey.hole_bytes >> 20, job.context.options.node_name);
  if (const std::int64_t seconds = job.request.seconds;
      seconds > 0 && !capture.is_unchanged() &&
      survey.hole_bytes > std::max(kHoleBytesAllowed, seconds * kHoleBytesPerSecond))
    co_return Error(Reason::kInvalid,
                    fmt::format("its sparse files have {} GiB of holes, which restic cannot read in the {} s "
                                "that its namespace has (--backup-namespace-seconds)",
                                survey.hole_bytes >> 30, seconds));
  co_return co_await claim_room(job, capture, survey.bytes);
}

void take_snapshot(restic::Outcome& outcome, const restic::Saved& saved) {
  outcome.snapshot = saved.snapshot;
  outcome.bytes = saved.bytes;
  outcome.added += saved.added;
  outcome.inconsistency = saved.unread;
  outcome.cause = saved.unread.empty() ? restic::ErrorCause::kNone : restic::ErrorCause::kRepository;
}

rt::Task<Result<void>> save_live(VolumeJob& job, Capture& capture) {
  if (capture.is_unchanged()) {
    capture.outcome.snapshot = capture.outcome.base = capture.item.snapshot;
    capture.outcome.bytes = capture.item.bytes;
    co_return ok();
  }
  MK_CO_ASSIGN(const restic::Restic program, co_await job.open(capture.item));
  restic::BackupRequest request{
      job.scratch.view(), {"data"}, job.context.options.node_name,
      {job.request.tag},  {},       {capture.source->get(), job.scratch.view() + "/data"}};
  // A write to a mapped page that is already dirty changes no time, so the last pass of a move reads every
  // file.
  if (job.request.action == restic::NodeJob::Action::kSaveUnused) request.flags = {"--force"};
  MK_CO_ASSIGN(const restic::Saved saved, co_await job.step([program, request, open = capture.source] {
    return program.backup(request);
  }));
  take_snapshot(capture.outcome, saved);
  capture.outcome.base = saved.snapshot;
  if (capture.copy) co_return ok();
  // The server's clock sets the ctimes, so only a comparison shows a change.
  MK_CO_ASSIGN(const Survey after, co_await survey_source(job, capture));
  if (after.fingerprint == capture.fingerprint) co_return ok();
  capture.outcome.inconsistency =
      "it has changed while it was read, and mk cannot pause the other clients of its server";
  capture.outcome.cause = restic::ErrorCause::kOther;
  co_return ok();
}

// A snapshot in which restic has read a placeholder has zeros in place of a file, and is never used.
rt::Task<Result<void>> save_staged(VolumeJob& job, Capture& capture) {
  MK_CO_ASSIGN(const restic::Restic program, co_await job.open(capture.item));
  const std::string base = capture.outcome.base;
  restic::BackupRequest request{capture.copy->staging(),
                                {"data"},
                                job.context.options.node_name + "-paused",
                                {job.request.tag},
                                {"--force"}};
  if (capture.copy->uses_placeholders()) request.flags = {"--ignore-inode", "--parent=" + base};
  MK_CO_ASSIGN(const restic::Saved saved,
               co_await job.step([program, request, base, copy = capture.copy]() -> Result<restic::Saved> {
                 MK_ASSIGN(restic::Saved out, program.backup(request));
                 bool has_read_placeholder = false;
                 const auto visit = [&](std::string_view path) {
                   has_read_placeholder = has_read_placeholder || copy->is_placeholder(path);
                 };
                 if (copy->uses_placeholders()) MK_TRY(program.diff(base, out.snapshot, visit));
                 if (has_read_placeholder || !out.unread.empty())
                   return Error(Reason::kConflict,
                                "restic did not get all unchanged files; " +
                                    (out.unread.empty() ? "a directory may have been moved" : out.unread));
                 return out;
               }));
  take_snapshot(capture.outcome, saved);
  co_return ok();
}

using StagedCopies = std::vector<std::shared_ptr<StagedCopy>>;

Result<void> copy_while_running(const StagedCopies& copies) {
  for (int round = 0; round < kRoundsMax; ++round) {
    const auto began = std::chrono::steady_clock::now();
    for (const auto& copy : copies) MK_TRY(copy->update());
    if (std::chrono::steady_clock::now() - began < kQuickRound) break;
  }
  return ok();
}

// Returns the milliseconds for which pods were paused.
rt::Task<Result<std::int64_t>> copy_while_paused(VolumeJob& job, CaptureGroup group, StagedCopies copies) {
  Context& context = job.context;
  const auto pods = running_users(job, group);
  std::vector<std::string> cgroups;
  const std::chrono::seconds limit(job.request.pause_seconds);
  for (const auto& [uid, pod] : pods) {
    cgroups.push_back(pod_cgroup(pod));
    context.paused_until[uid] = context.clock.mono() + limit + std::chrono::seconds(2);
  }
  auto paused = co_await job.step([copies, cgroups, limit, root = context.options.root_cgroup,
                                   record = job.scratch.pause_record()]() -> Result<std::int64_t> {
    MK_ASSIGN(const Cgroups tree, Cgroups::detect(root));
    std::vector<std::string> freezers;
    freezers.reserve(cgroups.size());
    for (const std::string& cgroup : cgroups) freezers.push_back(tree.freezer_file(cgroup));
    const auto began = std::chrono::steady_clock::now();
    MK_TRY(run_paused(freezers, limit, record, [&copies](StagedCopy::Deadline deadline) -> Result<void> {
      for (const auto& copy : copies) MK_TRY(copy->finish(deadline));
      return ok();
    }));
    return cgroups.empty()
               ? 0
               : std::chrono::ceil<std::chrono::milliseconds>(std::chrono::steady_clock::now() - began)
                     .count();
  });
  for (const auto& [uid, pod] : pods) context.paused_until[uid] = context.clock.mono();
  for (const auto& [uid, pod] : running_users(job, group))
    if (!pods.contains(uid))
      co_return Error(Reason::kConflict, "pod " + pod.key().str() + " started during the pause");
  co_return paused;
}

// Replaces the live snapshots of a group with snapshots of one instant, unless they are that already.
rt::Task<Result<void>> make_consistent(VolumeJob& job, CaptureGroup group) {
  StagedCopies copies;
  for (const Capture* capture : group) copies.push_back(capture->copy);
  MK_CO_ASSIGN(const bool has_changed, co_await job.step([copies]() -> Result<bool> {
    bool found = false;
    for (const auto& copy : copies) {
      MK_ASSIGN(const bool changed, copy->find_changes());
      found = found || changed;
    }
    return found;
  }));
  if (!has_changed && restic::can_confine()) co_return ok();
  if (has_changed && job.request.action == restic::NodeJob::Action::kSaveUnused)
    co_return Error(Reason::kConflict, "a program outside its pods writes to the volume");
  MK_CO_TRY(co_await job.step([copies] { return copy_while_running(copies); }));
  MK_CO_ASSIGN(const std::int64_t paused_ms, co_await copy_while_paused(job, group, copies));
  for (Capture* capture : group) {
    capture->outcome.paused_ms = paused_ms;
    if (capture->copy->differs() || capture->outcome.base.empty())
      MK_CO_TRY(co_await save_staged(job, *capture));
  }
  co_return ok();
}

rt::Task<Result<void>> capture_group(VolumeJob& job, CaptureGroup group) {
  for (Capture* capture : group) {
    job.current = capture->item.volume;
    if (const auto begun = co_await begin_capture(job, *capture); !begun.ok()) capture->fail(begun.error());
  }
  for (Capture* capture : group) {
    if (!capture->source || !restic::can_confine()) continue;
    if (const auto saved = co_await save_live(job, *capture); !saved.ok()) capture->fail(saved.error());
  }
  std::erase_if(group, [](const Capture* each) { return !each->copy; });
  co_return group.empty() ? ok() : co_await make_consistent(job, group);
}

// Returns why the snapshots are not of one instant.
rt::Task<std::vector<Error>> capture_between_hooks(VolumeJob& job, CaptureGroup group) {
  std::vector<Error> problems;
  const auto note = [&problems](const Result<void>& result) {
    if (!result.ok()) problems.push_back(result.error());
  };
  std::vector<std::unique_ptr<PodHooks::Pair>> hooks;
  for (const auto& [uid, pod] : running_users(job, group)) {
    const PodWorker* worker = job.pods.by_uid(uid);
    if (worker == nullptr || !job.check_time().ok()) continue;
    hooks.push_back(job.hooks.begin(*worker));
    note(co_await hooks.back()->wait(HookPhase::kPre, job.context.clock, job.deadline));
  }
  if (const auto in_time = job.check_time(); in_time.ok())
    note(co_await capture_group(job, group));
  else
    for (Capture* capture : group) capture->fail(problems.empty() ? in_time.error() : problems.back());
  for (const auto& each : hooks) {
    each->release();
    note(co_await each->wait(HookPhase::kPost, job.context.clock, job.deadline));
  }
  co_return problems;
}

rt::Task<Result<void>> save_group(VolumeJob& job, CaptureGroup group) {
  std::vector<Error> problems = co_await capture_between_hooks(job, group);
  // A restore passes over such a snapshot, and must do so for all volumes of a pod.
  for (const Capture* capture : group)
    if (problems.empty() && !capture->outcome.inconsistency.empty())
      problems.push_back(restic::with_cause(capture->outcome.cause,
                                            Error(Reason::kInvalid, capture->outcome.inconsistency)));
  std::string text, summary;
  for (const Error& each : problems) {
    text += (text.empty() ? "" : "; ") + with_hook_output(each);
    summary += (summary.empty() ? "" : "; ") + each.message();
  }
  for (Capture* capture : group) {
    restic::Outcome& outcome = capture->outcome;
    if (capture->source && !problems.empty()) {
      (outcome.snapshot.empty() ? outcome.error : outcome.inconsistency) = text;
      outcome.cause = restic::cause_of(problems.front());
      if (summary != text) outcome.summary = summary;
    } else if (capture->copy && capture->may_reuse && !capture->copy->differs() &&
               outcome.snapshot == outcome.base) {
      outcome.fingerprint = capture->fingerprint;
    }
    capture->source = nullptr;
    capture->copy = nullptr;
    MK_CO_TRY(co_await job.report(outcome));
    // This is no step, because it must also follow the deadline.
    MK_CO_TRY(co_await job.context.pool.run([scratch = job.scratch, name = capture->item.volume] {
      const std::lock_guard lock(VolumeJob::mutex());
      return scratch.remove(BackupScratch::Kind::kStaging, name);
    }));
  }
  co_return ok();
}

}  // namespace

rt::Task<Result<void>> save_volumes(VolumeJob& job, std::vector<restic::JobItem> items) {
  std::erase_if(job.context.paused_until,
                [&job](const auto& entry) { return job.pods.by_uid(entry.first) == nullptr; });
  std::vector<Capture> captures;
  for (const restic::JobItem& item : items) {
    restic::Outcome outcome{item.volume};
    const auto volume = co_await job.volume(item.volume);
    const bool is_external = volume.ok() && api::volume::is_external(*volume);
    std::string mount = is_external ? job.mount_of(*volume) : "";
    if (!volume.ok())
      outcome = restic::Outcome::failure(item.volume, volume.error());
    else if (mount.empty() && !job.is_own(*volume))
      outcome.error =
          is_external ? "no pod on the node mounts it any more" : "the volume is not on this node";
    else if (const auto held = co_await job.hold(*volume); !held.ok())
      outcome = restic::Outcome::failure(item.volume, held.error());
    else if (job.request.action == restic::NodeJob::Action::kSaveUnused)
      for (const api::Object& pod : job.users(*volume)) outcome.users.emplace_back(pod.uid());
    if (outcome.error.empty() && outcome.users.empty())
      captures.push_back({item, *volume, std::move(outcome), std::move(mount)});
    else
      MK_CO_TRY(co_await job.channel.send(std::move(outcome)));
  }
  for (CaptureGroup& group : group_by_pods(job, captures))
    MK_CO_TRY(co_await save_group(job, std::move(group)));
  co_return ok();
}

std::string images_fingerprint(const ImageStore& images) {
  return sha256_digest(join(images.imported_files(), "\n"));
}

rt::Task<Result<void>> save_images(VolumeJob& job, restic::JobItem item, restic::Outcome& outcome) {
  const KubeletOptions& options = job.context.options;
  const restic::BackupRequest request{
      options.data_dir, job.context.runtime.images->imported_files(), options.node_name, {job.request.tag}};
  if (request.paths.empty()) co_return ok();
  outcome.fingerprint = images_fingerprint(*job.context.runtime.images);
  MK_CO_ASSIGN(const restic::Restic program, co_await job.open(item));
  MK_CO_ASSIGN(const restic::Saved saved,
               co_await job.step([program, request] { return program.backup(request); }));
  if (!saved.unread.empty()) co_return Error(Reason::kInternalError, saved.unread);
  take_snapshot(outcome, saved);
  co_return ok();
}

}  // namespace mk::kubelet

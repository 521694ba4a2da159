#include "move.h"

#include <fmt/core.h>

#include "mk/api/mirror.h"
#include "mk/api/resource.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/files.h"
#include "mk/base/release.h"
#include "placement.h"
#include "restore.h"
#include "save.h"

namespace mk::backup {
namespace {

using namespace api::volume;
namespace corev1 = api::corev1;
using NodeAction = restic::NodeJob::Action;

std::string moves_directory(const instance::Options& options) {
  return options.paths().backup() + "/moves";
}

class Move {
 public:
  Move(const Run& run, api::Object volume, const std::string& directory)
      : run_(run),
        volume_(std::move(volume)),
        from_(volume_.annotation(kMoveFrom)),
        to_(volume_.annotation(kMoveTo)),
        destination_(Destination::temporary(directory, run.server.files.encryption_secret)),
        entry_(entry_of(volume_)) {}

  // Ends when the volume belongs to the new node.
  rt::Task<Result<void>> transfer() {
    if (has_moved(volume_)) co_return ok();
    MK_CO_TRY(
        co_await run_.blocking([destination = destination_, name = entry_.repository,
                                control = run_.control.get()] { return destination.ensure(name, control); }));
    if (volume_.annotation(kRestore).empty()) {
      MK_CO_TRY(co_await save(NodeAction::kSave));
      MK_CO_ASSIGN(const api::Object node,
                   co_await run_.server.admin.get(api::resources::kNodes, api::Key("", to_)));
      const Release release = release_of(corev1::Node(node).status().node_info().kubelet_version());
      if (!entry_.snapshot.empty() && capability::kMoveComparesContent.is_in(release))
        MK_CO_TRY(co_await ask(to_, NodeAction::kDownload));
      // A cancelled restore or move leaves its source behind.
      MK_CO_ASSIGN(volume_, co_await run_.annotate(
                                volume_, {{kRestore, std::string(kRestoreMove)}, {kRestoreFrom, ""}}));
    }
    if (volume_.annotation(kRestore) != kRestoreMove)
      co_return Error(Reason::kConflict, "it is being restored");
    if (!has_last_copy()) {
      MK_CO_TRY(co_await save(NodeAction::kSaveUnused));
      MK_CO_ASSIGN(volume_, co_await run_.annotate(volume_, {{kRestoreFrom, restore_source(entry_)}}));
    }
    MK_CO_ASSIGN(entry_, marked_entry(volume_));
    if (!entry_.snapshot.empty()) MK_CO_TRY(co_await ask(to_, NodeAction::kRestore));
    co_return co_await hand_over();
  }

  // Pods that replaced the stopped ones were scheduled to the old node, where they wait.
  rt::Task<Result<void>> discard_source() {
    MK_CO_ASSIGN(const api::Object source, co_await run_.find(api::resources::kNodes, api::Key("", from_)));
    for (int attempt = 0; source && !api::mirror::record_of(volume_); ++attempt) {
      MK_CO_ASSIGN(const std::size_t left, co_await stop_users(run_, volume_, from_, {}));
      if (left == 0) break;
      if (attempt == kStopAttempts || !is_ready_node(source))
        co_return Error(Reason::kTimeout, "its pods on node " + from_ + " have not ended");
      co_await run_.server.process.clock->sleep_for(std::chrono::seconds(1));
    }
    if (!source) co_return ok();
    MK_CO_ASSIGN(const api::Object present, co_await run_.server.admin.get(kVolumes, volume_.key()));
    if (!api::mirror::record_of(present) && present.annotation(kLocalPathData) == kDataMissing)
      co_return Error(
          Reason::kConflict,
          fmt::format("its directory is missing on node {}, so node {} may have the only copy", to_, from_));
    MK_CO_TRY(co_await ask(from_, NodeAction::kDiscard));
    co_return ok();
  }

  // A job without items makes the new node delete its download.
  rt::Task<Result<void>> clear_marks() {
    std::map<std::string_view, std::string> marks{{kMoveFrom, ""}, {kMoveTo, ""}, {kRequestedIn, ""}};
    if (volume_.annotation(kRestore) == kRestoreMove) marks.insert({{kRestore, ""}, {kRestoreFrom, ""}});
    MK_CO_TRY(co_await run_.annotate(volume_, std::move(marks)));
    co_await run_.on_node(to_, NodeAction::kDiscard, {}, destination_);
    co_return ok();
  }

 private:
  // Only a backup's record has a time. A record without a snapshot does not show that there is nothing to
  // copy.
  bool has_last_copy() const {
    const auto recorded = marked_entry(volume_);
    return recorded.ok() && !recorded->snapshot.empty() && recorded->time.empty();
  }

  rt::Task<Result<restic::Outcome>> ask(std::string node, NodeAction action) {
    run_.show(entry_.subject());
    restic::Outcome outcome =
        (co_await run_.on_node(std::move(node), action, {entry_}, destination_)).front();
    if (!outcome.error.empty()) co_return Error(Reason::kServiceUnavailable, outcome.error);
    if (action == NodeAction::kRestore && !outcome.users.empty())
      co_return Error(Reason::kConflict, "a pod on the new node uses the claim");
    if (action == NodeAction::kRestore && outcome.snapshot != entry_.snapshot)
      co_return Error(Reason::kConflict, "the new node has not confirmed its copy");
    co_return outcome;
  }

  rt::Task<Result<void>> save(NodeAction action) {
    for (int attempt = 0; attempt < kStopAttempts; ++attempt) {
      MK_CO_ASSIGN(const restic::Outcome outcome, co_await ask(from_, action));
      if (outcome.users.empty()) {
        if (action == NodeAction::kSaveUnused && !outcome.inconsistency.empty())
          co_return Error(Reason::kConflict, outcome.inconsistency);
        entry_.snapshot = outcome.snapshot;
        entry_.is_sparse = outcome.is_sparse;
        co_return ok();
      }
      MK_CO_TRY(co_await stop_users(run_, volume_, from_, outcome.users));
      co_await run_.server.process.clock->sleep_for(std::chrono::seconds(1));
    }
    co_return Error(Reason::kTimeout, "its pods have not ended in ten minutes");
  }

  // If the mark was removed meanwhile, pods may have written to the old directory.
  rt::Task<Result<void>> hand_over() {
    client::Client& admin = run_.server.admin;
    MK_CO_ASSIGN(const api::Object node, co_await admin.get(api::resources::kNodes, api::Key("", to_)));
    MK_CO_ASSIGN(const api::Object present, co_await admin.get(kVolumes, volume_.key()));
    if (present.annotation(kRestore) != kRestoreMove ||
        present.annotation(kRestoreFrom) != volume_.annotation(kRestoreFrom))
      co_return Error(Reason::kConflict, "the move was cancelled");
    const bool mirrors = !present.annotation(api::mirror::kRecord).empty();
    MK_CO_ASSIGN(const api::Object placed,
                 mirrors ? api::mirror::as_mirrored(present) : placed_on(present, node));
    api::Draft<corev1::PersistentVolume> released(placed);
    released.metadata().annotations()[kRestore].erase();
    released.metadata().annotations()[kRestoreFrom].erase();
    MK_CO_ASSIGN(volume_, co_await admin.update(kVolumes, released.finish(), "", client::WriteOptions()));
    co_return ok();
  }

  const Run& run_;
  api::Object volume_;
  const std::string from_, to_;
  const Destination destination_;
  Entry entry_;
};

}  // namespace

std::vector<std::string> recorded_moves(const instance::Options& options) {
  return names_in(moves_directory(options));
}

rt::Task<Result<std::string>> begin_move(const Run& run, api::Key claim, std::string node, bool mirrors) {
  client::Client& admin = run.server.admin;
  const auto refuse = [&claim](std::string_view why) {
    return Error(Reason::kConflict, fmt::format("claim {} {}", claim.str(), why));
  };
  MK_CO_TRY(co_await spread_cancellations(run));  // the move overwrites the annotations that show one
  MK_CO_ASSIGN(const api::Object found, co_await admin.get(kClaims, claim));
  if (!fully_bound(found)) co_return refuse("has no volume yet");
  const std::string name(corev1::PersistentVolumeClaim(found).spec().volume_name());
  MK_CO_ASSIGN(const api::Object volume, co_await admin.get(kVolumes, api::Key("", name)));
  MK_CO_ASSIGN(const api::Object target, co_await admin.get(api::resources::kNodes, api::Key("", node)));
  const std::string from(volume.label(kLocalPathNode));
  if (from.empty()) co_return refuse("has no local-path volume");
  // A move to the same node may be one whose server is gone.
  if (const auto to = volume.annotation(kMoveTo); to != node) {
    if (!to.empty() || !volume.annotation(kRestore).empty()) co_return refuse("is being restored or moved");
    if (from == node)
      co_return refuse(mirrors ? "is on node " + node + "; name the other node of the pair"
                               : "is on node " + node + " already");
    if (!volume.annotation(api::mirror::kRecord).empty())
      co_return refuse("still has the copies of a failed move; repeat the command");
    if (!is_ready_node(target))
      co_return Error(Reason::kServiceUnavailable, "node " + node + " is not Ready");
    MK_CO_TRY(check_not_withheld(volume, from));
    MK_CO_TRY(check_not_withheld(volume, node));
    if (mirrors) MK_CO_TRY(check_can_mirror(target));
    MK_CO_ASSIGN(const api::Object trusted, co_await restored_on(run, volume, target));
    if (!mirrors && trusted.annotation(kLocalPathFolder) != volume.annotation(kLocalPathFolder))
      co_return refuse(
          fmt::format("has a base directory that is neither the nodePath of its class nor the "
                      "default-local-storage-path of node {}",
                      node));
    MK_CO_TRY(co_await replaceable_users(run, volume, from));
  }
  MK_CO_TRY(
      co_await run.blocking([directory = moves_directory(run.server.options) + "/" + name]() -> Result<void> {
        MK_TRY(restic::installed_version());
        return make_dirs(directory, 0700);
      }));
  if (from == node) co_return name;
  const bool is_new_mirror = mirrors && volume.annotation(kMoveTo).empty();
  const api::Object source =
      is_new_mirror ? api::mirror::with_record(volume, api::mirror::new_record(node)) : volume;
  api::Draft<corev1::PersistentVolume> marked(source);
  marked.metadata().annotations()[kMoveFrom].set(from);
  marked.metadata().annotations()[kMoveTo].set(node);
  marked.metadata().annotations()[kRequestedIn].set(run.server.files.cluster_id);
  MK_CO_TRY(co_await admin.update(kVolumes, marked.finish(), "", client::WriteOptions()));
  co_return name;
}

rt::Task<Result<void>> continue_move(const Run& run, std::string name) {
  const std::string directory = moves_directory(run.server.options) + "/" + name;
  MK_CO_ASSIGN(const api::Object volume, co_await run.find(kVolumes, api::Key("", name)));
  Result<void> transferred;
  if (volume && !volume.annotation(kMoveTo).empty()) {
    transferred = co_await Move(run, volume, directory).transfer();
    // A write that has failed may have taken effect, so the API decides where the volume is.
    MK_CO_ASSIGN(const api::Object now, co_await run.server.admin.get(kVolumes, volume.key()));
    Move rest(run, now, directory);
    if (has_moved(now)) {
      transferred = ok();
      if (auto discarded = co_await rest.discard_source(); !discarded.ok())
        co_return std::move(discarded).error().wrap(
            "the volume has moved, and its old directory is deleted later");
    }
    MK_CO_TRY(co_await rest.clear_marks());
  }
  MK_CO_TRY(co_await run.blocking([directory] { return remove_tree(directory); }));
  if (!transferred.ok()) co_return std::move(transferred).error().wrap("the volume stays where it was");
  co_return ok();
}

}  // namespace mk::backup

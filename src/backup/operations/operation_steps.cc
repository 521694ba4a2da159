#include "operations/operation_steps.h"

#include <fmt/core.h>

#include "destination/listing.h"
#include "mk/api/host_path_marks.h"
#include "mk/api/mirror.h"
#include "mk/api/node_ready.h"
#include "mk/api/record.h"
#include "mk/api/resource.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/volumes/plan.h"
#include "operations/placement.h"

namespace mk::backup {
namespace {

using namespace api::volume;
namespace corev1 = api::corev1;
using NodeAction = restic::NodeJob::Action;
using volumes::OperationType;

class StepWork {
 public:
  StepWork(const Run& run, volumes::Operation& operation, std::size_t item, api::Object volume)
      : run_(run),
        operation_(operation),
        item_(operation.status.items.at(item)),
        volume_(std::move(volume)) {}

  // The claim comes first, because the volume refers to its uid.
  rt::Task<Result<void>> create(Hold hold) {
    const api::Key key(item_.ns, item_.claim);
    MK_CO_ASSIGN(api::Object claim, co_await run_.find(kClaims, key));
    if (!claim) {
      api::Draft<corev1::Namespace> space;
      space.metadata().name().set(key.ns);
      space.metadata().annotations()[kAwaitsObjects].set("true");
      const auto created = co_await run_.create(api::resources::kNamespaces, "", space.finish());
      if (!created.ok() && !created.error().is(Reason::kAlreadyExists)) co_return created.error();
      MK_CO_ASSIGN(claim, co_await run_.create(kClaims, key.ns, api::Object(item_.claim_object)));
    } else if (corev1::PersistentVolumeClaim(claim).spec().volume_name().empty()) {
      api::Draft<corev1::PersistentVolumeClaim> bound(claim);
      bound.spec().volume_name().set(item_.volume);
      const api::Object changed = bound.finish();
      MK_CO_ASSIGN(claim, co_await run_.update(kClaims, changed));
    }
    if (corev1::PersistentVolumeClaim(claim).spec().volume_name() != item_.volume)
      co_return Error(Reason::kAlreadyExists,
                      "the claim has got another volume meanwhile; --in-place replaces its data");
    const api::Object held = with_hold(awaiting_mounts(api::Object(item_.volume_object)), hold);
    api::Draft<corev1::PersistentVolume> volume(held);
    set_claim_reference(volume.spec().claim_ref(), claim);
    MK_CO_TRY(co_await run_.create(kVolumes, "", volume.finish()));
    co_return ok();
  }

  rt::Task<Result<void>> hold(const Hold& hold) {
    if (operation_.spec.type == OperationType::kConvert && volume_.annotation(api::mirror::kRecord).empty())
      volume_ = api::mirror::with_record(volume_, api::mirror::new_record(item_.node));
    return write(with_hold(awaiting_mounts(volume_), hold));
  }

  api::Object awaiting_mounts(const api::Object& volume) const {
    if (operation_.spec.type != OperationType::kRestore || !item_.has_source()) return volume;
    api::Draft<corev1::PersistentVolume> out(volume);
    const auto awaited = out.metadata().annotations()[api::places::kAwaitedMounts];
    item_.mounts.empty() ? awaited.erase() : awaited.set(join(item_.mounts, "\n"));
    return out.finish();
  }

  // No pod starts on an empty substitute for a new volume whose data has not arrived.
  rt::Task<Result<void>> end(const Hold& hold) {
    const api::Object released = with_hold(volume_, hold);
    api::Draft<corev1::PersistentVolume> out(released);
    const bool is_done = operation_.status.is_committed();
    if (!operation_.spec.is_move() && !volume_.label(kLocalPathNode).empty()) {
      const auto data = out.metadata().annotations()[kLocalPathData];
      if (is_done && !item_.has_source())
        data.set(kDataStartEmpty);
      else if ((is_done || item_.uid.empty()) && volume_.annotation(kLocalPathData).empty())
        data.set(is_done ? kDataPresent : kDataMissing);
    }
    if (is_done && !item_.trash_entry.empty())
      out.metadata().annotations()[volumes::kUndeleted].set(api::to_json(
          api::record::encode(volumes::Undeleted{item_.former_claim, item_.time, operation_.uid})));
    return write(out.finish());
  }

  // A node that returns keeps its former directory or copy.
  rt::Task<Result<void>> relocate() {
    MK_CO_ASSIGN(const api::Object node, co_await default_node(run_));
    MK_CO_ASSIGN(const api::Object placed, co_await restored_on(run_, volume_, node));
    if (api::mirror::record_of(volume_)) co_return co_await write(placed);
    Hold hold = hold_of(volume_);
    hold.from = data_node(volume_);  // A machine of that name then mounts no substitute.
    hold.is_on_new_machine = true;
    if (volume_.label(kLocalPathNode).empty() &&
        (hold.from != run_.predecessor || hold.mode != HoldMode::kIfMissing))
      co_return Error(
          Reason::kInvalid,
          fmt::format(
              "its node is gone; to give it the path {} on node {}, create that empty directory and run "
              "`mk backup restore --node {}`, or restore its claim under another name",
              volumes::directory_of(volume_), node.name(), hold.from));
    MK_CO_ASSIGN(const auto others, co_await run_.list(kVolumes));
    MK_CO_TRY(co_await write(with_hold(volumes::without_overlap(placed, others), hold)));
    (void)co_await stop_users(run_, volume_, hold.from, {});  // A pod that stays says why it cannot start.
    co_return ok();
  }

  // The node steps of a restore and of an undelete. The node keeps its download, so a repetition is cheap.
  rt::Task<Result<void>> restore(volumes::Action action) {
    item_.node = data_node(volume_);
    if (!item_.has_source()) {
      item_.skipped =
          "it has no backup, and starts empty unless node " + item_.node + " has files at its path";
      co_return ok();
    }
    if (action == volumes::Action::kCopy) {
      MK_CO_TRY(co_await ask(item_.node, NodeAction::kDownload));
      co_return ok();
    }
    const bool exchanges = action == volumes::Action::kSwitch;
    MK_CO_ASSIGN(
        const restic::Outcome outcome,
        co_await ask_without_pods(item_.node, exchanges ? NodeAction::kRestore : NodeAction::kDownload));
    if (exchanges && outcome.snapshot.empty() && item_.trash_entry.empty())
      item_.skipped =
          "node " + item_.node +
          " already has files for it, which stay; a restore of the claim with --in-place replaces them";
    co_return ok();
  }

  rt::Task<Result<void>> copy_while_running() {
    MK_CO_TRY(co_await save(NodeAction::kSave));
    if (item_.has_source()) MK_CO_TRY(co_await ask(item_.node, NodeAction::kDownload));
    co_return ok();
  }

  rt::Task<Result<void>> save(NodeAction action) {
    MK_CO_TRY(Entry::from_json(entry_of(item_).to_json()));  // The repository becomes a path.
    MK_CO_TRY(
        co_await run_.blocking([directory = moves_directory(run_.server.options) + "/" + operation_.uid,
                                destination = move_destination(run_, operation_.uid), name = item_.repository,
                                control = run_.control.get()]() -> Result<void> {
          MK_TRY(make_dirs(directory, 0700));
          return destination.ensure(name, control);
        }));
    MK_CO_ASSIGN(const restic::Outcome outcome, co_await ask_without_pods(item_.from, action));
    if (action == NodeAction::kSaveUnused && !outcome.inconsistency.empty())
      co_return Error(Reason::kInvalid, outcome.inconsistency);
    item_.snapshot = outcome.snapshot;
    item_.is_sparse = outcome.is_sparse;
    co_return ok();
  }

  // A volume that no pod has used has no snapshot.
  rt::Task<Result<void>> place_copy() {
    if (!item_.has_source()) co_return ok();
    MK_CO_ASSIGN(const restic::Outcome outcome, co_await ask(item_.node, NodeAction::kRestore));
    if (!outcome.users.empty()) co_return Error(Reason::kInvalid, "a pod on the new node uses the claim");
    if (outcome.snapshot != item_.snapshot)
      co_return Error(Reason::kInvalid, "the new node has not confirmed its copy");
    co_return ok();
  }

  rt::Task<Result<void>> hand_over() {
    if (has_moved(volume_)) co_return ok();
    if (operation_.spec.type == OperationType::kConvert)
      co_return co_await write(api::mirror::as_mirrored(volume_));
    MK_CO_ASSIGN(const api::Object node,
                 co_await run_.server.admin.get(api::resources::kNodes, api::Key("", item_.node)));
    MK_CO_ASSIGN(const api::Object placed, volumes::placed_on(volume_, node));
    co_return co_await write(placed);
  }

  // Pods that replaced the stopped ones were scheduled to the old node, where they wait.
  rt::Task<Result<void>> discard_source() {
    MK_CO_ASSIGN(const api::Object source, co_await run_.find_node(item_.from));
    if (!source) co_return ok();
    while (!api::mirror::record_of(volume_)) {
      MK_CO_ASSIGN(const std::size_t left, co_await stop_users(run_, volume_, item_.from, {}));
      if (left == 0) break;
      if (!api::is_ready_node(source) || !co_await wait_for_pods())
        co_return Error(Reason::kTimeout, "its pods on node " + item_.from + " have not ended");
    }
    MK_CO_ASSIGN(const api::Object present, co_await run_.server.admin.get(kVolumes, volume_.key()));
    MK_CO_ASSIGN(const api::Object target, co_await run_.find_node(item_.node));
    if (!api::is_ready_node(target) || present.annotation(kLocalPathData) == kDataMissing)
      co_return Error(
          Reason::kServiceUnavailable,
          fmt::format("node {} {}, so node {} may have the only copy", item_.node,
                      api::is_ready_node(target) ? "lacks its directory" : "is not Ready", item_.from));
    co_return co_await discard(item_.from);
  }

  rt::Task<Result<void>> discard(std::string node) {
    MK_CO_TRY(co_await ask(std::move(node), NodeAction::kDiscard));
    co_return ok();
  }

 private:
  rt::Task<Result<void>> write(api::Object volume) {
    MK_CO_TRY(co_await run_.update(kVolumes, std::move(volume)));
    co_return ok();
  }

  rt::Task<Result<restic::Outcome>> ask(std::string node, NodeAction action) {
    run_.show(item_.subject());
    Destination destination = move_destination(run_, operation_.uid);
    if (operation_.spec.type == OperationType::kRestore) {
      MK_CO_TRY(Entry::from_json(entry_of(item_).to_json()));  // The repository becomes a node's permission.
      MK_CO_ASSIGN(const Catalog catalog, co_await open_catalog_with(run_, entry_of(item_)));
      destination = catalog.destination();
    }
    restic::NodeJob job{.action = action, .is_partial = operation_.spec.is_partial};
    // What a node has lost is restored without a plan.
    job.spares_trash =
        !operation_.spec.skips_checks && (operation_.spec.is_move() || operation_.spec.node.empty());
    restic::Outcome outcome = (co_await run_.on_node(node, job, {entry_of(item_)}, destination)).front();
    if (!outcome.error.empty()) {
      const std::string advice = advice_after(outcome);
      co_return Error(Reason::kServiceUnavailable, outcome.error + advice);
    }
    if (operation_.spec.is_partial) {
      item_.lost_count = outcome.lost_count;
      item_.lost_files = outcome.lost_files;
    }
    co_return outcome;
  }

  // A claim that this operation has created under another name would be in the way of the next one.
  std::string advice_after(const restic::Outcome& outcome) const {
    const volumes::OperationSpec& spec = operation_.spec;
    if (spec.type != OperationType::kRestore) return "";
    if (outcome.defect.empty()) return "";
    const bool is_beside = !(spec.to_ns + spec.to_claim).empty();
    return fmt::format(". Restore the claim {}with an earlier --number{}",
                       is_beside ? "under a new name, " : "with --in-place, and ",
                       spec.is_partial ? "" : ", or with --partial for the files that can be read");
  }

  // Deletes the pods that the node names, until it names none.
  rt::Task<Result<restic::Outcome>> ask_without_pods(std::string node, NodeAction action) {
    do {
      MK_CO_ASSIGN(restic::Outcome outcome, co_await ask(node, action));
      if (outcome.users.empty()) {
        run_.waited.erase(operation_.uid);
        co_return outcome;
      }
      if (const auto stopped = co_await stop_users(run_, volume_, node, outcome.users); !stopped.ok())
        co_return Error(Reason::kServiceUnavailable, stopped.error().message());
    } while (co_await wait_for_pods());
    co_return Error(Reason::kTimeout, "its pods have not ended in ten minutes");
  }

  // Returns whether to look again in this turn. After a few seconds, the operation looks once in each turn.
  rt::Task<bool> wait_for_pods() {
    constexpr int kSecondsInTurn = 10, kSecondsBetweenTurns = 4;
    const int seconds = run_.waited[operation_.uid]++;
    if (seconds < kSecondsInTurn)
      co_await run_.server.process.clock->sleep_for(std::chrono::seconds(1));
    else if (seconds < kStopAttempts)
      run_.waiting[operation_.uid] = seconds + kSecondsBetweenTurns;
    co_return seconds < kSecondsInTurn;
  }

  const Run& run_;
  const volumes::Operation& operation_;
  volumes::Item& item_;
  api::Object volume_;
};

}  // namespace

rt::Task<Result<void>> perform_step(const Run& run, volumes::Operation& operation, volumes::Step step,
                                    api::Object volume) {
  using enum volumes::Action;
  StepWork work(run, operation, step.item, std::move(volume));
  if (!operation.spec.is_move() && step.action >= kCopy && step.action <= kSwitch)
    co_return co_await work.restore(step.action);
  switch (step.action) {
    case kCreate:
      co_return co_await work.create(step.hold);
    case kHold:
    case kRelease:
      co_return co_await work.hold(step.hold);
    case kEnd:
      co_return co_await work.end(step.hold);
    case kRelocate:
      co_return co_await work.relocate();
    case kCopy:
      co_return co_await work.copy_while_running();
    case kStop:
      co_return co_await work.save(NodeAction::kSaveUnused);
    case kVerify:
      co_return co_await work.place_copy();
    case kSwitch:
      co_return co_await work.hand_over();
    case kDiscardSource:
      co_return co_await work.discard_source();
    case kDiscardCopy:
      co_return co_await work.discard(operation.status.items[step.item].node);
    case kWait:
      co_return Error(Reason::kInvalid, step.why);
    default:
      co_return ok();
  }
}

std::string moves_directory(const instance::Options& options) {
  return options.paths().backup() + "/moves";
}

Destination move_destination(const Run& run, const std::string& operation_uid) {
  return Destination::temporary(moves_directory(run.server.options) + "/" + operation_uid,
                                run.server.files.encryption_secret);
}

Entry entry_of(const volumes::Item& item) {
  Entry out;
  api::record::decode_into(api::record::encode(item), out);  // Their common fields have the same names.
  return out;
}

volumes::Item item_of(const Entry& entry, HoldMode mode) {
  volumes::Item out{.mode = mode};
  api::record::decode_into(entry.to_json(), out);
  out.error.clear();  // It is that of a later backup.
  out.volume_object = out.claim_object = nullptr;
  return out;
}

}  // namespace mk::backup

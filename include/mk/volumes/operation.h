#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "mk/api/volume_hold.h"

// The kind VolumeOperation. README.md of this module describes its steps. All pure.
namespace mk::volumes {

using api::volume::Hold;
using api::volume::HoldMode;

inline const api::Gvr kOperations{"storage.mk.io", "v1", "volumeoperations"};

enum class OperationType { kMove, kConvert, kRestore, kUndelete };
constexpr std::array<std::string_view, 4> names_of(OperationType /*type*/) {
  return {"Move", "Convert", "Restore", "Undelete"};
}

struct OperationSpec {
  OperationType type = OperationType::kMove;
  std::string ns = {}, claim = {};  // Without a claim, a restore or an undelete takes the whole namespace.
  std::string node = {};            // the target of a move, or the node whose losses are restored
  std::string to_ns = {}, to_claim = {};
  bool in_place = false;
  std::int64_t number = 0;  // of a backup
  std::string until = {};   // RFC 3339 in UTC
  std::string trash_entry = {};
  bool skips_checks = false;
  bool is_partial = false;  // A restore leaves out the files that are damaged.

  bool is_move() const { return type == OperationType::kMove || type == OperationType::kConvert; }
  // kInvalid: a field is missing, or has no meaning for the type.
  Result<void> check() const;
  bool operator==(const OperationSpec&) const = default;

  static void fields(auto&& field) {
    field("type", &OperationSpec::type);
    field("namespace", &OperationSpec::ns);
    field("claim", &OperationSpec::claim);
    field("node", &OperationSpec::node);
    field("toNamespace", &OperationSpec::to_ns);
    field("toClaim", &OperationSpec::to_claim);
    field("inPlace", &OperationSpec::in_place);
    field("number", &OperationSpec::number);
    field("until", &OperationSpec::until);
    field("trashEntry", &OperationSpec::trash_entry);
    field("skipChecks", &OperationSpec::skips_checks);
    field("partial", &OperationSpec::is_partial);
  }
};

// The last step that was recorded for a volume.
enum class Stage { kPlanned, kHeld, kCopied, kStopped, kVerified, kSwitched, kReleased, kDiscarded, kDone };
constexpr std::array<std::string_view, 9> names_of(Stage /*stage*/) {
  return {"Planned", "Held", "Copied", "Stopped", "Verified", "Switched", "Released", "Discarded", "Done"};
}

// One volume of an operation.
struct Item {
  std::string volume = {}, uid = {};  // The uid is empty if the operation creates the volume.
  std::string ns = {}, claim = {};
  std::string from = {}, node = {};  // the source of a move, and the node that gets the data
  HoldMode mode = HoldMode::kIfMissing;
  Stage stage = Stage::kPlanned;
  // The data is a snapshot or an entry of the node's trash. Without either, the volume starts empty.
  std::string repository = {}, snapshot = {}, trash_entry = {};
  std::string time = {}, inconsistency = {};
  std::int64_t bytes = 0;
  bool is_sparse = false;
  std::string error = {}, skipped = {};
  api::Json volume_object = {}, claim_object = {};  // to create
  std::string former_claim = {};                    // NAMESPACE/CLAIM whose data it gets
  std::int64_t lost_count = 0;                      // the files that a partial restore has left out
  std::vector<std::string> lost_files = {};         // the first of them
  std::vector<std::string> mounts = {};  // the file systems inside the volume that its backup lacks
  // The administrator has given up the volume's present copy, so the operation neither waits for the node of
  // that copy nor falls back on it.
  bool is_given_up = false;
  bool may_find_foreign = false;  // The node had files at the path when it was not in the backup's cluster.

  bool has_source() const { return !snapshot.empty() || !trash_entry.empty(); }
  std::string subject() const {
    return claim.empty() ? "volume " + volume : "volume claim " + ns + "/" + claim;
  }
  bool operator==(const Item&) const = default;

  static void fields(auto&& field) {
    field("volume", &Item::volume);
    field("uid", &Item::uid);
    field("namespace", &Item::ns);
    field("claim", &Item::claim);
    field("from", &Item::from);
    field("node", &Item::node);
    field("mode", &Item::mode);
    field("stage", &Item::stage);
    field("repository", &Item::repository);
    field("snapshot", &Item::snapshot);
    field("trashEntry", &Item::trash_entry);
    field("time", &Item::time);
    field("inconsistency", &Item::inconsistency);
    field("bytes", &Item::bytes);
    field("sparse", &Item::is_sparse);
    field("error", &Item::error);
    field("skipped", &Item::skipped);
    field("volumeObject", &Item::volume_object);
    field("claimObject", &Item::claim_object);
    field("formerClaim", &Item::former_claim);
    field("lostCount", &Item::lost_count);
    field("lostFiles", &Item::lost_files);
    field("mounts", &Item::mounts);
    field("givenUp", &Item::is_given_up);
    field("foreignFiles", &Item::may_find_foreign);
  }
};

enum class Phase {
  kPending,
  kCopying,
  kStopping,
  kVerifying,
  kSwitching,
  kFinishing,
  kCancelling,
  kSucceeded,
  kFailed,
  kCancelled,
};
constexpr std::array<std::string_view, 10> names_of(Phase /*phase*/) {
  return {"Pending",   "Copying",    "Stopping",  "Verifying", "Switching",
          "Finishing", "Cancelling", "Succeeded", "Failed",    "Cancelled"};
}

struct OperationStatus {
  Phase phase = Phase::kPending;
  std::string message = {};  // why the operation waits, has failed or was cancelled
  bool has_failed = false;   // It cannot do what was asked, and ends as Failed.
  std::string cluster =
      {};  // the id of the cluster that has planned it, which a restore of the store changes
  std::vector<std::string> notes = {};
  std::vector<Item> items = {};
  bool is_stalled =
      false;  // An attempt has failed, and no step has succeeded since. The server keeps trying.

  // A volume may have been switched, so the operation can no longer be cancelled.
  bool is_committed() const { return phase == Phase::kSwitching || phase == Phase::kFinishing; }
  bool has_ended() const { return phase >= Phase::kSucceeded; }
  bool operator==(const OperationStatus&) const = default;

  static void fields(auto&& field) {
    field("phase", &OperationStatus::phase);
    field("message", &OperationStatus::message);
    field("failed", &OperationStatus::has_failed);
    field("stalled", &OperationStatus::is_stalled);
    field("cluster", &OperationStatus::cluster);
    field("notes", &OperationStatus::notes);
    field("volumes", &OperationStatus::items);
  }
};

struct Operation {
  std::string name = {}, uid = {};
  OperationSpec spec = {};
  OperationStatus status = {};
  bool is_deleted = false;
  std::string progress = {};
};

// kInvalid: a newer release has written the object.
Result<Operation> read_operation(const api::Object& object);
// The object with this status, and with the conditions and the progress that follow from it.
api::Object with_status(const api::Object& object, const OperationStatus& status, std::string_view now,
                        std::string_view progress = "");

std::string cancel_command(std::string_view operation);

}  // namespace mk::volumes

#include "mk/volumes/decision.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "mk/base/assert.h"
#include "mk/volumes/choice.h"

namespace mk::volumes {
namespace {

// No volume takes a step until all have taken the one before it.
std::size_t slowest_item(const OperationStatus& status) {
  return static_cast<std::size_t>(std::ranges::min_element(status.items, {}, &Item::stage) -
                                  status.items.begin());
}

Stage common_stage(const OperationStatus& status) {
  return status.items.empty() ? Stage::kDone : status.items[slowest_item(status)].stage;
}

// The pods of a move run until its first copies are complete.
Hold wanted_hold(const Operation& operation, const Item& item, const Hold& present) {
  Hold out{operation.name,
           operation.uid,
           item.mode,
           ended_hold(present).from,
           "",
           present.is_on_new_machine || item.may_find_foreign};
  for (const Item& each : operation.status.items) out.together += each.mode == HoldMode::kIfMissing ? 0 : 1;
  if (!operation.spec.is_move()) return out;
  const bool is_copying = !operation.status.is_committed() && common_stage(operation.status) < Stage::kCopied;
  out.mode = is_copying ? HoldMode::kNone : HoldMode::kMove;
  out.from = item.from;
  out.to = item.node;
  return out;
}

// Why the volume is not this operation's; "" if it is, or may become so.
std::string why_foreign(const Operation& operation, const Item& item, const Observed& volume,
                        std::string_view cluster) {
  const bool is_planned = item.stage == Stage::kPlanned;
  if (!volume.exists) return is_planned && item.uid.empty() ? "" : item.subject() + " was deleted";
  if (volume.hold.mode == HoldMode::kUnknown) return item.subject() + " has an unreadable hold";
  if (!volume.holder || (is_planned && may_supersede(operation.spec, *volume.holder, cluster))) return "";
  return fmt::format("the operation {} has taken {}", volume.holder->name, item.subject());
}

bool is_withdrawn(const Operation& operation, const Item& item, const Observed& volume) {
  return volume.hold.uid == operation.uid ? volume.hold.is_withdrawn : item.stage != Stage::kPlanned;
}

std::string why_cancelled(const Operation& operation, const std::vector<Observed>& volumes,
                          std::string_view cluster) {
  if (operation.is_deleted) return "it was deleted";
  for (std::size_t i = 0; i < volumes.size(); ++i) {
    const Item& item = operation.status.items[i];
    if (std::string why = why_foreign(operation, item, volumes[i], cluster); !why.empty()) return why;
    if (is_withdrawn(operation, item, volumes[i])) return "an annotation was removed from " + item.subject();
    if (operation.spec.is_move() && volumes[i].node != item.from)
      return item.subject() + " has got another node";
    if (volumes[i].is_lost && operation.spec.type != OperationType::kRestore)
      return "the Node of " + item.subject() + " was deleted";
  }
  return "";
}

Step undo_step(const Operation& operation, const std::vector<Observed>& volumes, bool is_outdated) {
  const std::size_t i = slowest_item(operation.status);
  const Item& item = operation.status.items[i];
  const Hold& hold = volumes[i].hold;
  if (!volumes[i].exists || (!hold.uid.empty() && hold.uid != operation.uid) ||
      hold.mode == HoldMode::kUnknown)
    return {Action::kDrop, i};
  const bool may_have_copy = item.stage == Stage::kStopped || item.stage == Stage::kVerified;
  if (operation.spec.type == OperationType::kMove && may_have_copy && !is_outdated)
    return {Action::kDiscardCopy, i};
  return {Action::kEnd, i, "", ended_hold(hold)};
}

// The stages in a restored store say nothing of the nodes' disks.
Step outdated_step(const Operation& operation, const std::vector<Observed>& volumes) {
  const OperationStatus& status = operation.status;
  if (std::ranges::all_of(volumes,
                          [](const Observed& each) { return !each.hold.is_active() || each.holder; }))
    return {Action::kCancel, 0, "the cluster's state was restored"};
  if (status.phase == Phase::kSwitching && status.items.size() > 1 && !operation.spec.is_move() &&
      !operation.is_deleted)
    return {Action::kWait, 0,
            "the cluster's state was restored to a moment in which the volumes were being exchanged, so they "
            "may be "
            "of different times; repeat the restore, or accept them with `" +
                cancel_command(operation.name) + "`"};
  if (operation.spec.type == OperationType::kRestore && status.phase != Phase::kFinishing)
    return {Action::kDistrust};
  return {Action::kCancel, 0, "the cluster's state was restored"};
}

// A Node is also deleted so that its machine can join again, with the newest data.
Step lost_node_step(const Item& item, std::size_t i, const Observed& volume) {
  const bool is_told = item.is_given_up || item.uid.empty();
  std::vector<DataCopy> copies{
      {DataCopy::Place::kBackup, is_told ? DataCopy::Wish::kNamed : DataCopy::Wish::kAsked,
       DataCopy::Flaw::kNone, item.has_source() ? "the backup" : "an empty volume", item.time,
       restore_command("--node " + volume.node, item.has_source() ? item.time : "")}};
  if (!volume.has_no_copy)
    copies.push_back({DataCopy::Place::kPath, DataCopy::Wish::kAsked, DataCopy::Flaw::kUnreachable,
                      "the copy on the deleted node " + volume.node, "", "let that machine join again"});
  const CopyChoice choice = choose_copy(copies);
  return choice.is_open ? Step{Action::kWait, i, choice.shown} : Step{Action::kRelocate, i};
}

// What must be put right before any volume takes its next step.
std::optional<Step> repair_step(const Operation& operation, std::size_t i, const Observed& volume,
                                std::string_view cluster) {
  const Item& item = operation.status.items[i];
  if (item.stage == Stage::kDone) return std::nullopt;
  if (std::string why = why_foreign(operation, item, volume, cluster); !why.empty())
    return Step{Action::kDrop, i, operation.status.phase == Phase::kFinishing ? "" : std::move(why)};
  if (operation.status.phase == Phase::kFinishing || item.stage == Stage::kPlanned) return std::nullopt;
  // Pods may have started and written while the volume lacked its annotations.
  const bool is_switched = item.stage == Stage::kSwitched || (operation.spec.is_move() && volume.has_moved);
  if (is_withdrawn(operation, item, volume) && !is_switched && item.stage > Stage::kHeld)
    return Step{Action::kRewind, i};
  if (Hold wanted = wanted_hold(operation, item, volume.hold); wanted != volume.hold)
    return Step{Action::kHold, i, "", std::move(wanted)};
  if (volume.is_lost && operation.spec.type == OperationType::kRestore)
    return item.stage > Stage::kHeld ? Step{Action::kRewind, i} : lost_node_step(item, i, volume);
  return std::nullopt;
}

Step forward_step(const Operation& operation, const std::vector<Observed>& volumes) {
  const std::size_t i = slowest_item(operation.status);
  const Item& item = operation.status.items[i];
  Hold hold = wanted_hold(operation, item, volumes[i].hold);
  switch (item.stage) {
    case Stage::kPlanned:
      return {volumes[i].exists ? Action::kHold : Action::kCreate, i, "", hold};
    case Stage::kHeld:
      return {Action::kCopy, i};
    case Stage::kCopied:
      return {Action::kStop, i};
    case Stage::kStopped:
      return {Action::kVerify, i};
    case Stage::kVerified:
      return {operation.status.is_committed() ? Action::kSwitch : Action::kCommit, i};
    case Stage::kSwitched:
      hold.mode = HoldMode::kNone;
      if (operation.spec.is_move()) return {Action::kRelease, i, "", hold};
      break;
    case Stage::kReleased:
      if (volumes[i].hold.uid == operation.uid) return {Action::kDiscardSource, i};
      break;
    default:
      break;
  }
  return {Action::kEnd, i, "", ended_hold(volumes[i].hold)};
}

// The invariants of README.md for the steps that exchange or give up data.
void assert_data_is_safe(const Operation& operation, const std::vector<Observed>& volumes, const Step& step) {
  if (step.action != Action::kSwitch && step.action != Action::kDiscardSource) return;
  const Observed& volume = volumes[step.item];
  MK_ASSERT(operation.status.is_committed());
  MK_ASSERT(volume.exists && volume.hold.uid == operation.uid);
  MK_ASSERT(common_stage(operation.status) >=
            (step.action == Action::kSwitch ? Stage::kVerified : Stage::kReleased));
  // No pod starts before the exchange, and only a move has a source.
  MK_ASSERT(step.action == Action::kSwitch ? volume.hold.mode != HoldMode::kNone : operation.spec.is_move());
}

Stage stage_after(Action action, Stage before) {
  switch (action) {
    case Action::kCreate:
    case Action::kHold:
      return std::max(before, Stage::kHeld);
    case Action::kRewind:
      return Stage::kHeld;
    case Action::kCopy:
      return Stage::kCopied;
    case Action::kStop:
      return Stage::kStopped;
    case Action::kVerify:
      return Stage::kVerified;
    case Action::kSwitch:
      return Stage::kSwitched;
    case Action::kRelease:
      return Stage::kReleased;
    case Action::kDiscardSource:
    case Action::kDiscardCopy:
      return Stage::kDiscarded;
    case Action::kDrop:
    case Action::kEnd:
      return Stage::kDone;
    default:
      return before;
  }
}

Phase running_phase(const OperationStatus& status) {
  const Stage stage = common_stage(status);
  if (status.is_committed()) return stage >= Stage::kSwitched ? Phase::kFinishing : Phase::kSwitching;
  return stage < Stage::kCopied    ? Phase::kCopying
         : stage < Stage::kStopped ? Phase::kStopping
                                   : Phase::kVerifying;
}

OperationStatus finished(OperationStatus status) {
  const auto failed =
      std::ranges::find_if(status.items, [](const Item& each) { return !each.error.empty(); });
  if (status.phase == Phase::kCancelling) {
    status.phase = status.has_failed ? Phase::kFailed : Phase::kCancelled;
  } else if (status.has_failed) {
    status.phase = Phase::kFailed;
    status.message =
        "the cluster's state was restored, so it has replaced no data since; repeat it if you still want "
        "that";
  } else {
    status.phase = failed == status.items.end() ? Phase::kSucceeded : Phase::kFailed;
    status.message = failed == status.items.end() ? "" : failed->error;
  }
  return status;
}

}  // namespace

Step decide(const Operation& operation, const std::vector<Observed>& volumes, std::string_view cluster) {
  const OperationStatus& status = operation.status;
  if (common_stage(status) == Stage::kDone) return {Action::kFinish};
  if (status.phase == Phase::kCancelling) return undo_step(operation, volumes, status.cluster != cluster);
  if (status.cluster != cluster) return outdated_step(operation, volumes);
  if (!status.is_committed())
    if (std::string why = why_cancelled(operation, volumes, cluster); !why.empty())
      return {Action::kCancel, 0, std::move(why)};
  for (std::size_t i = 0; i < volumes.size(); ++i)
    if (auto step = repair_step(operation, i, volumes[i], cluster)) return std::move(*step);
  Step step = forward_step(operation, volumes);
  assert_data_is_safe(operation, volumes, step);
  return step;
}

bool ends_at_failure(const Operation& operation) {
  const auto replaces = [](const Item& item) { return item.mode == HoldMode::kReplace && !item.is_given_up; };
  return !operation.status.is_committed() &&
         (operation.spec.is_move() || std::ranges::any_of(operation.status.items, replaces));
}

OperationStatus after_success(const Operation& operation, const Step& step, std::string_view cluster) {
  OperationStatus out = operation.status;
  if (step.action == Action::kFinish) return finished(std::move(out));
  Item& item = out.items.at(step.item);
  item.stage = stage_after(step.action, item.stage);
  if (item.stage > Stage::kPlanned) item.volume_object = item.claim_object = nullptr;
  if (step.action == Action::kCancel) {
    out.phase = Phase::kCancelling;
    out.message = step.why;
  }
  if (out.phase == Phase::kCancelling) return out;
  if (step.action == Action::kDistrust) {
    out.cluster = cluster;
    out.phase = Phase::kCopying;
    for (Item& each : out.items) {
      out.has_failed |= std::exchange(each.mode, HoldMode::kIfMissing) == HoldMode::kReplace;
      each.stage = std::min(each.stage, Stage::kHeld);
    }
  }
  if (step.action == Action::kCommit) out.phase = Phase::kSwitching;
  item.error = step.why;
  out.message.clear();
  out.phase = running_phase(out);
  return out;
}

OperationStatus after_failure(const Operation& operation, const Step& step, const std::string& error,
                              bool is_patient) {
  OperationStatus out = operation.status;
  // The directory stays, and its node reports it as left over.
  if (step.action == Action::kDiscardCopy || (step.action == Action::kDiscardSource && operation.is_deleted))
    return after_success(operation, step, out.cluster);
  Item& item = out.items.at(step.item);
  item.error = error;
  if (out.phase == Phase::kCancelling) return out;
  out.message = out.items.size() > 1 && step.action != Action::kWait ? item.subject() + ": " + error : error;
  if (!out.is_committed() && !is_patient && (ends_at_failure(operation) || step.action == Action::kCreate)) {
    out.phase = Phase::kCancelling;
    out.has_failed = true;
  }
  return out;
}

bool may_supersede(const OperationSpec& next, const Operation& holder, std::string_view cluster) {
  const OperationStatus& status = holder.status;
  if (status.has_ended()) return true;
  if (next.is_move()) return false;
  return status.cluster != cluster || status.phase == Phase::kFinishing ||
         (!holder.spec.is_move() && !status.is_committed());
}

Hold ended_hold(const Hold& hold) {
  return {.from = hold.to.empty() ? hold.from : ""};
}

bool may_mount(const Hold& hold, bool has_data) {
  return hold.mode == HoldMode::kNone ||
         (hold.mode == HoldMode::kIfMissing && has_data && !hold.is_on_new_machine);
}

}  // namespace mk::volumes

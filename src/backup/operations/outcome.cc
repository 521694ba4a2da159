#include "operations/outcome.h"

#include <fmt/core.h>

#include "mk/backup/operation_result.h"
#include "operations/operation_steps.h"

namespace mk::backup {

using volumes::HoldMode;
using volumes::Operation;
using volumes::Phase;

std::string error_of(const Operation& operation, const volumes::Item& item) {
  const volumes::OperationStatus& status = operation.status;
  if (status.phase == Phase::kCancelled) return "the operation was cancelled, because " + status.message;
  if (status.phase == Phase::kFailed && status.has_failed && item.mode == HoldMode::kReplace)
    return status.message + ". The operation has ended, and the claim keeps its present data";
  if (!item.error.empty() || status.phase == Phase::kSucceeded) return item.error;
  if (status.phase == Phase::kSwitching && item.stage == volumes::Stage::kSwitched)
    return "it has the new data, and its pods wait for " + status.message;
  return status.has_ended() || status.message.empty() ? status.message
                                                      : "it waits for the restore of " + status.message;
}

std::string way_out(const Operation& operation) {
  if (operation.status.phase != Phase::kSwitching)
    return "To give up, run: " + volumes::cancel_command(operation.name);
  return fmt::format(
      "The operation {} has begun to exchange its volumes, so it cannot be cancelled; see "
      "docs/recovery.md#an-operation-cannot-finish",
      operation.name);
}

Result<api::Json> result_of_operations(const StartedOperations& started,
                                       const std::vector<Operation>& operations) {
  api::JsonArray items(started.items.begin(), started.items.end());
  std::vector<std::string> waiting;
  for (const Operation& operation : operations) {
    const volumes::OperationStatus& status = operation.status;
    if (operation.spec.is_move() && status.phase != Phase::kSucceeded) {
      const char* result = status.phase == Phase::kFinishing
                               ? "the volume has moved, and its old directory is deleted later"
                           : status.phase < Phase::kCancelling ? "the move continues later"
                           : status.has_failed                 ? "the volume stays where it was"
                                                               : "the move was cancelled";
      return Error(Reason::kConflict, status.message).wrap(result);
    }
    if (!status.has_ended()) waiting.push_back(way_out(operation));
    for (const volumes::Item& item : status.items) {
      Entry entry = entry_of(item);
      entry.error = error_of(operation, item);
      items.push_back(summarize_entries({std::move(entry)}).front());
    }
  }
  api::JsonObject out{{"items", std::move(items)}};
  if (!waiting.empty()) out["waiting"] = api::texts(waiting);
  return api::Json(std::move(out));
}

}  // namespace mk::backup

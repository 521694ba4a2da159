#pragma once

#include <string>
#include <vector>

#include "mk/api/json.h"
#include "mk/volumes/operation.h"

// POST /mk/v1/backup/operation takes an OperationSpec. Its job only plans and creates the VolumeOperations,
// which the command then watches.
namespace mk::backup {

inline constexpr char kOperationVerb[] = "operation";

// The result of that job.
struct StartedOperations {
  std::vector<std::string> operations = {};
  std::vector<api::Json> items = {};  // the entries that have no operation

  static void fields(auto&& field) {
    field("operations", &StartedOperations::operations);
    field("items", &StartedOperations::items);
  }
};

// Returns {"items": [ENTRY...], "waiting": [TEXT...]} for operations that have ended or stalled. Each text is
// the way out of one that has stalled. A move that has not succeeded is an error.
Result<api::Json> result_of_operations(const StartedOperations& started,
                                       const std::vector<volumes::Operation>& operations);

}  // namespace mk::backup

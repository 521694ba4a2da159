#pragma once

#include <string>

#include "run.h"

// Moves a local-path volume through a temporary repository on this server. README.md here lists the steps.
namespace mk::backup {

// Checks the claim and the node, and records the move in the API and on this server. Returns the volume's
// name. `mirrors`: it becomes a mirrored volume, whose first copy is on that node.
rt::Task<Result<std::string>> begin_move(const Run& run, api::Key claim, std::string node, bool mirrors);

// Takes a recorded move to its end. After a failure the volume is in use on one of the two nodes again. The
// record stays only if that is the new one and the old directory is still to be deleted.
rt::Task<Result<void>> continue_move(const Run& run, std::string volume);

// The volumes whose move this server has recorded.
std::vector<std::string> recorded_moves(const instance::Options& options);

}  // namespace mk::backup

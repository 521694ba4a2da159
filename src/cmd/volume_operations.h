#pragma once

#include <string>

#include "kubeconfig_choice.h"
#include "mk/volumes/operation.h"

// Requests the moves, restores and undeletes of `mk volume` and `mk backup`.
namespace mk::cmd {

inline constexpr char kDryRunHelp[] = "print the plan, and change nothing";
inline constexpr char kSkipChecksHelp[] =
    "go on if the room, a backup's consistency or a pod's start is in doubt";

// Prints the plan or the result, and returns the exit code.
int run_volume_operation(const KubeconfigChoice& kubeconfig, const mk::volumes::OperationSpec& spec,
                         bool is_dry_run, bool is_json);

// Prints the items of a job. `done` is the past tense of what happened to them.
int print_entries(const Result<api::Json>& result, const char* done, bool is_json);

}  // namespace mk::cmd

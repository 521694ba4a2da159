#pragma once

#include "destination/run.h"

// What a restored server inherits from the server of another name that it replaces. Each step can be
// repeated.
namespace mk::backup {

// Call this before that Node and its pods are deleted. It records the pods that have no controller in
// `succession.json`, and gives this server's Node the labels and taints that do not describe the machine.
rt::Task<Result<void>> begin_succession(const Run& run, std::string replaced_node);
bool has_begun_succession(const Run& run);
// Creates the recorded pods, if there are any. A pod that is refused stays recorded.
rt::Task<Result<void>> finish_succession(const Run& run);

}  // namespace mk::backup

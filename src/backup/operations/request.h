#pragma once

#include <string>
#include <vector>

#include "operations/operation_store.h"

namespace mk::backup {

// mk's commands build the request.
struct Request {
  std::string verb;  // now, check, delete, accept-loss, restore, move, undelete or adopt
  api::Json body;
  bool is_dry_run = false;
  // A request can be withdrawn until it begins to create its VolumeOperations.
  bool is_withdrawn = false, has_begun = false;
  std::vector<std::string> operations = {}, notes = {};
  // While an operation waits for pods, the job has no result, and continues with these in a later turn.
  std::vector<Operation> followed = {};
  std::vector<Entry> entries = {};
};

}  // namespace mk::backup

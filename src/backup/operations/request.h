#pragma once

#include <set>
#include <string>
#include <vector>

#include "operations/operation_store.h"

namespace mk::backup {

// mk's commands build the request.
struct Request {
  std::string verb;  // now, check, delete, accept-loss, operation, adopt or restore-objects
  api::Json body;
  bool is_dry_run = false;
  // A request can be withdrawn until it begins to create its VolumeOperations.
  bool is_withdrawn = false, has_begun = false;
  std::vector<std::string> operations = {}, notes = {};
  std::set<std::string> requested = {};  // the uids of the operations that the controller is to drive at once
};

}  // namespace mk::backup

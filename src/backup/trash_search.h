#pragma once

#include "mk/volumes/plan.h"
#include "run.h"

namespace mk::backup {

struct TrashSearch {
  std::vector<volumes::Trashed> chosen;
  std::vector<std::string> notes;
  std::vector<std::string> doubts;  // why those entries may not be the data that is wanted
};

// Finds the entries for an undelete on all nodes.
rt::Task<Result<TrashSearch>> search_trash(const Run& run, volumes::OperationSpec spec);

}  // namespace mk::backup

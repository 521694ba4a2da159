#pragma once

#include "destination/run.h"
#include "mk/volumes/plan.h"

namespace mk::backup {

struct TrashSearch {
  std::vector<volumes::Trashed> chosen;
  std::vector<std::string> notes;
  std::vector<std::string> doubts;  // why those entries may not be the data that is wanted
};

// Adds the directories that the node keeps outside its trash. `bound` names the volumes that still have a
// claim.
void look_at_leftovers(const api::Object& node, const volumes::OperationSpec& spec,
                       const std::vector<volumes::Trashed>& all, const std::set<std::string>& bound,
                       TrashSearch& out);

// Finds the entries for an undelete on all nodes.
rt::Task<Result<TrashSearch>> search_trash(const Run& run, volumes::OperationSpec spec);

// Prints the entries that are newer than a backup. No server runs, so only this machine's are in reach.
void show_newer_trash(const instance::Options& options, const Manifest& manifest);

}  // namespace mk::backup

#pragma once

#include <set>
#include <string>
#include <vector>

#include "run.h"

// A restore has two parts. The first marks volumes in the API, which holds their pods, and lists images in a
// file of this server. The second works off those marks, and is repeated until none is left.
namespace mk::backup {

struct RestoreRequest {
  Choice choice;
  std::string ns, claim;        // all claims of the namespace if `claim` is empty
  std::string to_ns, to_claim;  // empty: the same
  bool in_place = false;        // a volume with data may be replaced
  std::string node;             // instead of a namespace: what that node has lost
};

// Returns the entries that will be restored, under the names that they get.
rt::Task<Result<std::vector<Entry>>> mark_for_restore(const Run& run, Catalog catalog,
                                                      RestoreRequest request);
// Marks what the backup has of a node, or of all nodes, for a restore that keeps the data that is present.
rt::Task<Result<std::vector<Entry>>> mark_missing(const Run& run, Manifest manifest, std::string node);

// A restored snapshot may hold the marks of a restore or a move that has long ended. They must not replace or
// delete today's data.
rt::Task<Result<void>> withdraw_outdated_marks(const Run& run);

// The restores in place of one namespace are done together or not at all, because its pods may keep one
// database in several claims. If an operator has removed the mark of one, this cancels the others.
rt::Task<Result<void>> spread_cancellations(const Run& run);

// The restores that are not finished.
rt::Task<Result<std::vector<Entry>>> pending_restores(const Run& run);
// Tries each of them once, and returns those that remain, with their errors, and those that were skipped.
// Data whose Node is deleted gets another node: at once if it is one of `gone`, and otherwise unless a
// machine of that name joins within half a minute.
rt::Task<Result<std::vector<Entry>>> continue_restores(const Run& run, Catalog catalog,
                                                       std::set<std::string> gone);

// The value of the annotation mk.io/restore-from, and the reverse.
std::string restore_source(const Entry& entry);
Result<Entry> marked_entry(const api::Object& volume);

}  // namespace mk::backup

#pragma once

#include <string>
#include <vector>

#include "mk/api/cron.h"
#include "mk/api/object.h"
#include "mk/history/entry.h"

// Merges the records of nodes with what the API knows, and writes the result for people.
namespace mk::history {

struct Sources {
  Entries entries = {};  // of nodes and backups
  std::vector<api::Object> warnings = {}, deployments = {}, replica_sets = {}, controller_revisions = {};
};

// An empty member selects everything. The entries of machines and of the cluster bear on every application.
struct Selection {
  std::string ns = {}, application = {};
  std::string since = {};  // as rt::format_time() has it
};

// The entries are bounded and folded, and the oldest comes first.
Entries timeline(const Sources& sources, const Selection& selection);

// An entry takes one line, and the lines of its outputs follow it behind a bar.
std::string timeline_text(const Entries& entries, const api::TimeZone& zone);

// One line each for the first failure of the five applications or machines that have begun to fail last.
std::string failures_text(const Entries& entries, const api::TimeZone& zone);

}  // namespace mk::history

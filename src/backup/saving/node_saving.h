#pragma once

#include "destination/run.h"

namespace mk::backup {

// Has the nodes save the entries that have no error, and records the outcome in each. `earlier` has, by
// repository, the entries of the previous backup whose snapshots are present and undamaged.
rt::Task<> save_entries(const Run& run, Catalog catalog, std::vector<Entry>& entries,
                        std::map<std::string, Entry> earlier);

}  // namespace mk::backup

#pragma once

#include <optional>

#include "run.h"

namespace mk::backup {

// The newest backup of this site in the catalog, if any. kConflict: the destination belongs to another
// cluster.
rt::Task<Result<std::optional<Manifest>>> newest_backup(const Run& run, Catalog catalog);

// Saves the cluster's state, then each node's volumes and images, and then the backup that names them all. A
// volume that fails keeps the snapshot that it has in `previous`, and does not fail the backup. restic reuses
// what a repository has without reading it, so a new snapshot in one of the `damaged` gets an error too.
rt::Task<Result<Manifest>> save_backup(const Run& run, Catalog catalog, std::optional<Manifest> previous,
                                       std::set<std::string> damaged);
std::string damage_warning(const std::string& repository);

}  // namespace mk::backup

#pragma once

#include "destination/ledger.h"

namespace mk::backup {

// Repairs known damage, and saves the cluster's state, then each node's volumes and images, and then the
// backup that names them all. A volume that fails keeps the snapshot that it has in the previous backup, and
// does not fail this one. The ledger gets the backup, and what was learned about the destination.
rt::Task<Result<Manifest>> save_backup(const Run& run, Ledger& ledger);

}  // namespace mk::backup

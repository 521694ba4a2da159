#pragma once

#include "mk/base/result.h"
#include "mk/instance/data_directory.h"
#include "mk/store/store.h"

// After a restore or a reset, the record of a mirrored volume may be older than its copies.
namespace mk::snapshots {

// The reset only leaves a mark, because the volumes may be encrypted in the store.
Result<void> mark_mirror_records_stale(const instance::DataDirectory& paths);

// If the mark exists, makes the nodes compare their copies again. It must succeed before the API is served.
rt::Task<Result<void>> renew_mirror_records(store::Store& store, instance::DataDirectory paths);

}  // namespace mk::snapshots

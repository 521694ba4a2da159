#pragma once

#include <string>

#include "mk/base/result.h"
#include "mk/instance/options.h"
#include "mk/rt/task.h"
#include "mk/store/store.h"

namespace mk::backup {

// At the first start after the restore of a site, suspends the work that may have been done after the backup.
// Then, and when a copy has become the real cluster, keeps CronJobs from catching up. It must succeed before
// the API is served.
rt::Task<Result<void>> suspend_restored_work(store::Store& store, instance::Options options,
                                             std::string cluster, std::string now);

}  // namespace mk::backup

#pragma once

#include "cacher/cacher.h"
#include "http/metrics.h"
#include "mk/rt/clock.h"
#include "resources/resource_table.h"

// The periodic tasks that forget the past. They run until they are cancelled, and their arguments outlive
// them.
namespace mk::apiserver {

// Compacts the store's history, and drops the indexes of the cache that no request has used.
rt::Task<> compact_store(Cacher& cacher, rt::Clock& clock);

// Expires the watch history, and the caches and request metrics of custom resources that are no longer
// served.
rt::Task<> expire_caches(Cacher& cacher, Metrics& metrics, const ResourceTable& table, rt::Clock& clock);

}  // namespace mk::apiserver

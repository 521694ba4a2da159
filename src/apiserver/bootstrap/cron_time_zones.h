#pragma once

#include <string>
#include <unordered_set>

#include "cacher/cacher.h"

// The earliest releases ran every CronJob without a time zone in UTC. Once in the life of a cluster, those
// CronJobs get the annotation that keeps them there.
namespace mk::apiserver {

// The UIDs of the CronJobs that may need the annotation. The server must not accept writes yet.
std::unordered_set<std::string> cron_jobs_in_utc(Cacher& cacher);

// Annotates them and records that, in one transaction that no webhook can refuse.
rt::Task<Result<void>> keep_cron_jobs_in_utc(Cacher& cacher, std::unordered_set<std::string> uids);

}  // namespace mk::apiserver

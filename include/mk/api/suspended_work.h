#pragma once

#include <string_view>

#include "mk/api/object.h"
#include "mk/base/advice_steps.h"

// A backup does not show whether its unfinished work was done afterwards, so a restore suspends that work.
namespace mk::api {

// The annotation of such a Job, with the value "true", and the scheduling gate of such a pod.
inline constexpr std::string_view kSuspendedByRestore = "mk.io/suspended-by-restore";
// Annotation of a CronJob: it does not catch up on the runs that were due until this time.
inline constexpr std::string_view kSkipRunsUntil = "mk.io/skip-runs-until";

// These take a Job or a pod.
bool is_suspended_by_restore(const Object& work);
AdviceStep resume_step(const Object& work);

}  // namespace mk::api

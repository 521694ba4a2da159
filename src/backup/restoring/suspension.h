#pragma once

#include <string>

#include "destination/listing.h"
#include "mk/api/object.h"
#include "mk/instance/options.h"

// The work that the restore of a site suspends. mk/backup/restored_work.h carries that out.
namespace mk::backup {

enum class Suspension {
  kNone,
  kSuspendJob,
  kGatePod,    // It runs once, and no Job would create it again.
  kRemovePod,  // Its Job creates another one when it is resumed.
};
// These take a Job or a pod, and are pure.
Suspension suspension_of(const api::Object& work);
// For kSuspendJob and kGatePod. A pod whose author has chosen its node must later run on `node`.
api::Object suspended(const api::Object& work, std::string_view node);

// Has the first start with another cluster id than `former_cluster` suspend the work. Blocking.
Result<void> plan_suspension(const instance::Options& options, const std::string& former_cluster,
                             const std::string& saving_server);
// Prints that work, with the commands that resume it. Blocking.
Result<void> show_suspended_work(const Located& source, const std::string& scratch);

}  // namespace mk::backup

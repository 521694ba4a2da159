#pragma once

#include <string>
#include <vector>

#include "destination/run.h"
#include "mk/api/places.h"
#include "mk/volumes/operation.h"

// The restore of a node or a site keeps the files that it finds. A volume that would get older data beside
// such files is not exchanged, so its pods wait until the administrator restores one of the claims in place.
namespace mk::backup {

// Annotation of a volume: the time of the backup that such a restore has offered it. An exchange removes it.
inline constexpr std::string_view kOfferedBackup = "mk.io/offered-backup";

// The other volumes with that annotation that a pod or a template uses together with this one. Pure.
std::vector<api::Object> unrestored_partners(const api::places::Site& site, const api::Object& volume);

// Call this before the item's exchange. It fails with both times and the commands while a partner has files.
rt::Task<Result<void>> check_one_time(const Run& run, volumes::Item item, api::Object volume);

}  // namespace mk::backup

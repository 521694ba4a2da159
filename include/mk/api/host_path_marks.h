#pragma once

#include <string_view>

// Variants of the records of hostPaths, which mk/api/places.h describes.
namespace mk::api::places {

// Ends the key of a path that pods have only read. Such a record counts only after the restore of a site.
inline constexpr std::string_view kReadSuffix = "-read";
// In place of MACHINE: the site was restored, and no pod has found the files since.
inline constexpr std::string_view kRestoredMachine = "restored:";

}  // namespace mk::api::places

#pragma once

#include <string_view>

// What a restore records about the places that it could not bring back. mk/api/places.h describes places.
namespace mk::api::places {

// Ends the key of a path that pods have only read. Such a record counts only after the restore of a site.
inline constexpr std::string_view kReadSuffix = "-read";
// Follows the key of a written path that leads through a link. This record has the path without links.
inline constexpr std::string_view kTargetSuffix = "-target";
// In place of MACHINE: the site was restored on the machine that it had, so the path must still exist.
inline constexpr std::string_view kSameMachine = "same:";
// In place of MACHINE: the site was restored on a new machine, and no pod has found the files since.
inline constexpr std::string_view kRestoredMachine = "restored:";
// In place of MACHINE, and followed by a volume's name: the path lies in that volume, and waits while it is
// held.
inline constexpr std::string_view kHeldVolume = "volume/";

// Annotation of a restored volume: the paths inside it, one on each line, at which file systems were mounted
// that its backup lacks. Its pods wait while one of them is neither a mount point nor has files.
inline constexpr std::string_view kAwaitedMounts = "mk.io/awaited-mounts";

}  // namespace mk::api::places

#pragma once

#include <optional>
#include <vector>

#include "kit/objects.h"
#include "mk/api/upgrade_plan.h"

namespace mk::controller::upgradeplan {

// The cause in a node's annotation api::kUpgradeFailed begins so if its upgrade has not begun.
inline constexpr char kDrainFailed[] = "cannot be drained: ";

// How far a plan has come, and what its next step is.
struct Progress {
  std::vector<api::Key> begin;    // nodes whose turn it is
  std::vector<api::Key> end;      // nodes whose turn or download is over
  std::vector<std::string> busy;  // nodes that have or get their turn
  Condition complete{"Complete", "False", "", ""};
};

// The plan with this release in its status, and the condition LatestResolved. After an error the status keeps
// the channel's last release.
api::Object with_release(const api::Object& plan, const Result<api::PlannedRelease>& release,
                         rt::WallTime now);
// Why the channel could not be read the last time.
std::optional<std::string> resolve_failure(const api::Object& plan);

// Servers come first, and one that is not Ready keeps the others from being upgraded: most of them must be
// there. A node that went back to its release ends the plan, and a channel that cannot be read pauses it.
// A node waits while the other copy of one of its mirrored `volumes` catches up.
Progress next_step(const api::Object& plan, std::vector<api::Object> nodes, rt::WallTime now,
                   const std::vector<api::Object>& volumes = {});

}  // namespace mk::controller::upgradeplan

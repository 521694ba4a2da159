#pragma once

#include <optional>
#include <string>
#include <vector>

#include "mk/api/object.h"
#include "mk/rt/clock.h"

// What a Plan does with a node's pods before the node's upgrade. All pure.
namespace mk::controller::upgradeplan {

// The value of api::kUpgradeCordoned: "PLAN TIME" or "PLAN TIME kept".
struct Cordon {
  std::string plan;  // "": no Plan has cordoned the node
  std::optional<rt::WallTime> since;
  bool is_kept = false;  // the node was cordoned before, and stays so
};
Cordon cordon_of(const api::Object& node);

bool wants_cordon(const api::Object& plan);
// Whether the plan's cordon has to wait, because the node has not reported that it has the release.
bool awaits_download(const api::Object& plan, const api::Object& node);
bool is_cordoned_by(const api::Object& node, std::string_view plan);
// Merge patches of the node.
api::Json cordon_patch(const api::Object& node, std::string_view plan, rt::WallTime now);
api::Json uncordon_patch(const api::Object& node);

// Those of the cordoned node's `pods` that must be gone before its upgrade. An error ends the drain, as it
// does that of kubectl.
Result<std::vector<api::Object>> pods_to_drain(const api::Object& plan, const api::Object& node,
                                               const std::vector<api::Object>& pods, rt::WallTime now);

}  // namespace mk::controller::upgradeplan

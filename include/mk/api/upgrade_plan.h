#pragma once

#include <string>
#include <string_view>

#include "mk/api/object.h"
#include "mk/api/resource.h"

// Plans bring nodes to another release. The controller writes a plan's name into a Node when its turn has
// come; the node then reads the plan itself: what it runs as root is what an administrator wrote there,
// whoever may change Nodes.
namespace mk::api {

inline const Gvr kUpgradePlans{"upgrade.mk.io", "v1", "plans"};
inline constexpr const char* kUpgradePlan = "upgrade.mk.io/plan";  // annotation of a Node: whose turn it is
// And of one that went back to its release: "ID: why", with the plan's id.
inline constexpr const char* kUpgradeFailed = "upgrade.mk.io/failed";
// And of one that a Plan has cordoned.
inline constexpr const char* kUpgradeCordoned = "upgrade.mk.io/cordoned";
// Before it cordons a node, the controller writes the plan's name here. The node answers with the plan's id
// for as long as it has the verified release.
inline constexpr const char* kUpgradeDownload = "upgrade.mk.io/download";
inline constexpr const char* kUpgradeDownloaded = "upgrade.mk.io/downloaded";

struct PlannedRelease {
  std::string version, url;
};

// As in system-upgrade-controller, spec.version takes precedence over spec.channel.
bool follows_channel(const Object& plan);

// The release of the spec, or the one that the controller has read from the channel. It is empty until the
// controller has done so for the present spec.
PlannedRelease planned_release(const Object& plan);

// Another one after each change of the plan or of its channel's release, which is then tried again.
std::string upgrade_plan_id(const Object& plan);

// Why no node may install the plan's release, with the next step; "" if nodes may.
std::string upgrade_plan_refusal(const Object& plan);

}  // namespace mk::api

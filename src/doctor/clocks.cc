#include <fmt/core.h>

#include <algorithm>
#include <cstdlib>

#include "mk/api/table.h"
#include "rules.h"

namespace mk::doctor {
namespace {

// Kubernetes validates service account tokens with this leeway.
constexpr std::int64_t kClockSkewMax = 60;
constexpr const char* kSetClock = "timedatectl set-ntp true";

// How far the node's clock was ahead of the server's at its last heartbeat. The server stamps managedFields.
std::int64_t skew_of_lease(const Cluster& cluster, const api::Json& lease) {
  std::optional<std::int64_t> written_ago;
  for (const api::Json& entry : api::list(lease, "metadata.managedFields")) {
    const std::int64_t ago = seconds_since(cluster, entry, "time");
    if (api::find(entry, "time") != nullptr && api::to_json(entry).find("f:renewTime") != std::string::npos)
      written_ago = std::min(ago, written_ago.value_or(ago));
  }
  return written_ago ? *written_ago - seconds_since(cluster, lease, "spec.renewTime") : 0;
}

// How far the newest creation time is in this machine's future.
std::int64_t newest_object_ahead(const Cluster& cluster) {
  std::int64_t ahead = 0;
  for (const char* collection : {"nodes", "namespaces", "pods"})
    for (const Object& object : cluster.all(collection)) ahead = std::max(ahead, -age_of(cluster, object));
  return ahead;
}

}  // namespace

Findings examine_clocks(const Cluster& cluster) {
  Findings out;
  for (const api::Json& lease : items(cluster, "heartbeats")) {
    const std::int64_t skew = skew_of_lease(cluster, lease);
    if (std::abs(skew) <= kClockSkewMax) continue;
    out.push_back(
        {"node " + std::string(api::str(lease, "metadata.name")), "ClockSkew",
         fmt::format("its clock is {} {} that of its server, so tokens and certificates may be refused",
                     api::human_duration(std::abs(skew)), skew > 0 ? "ahead of" : "behind"),
         inspect_on("both machines", kSetClock)});
  }
  if (const std::int64_t ahead = newest_object_ahead(cluster); ahead > kClockSkewMax)
    out.push_back({"cluster", "ClockBehind",
                   fmt::format("objects were created {} in the future: this machine's clock is behind, or a "
                               "server's clock was ahead",
                               api::human_duration(ahead)),
                   inspect(AdviceStep::on_machine(kSetClock))});
  return out;
}

}  // namespace mk::doctor

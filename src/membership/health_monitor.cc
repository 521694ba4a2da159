#include "health_monitor.h"

#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/membership/membership.h"
#include "mk/quorum/room.h"

namespace mk::membership {
namespace {

constexpr Log kLog("node");

// A start is not worth a warning.
void log_health_change(quorum::ServerId id, quorum::Health before, quorum::Health now) {
  for (quorum::Health* each : {&before, &now}) each->conditions &= ~std::uint32_t{quorum::Health::kStarting};
  if (now.conditions == before.conditions) return;
  if (now.conditions == 0)
    kLog.info("a server is healthy again", "id", id);
  else
    kLog.warn("a server is not healthy", "id", id, "why", join(now.problems(), "; "));
}

}  // namespace

HealthMonitor::HealthMonitor(Parts parts)
    : parts_(std::move(parts)), health_(parts_.self, *this), tasks_(parts_.loop.executor()) {
  tasks_.spawn("monitor the servers' health", run());
}

void HealthMonitor::api_started() {
  starting_ = false;
  health_.publish();
  announce_changes();
}

std::uint32_t HealthMonitor::local_conditions() const {
  std::uint32_t out = 0;
  if (starting_) out |= quorum::Health::kStarting;
  if (disk_low_) out |= quorum::Health::kDiskLow;
  if (parts_.in_safe_mode()) out |= quorum::Health::kSafeMode;
  return out;
}

rt::Task<> HealthMonitor::run() {
  for (;;) {
    while (health_.alone()) {
      announce_changes();
      co_await members_changed_.wait();
    }
    const rt::MonoTime due = parts_.clock.mono() + quorum::ClusterHealth::kTick;
    co_await parts_.clock.sleep_until(due);
    const rt::Duration late = parts_.clock.mono() - due;
    const auto room = quorum::check_room_for_growth(parts_.disk, parts_.store_dir);
    disk_low_ = !room.ok() && room.error().is(Failure::kDiskFull);
    health_.tick(late);
    announce_changes();
    if (health_.should_restart())
      end_at_once(Error(Reason::kInternalError,
                        parts_.store_dir + "/state.db is damaged, and the next start repairs it"));
    if (const auto to = health_.take_successor(); to != 0) tasks_.spawn("hand over", hand_over(to));
  }
}

void HealthMonitor::announce_changes() {
  std::map<quorum::ServerId, quorum::Health> all;
  for (const auto& member : status().members) all[member.peer.id] = of(member.peer.id);
  served_ = of(parts_.self).serves();
  if (all == announced_) return;
  for (const auto& [id, health] : all)
    if (id == parts_.self || all[parts_.self].leader) log_health_change(id, announced_[id], health);
  announced_ = std::move(all);
  parts_.changed();
}

rt::Task<> HealthMonitor::hand_over(quorum::ServerId to) {
  kLog.warn("handing the leadership to a healthier server", "to", to, "why",
            join(of(parts_.self).problems(), "; "));
  const auto moved = co_await parts_.store.transfer_leadership(to);
  if (!moved.ok()) kLog.warn("cannot hand over the leadership", "to", to, "error", moved.error().message());
}

}  // namespace mk::membership

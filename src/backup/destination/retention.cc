#include "destination/retention.h"

#include <algorithm>
#include <map>

#include "mk/rt/clock.h"

namespace mk::backup {
namespace {

constexpr std::int64_t kDaySeconds = std::int64_t{24} * 3600, kDeletedClaimSeconds = 30 * kDaySeconds;
// A clock that jumps ages a deleted claim by no more than this.
constexpr std::int64_t kAgingMax = 7 * kDaySeconds;
constexpr std::size_t kDeletedClaimsMax = 1000;  // of a namespace

std::int64_t made_at(const Manifest& backup) {
  return rt::unix_seconds(rt::parse_time(backup.time).value_or(rt::WallTime()));
}

// Periods without a backup do not count, so an outage or a jump of the clock expires nothing early.
bool is_last_of_period(std::set<std::string>& seen, const std::string& period, int limit) {
  return std::ssize(seen) < limit && seen.insert(period).second;
}

// A backup does not name a deleted claim if an earlier release has made it, or if the one before it was
// missing. `latest` has the time of each volume's newest copy in the later backups.
bool has_latest_copy(const Manifest& backup, std::map<std::string, std::string>& latest) {
  constexpr char kNoneWanted[] = "~";  // sorts after every time
  bool out = false;
  for (const Entry* entry : backup.copies()) {
    if (entry->volume.empty() || entry->time <= latest[entry->owner()]) continue;
    latest[entry->owner()] = entry->time;
    out = out || entry->deleted_seconds == 0;
  }
  for (const Omission& each : backup.omitted) latest[each.owner()] = kNoneWanted;
  return out;
}

}  // namespace

std::vector<std::size_t> expired_backups(const std::vector<Manifest>& all, const Retention& retention) {
  std::vector<std::size_t> out;
  if (retention.newest == 0 || all.empty()) return out;
  std::set<std::string> wanted;  // the volumes whose newest good copy is still to be found
  for (const Entry* entry : all.back().copies()) wanted.insert(first_generation(entry->repository));
  // A namespace may have been deleted with its claims, so the last backup that has its objects stays too.
  std::set<std::string> namespaces, weeks, months;
  for (const Entry& entry : all.back().deleted) namespaces.insert(entry.ns);
  std::map<std::string, std::string> latest;
  int own = 0;
  for (std::size_t i = all.size(); i-- > 0;) {
    bool is_needed = has_latest_copy(all[i], latest) &&
                     std::abs(made_at(all.back()) - made_at(all[i])) < kDeletedClaimSeconds;
    for (const Entry& entry : all[i].entries)
      if (!entry.claim.empty() && namespaces.erase(entry.ns) > 0) is_needed = true;
    for (const Entry* entry : all[i].copies()) {
      const std::string volume = first_generation(entry->repository);
      if (!entry->inconsistency.empty() || !wanted.contains(volume)) continue;
      is_needed = true;
      if (!retention.damaged.contains(entry->repository)) wanted.erase(volume);
    }
    if (!retention.own_clusters.contains(all[i].cluster)) continue;
    // 1 January 1970 was a Thursday, and weeks begin on Monday.
    const std::string week = std::to_string((made_at(all[i]) / kDaySeconds + 3) / 7);
    const bool is_weekly = is_last_of_period(weeks, week, retention.weekly);
    const bool is_monthly = is_last_of_period(months, all[i].time.substr(0, 7), retention.monthly);
    if (++own > retention.newest && !is_needed && !is_weekly && !is_monthly) out.push_back(i);
  }
  std::ranges::reverse(out);
  return out;
}

void keep_deleted_claims(Manifest& next, const Manifest& previous) {
  std::set<std::string> present, unclaimed;
  for (const Entry& entry : next.entries)
    (entry.claim_object.is_null() ? unclaimed : present).insert(entry.owner());
  for (const Omission& each : next.omitted) present.insert(each.owner());
  std::map<std::string, std::size_t> counts;
  const auto keep = [&](Entry entry) {
    if (entry.volume.empty() || entry.snapshot.empty() || present.contains(entry.owner())) return;
    const bool is_retained = unclaimed.contains(entry.owner());
    if (is_retained ? entry.claim_object.is_null() : entry.deleted_seconds >= kDeletedClaimSeconds) return;
    if (++counts[entry.ns] > kDeletedClaimsMax) return;
    entry.error.clear();
    present.insert(entry.owner());
    next.deleted.push_back(std::move(entry));
  };
  for (const Entry& entry : previous.entries) keep(entry);
  // Each backup counts at least a second, so that claims of different backups have different ages.
  const std::int64_t passed = std::clamp<std::int64_t>(made_at(next) - made_at(previous), 1, kAgingMax);
  for (Entry entry : previous.deleted) {
    entry.deleted_seconds = std::min(entry.deleted_seconds, kDeletedClaimSeconds) + passed;
    keep(std::move(entry));
  }
}

}  // namespace mk::backup

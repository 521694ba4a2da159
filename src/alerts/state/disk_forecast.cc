#include "state/disk_forecast.h"

#include <algorithm>
#include <cstdlib>

namespace mk::alerts {
namespace {

struct Trend {
  std::int64_t period;
  int periods;
  std::int64_t horizon;
};
constexpr Trend kTrends[] = {{2 * kHour, 3, kDay}, {kDay, 2, 7 * kDay}};
constexpr std::int64_t kHistoryLength = 2 * kDay;
constexpr std::int64_t kSteps = 1000;  // a smaller part of the capacity is no change

std::optional<std::int64_t> available_at(const DiskHistory& history, std::int64_t time) {
  std::optional<std::int64_t> out;
  for (const auto& [at, available] : history.samples)
    if (at <= time) out = available;
  return out;
}

// The least that the disk has lost in one of the periods before `now`; 0 if the history is shorter.
std::int64_t least_loss(const DiskHistory& history, const Trend& trend, std::int64_t now) {
  std::int64_t least = history.capacity;
  for (int i = 0; i < trend.periods; ++i) {
    const auto before = available_at(history, now - (i + 1) * trend.period);
    if (!before) return 0;
    least = std::min(least, *before - available_at(history, now - i * trend.period).value_or(*before));
  }
  return least;
}

}  // namespace

std::optional<std::int64_t> seconds_until_full(const DiskHistory& history, std::int64_t now) {
  const std::int64_t left =
      std::max<std::int64_t>(available_at(history, now).value_or(0) - history.capacity / 20, 0);
  for (const Trend& trend : kTrends) {
    const std::int64_t loss = least_loss(history, trend, now);
    if (loss <= 0) continue;
    const double seconds =
        static_cast<double>(left) / static_cast<double>(loss) * static_cast<double>(trend.period);
    // A forecast near the horizon would otherwise come and go.
    if (seconds < static_cast<double>(trend.horizon * (history.is_filling ? 2 : 1)))
      return static_cast<std::int64_t>(seconds);
  }
  return std::nullopt;
}

void record_disk(Ledger& ledger, const std::string& machine, DiskSpace space, std::int64_t now) {
  if (space.capacity <= 0 || space.available < 0 || space.available > space.capacity) return;
  const std::int64_t step = space.capacity / kSteps;
  const auto found = ledger.all<DiskHistory>().find(machine);
  DiskHistory history = found == ledger.all<DiskHistory>().end() ? DiskHistory() : found->second;
  // The history does not apply to a disk of another size, or after the clock has gone back. ZFS reports a
  // capacity that varies a little.
  if (history.samples.empty() || history.samples.back()[0] > now ||
      std::abs(history.capacity - space.capacity) > space.capacity / 10)
    history = {machine, {}, space.capacity, {}, false};
  auto& samples = history.samples;
  const bool has_changed = samples.empty() || std::abs(samples.back()[1] - space.available) > step;
  if (has_changed) samples.push_back({now, space.available});
  while (samples.size() > 1 && samples[1][0] <= now - kHistoryLength) samples.erase(samples.begin());
  const bool is_filling = seconds_until_full(history, now).has_value();
  if (!has_changed && is_filling == history.is_filling) return;
  history.is_filling = is_filling;
  ledger.put(std::move(history), now);
}

}  // namespace mk::alerts

#include "mk/base/quarantine.h"

#include <algorithm>
#include <atomic>
#include <mutex>

namespace mk {
namespace {

struct Quarantine {
  std::atomic<bool> has_units = false;  // every unit of work reads it
  std::mutex mutex;
  std::vector<InterruptedUnit> units;
};

Quarantine& quarantine() {
  static Quarantine state;
  return state;
}

}  // namespace

void set_quarantine(std::vector<InterruptedUnit> units) {
  const std::lock_guard lock(quarantine().mutex);
  quarantine().units = std::move(units);
  quarantine().has_units = !quarantine().units.empty();
}

bool has_quarantine() {
  return quarantine().has_units;
}

bool is_quarantined(std::string_view component, std::string_view object) {
  if (!has_quarantine()) return false;
  const std::lock_guard lock(quarantine().mutex);
  return std::ranges::any_of(quarantine().units, [&](const InterruptedUnit& unit) {
    return unit.component == component &&
           (unit.object.ends_with('/') ? object.starts_with(unit.object) : object == unit.object);
  });
}

}  // namespace mk

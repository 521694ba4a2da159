#include "health/crash_history.h"

#include <algorithm>

#include "mk/api/json.h"

namespace mk::node {
namespace {

constexpr auto kFirstPause = std::chrono::minutes(2), kLongestPause = std::chrono::minutes(32);

// The part that a crash points to, or "" if it points to none.
std::string blamed_part(const std::string& thread, const std::vector<InterruptedUnit>& suspects) {
  std::string component = suspects.empty() ? "" : suspects.front().component;
  if (thread == kControllersPart || thread == kSchedulerPart) return thread;
  if (component == kGatewayPart || component == kSchedulerPart || component == kManifestsPart)
    return component;
  for (const char* of_node : {"kubelet", "proxy", "networkpolicy", "dns"})
    if (component == of_node) return kNodePart;
  if (thread == kNodePart) return thread;
  return component.ends_with("-controller") ? kControllersPart : "";
}

}  // namespace

void CrashHistory::add_crash(const LastWork& work, rt::MonoTime now) {
  // A unit that was in work at several crashes is a likelier cause than one that happened to run once.
  std::vector<InterruptedUnit> repeated;
  std::ranges::copy_if(work.units, std::back_inserter(repeated),
                       [this](const auto& unit) { return std::ranges::count(suspects, unit) != 0; });
  suspects = repeated.empty() ? work.units : repeated;
  if (++crashes < kCrashesForSafeMode) return;

  const bool was_in_safe_mode = !paused.empty() && now < full_start;
  const std::string part = blamed_part(work.crashed_thread, suspects);
  if (was_in_safe_mode || part.empty()) {
    paused = {kControllersPart, kSchedulerPart, kNodePart, kGatewayPart, kManifestsPart};
  } else if (part == kNodePart) {
    paused = {kNodePart, kGatewayPart,
              kControllersPart};  // the controllers would evict the silent node's pods
  } else {
    paused = {part};
  }
  full_start = now + std::min(kLongestPause, kFirstPause * (1 << std::min(crashes - kCrashesForSafeMode, 8)));
}

std::string CrashHistory::to_json() const {
  api::JsonArray units;
  for (const auto& unit : suspects)
    units.push_back(api::JsonObject{{"component", unit.component}, {"object", unit.object}});
  return api::to_json(api::JsonObject{{"crashes", crashes},
                                      {"suspects", std::move(units)},
                                      {"paused", api::texts(paused)},
                                      {"fullStart", full_start.time_since_epoch().count()},
                                      {"oomKills", oom_kills}});
}

CrashHistory CrashHistory::from_json(std::string_view text) {
  const api::Json saved = api::parse_json(text).value_or(nullptr);
  CrashHistory out;
  out.crashes = static_cast<int>(api::num(saved, "crashes"));
  for (const api::Json& unit : api::list(saved, "suspects"))
    out.suspects.push_back({std::string(api::str(unit, "component")), std::string(api::str(unit, "object"))});
  for (std::string& part : api::strings(saved, "paused")) out.paused.insert(std::move(part));
  out.full_start = rt::MonoTime(rt::Duration(api::num(saved, "fullStart")));
  out.oom_kills = api::num(saved, "oomKills");
  return out;
}

}  // namespace mk::node

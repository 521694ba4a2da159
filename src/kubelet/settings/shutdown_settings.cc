#include "settings/shutdown_settings.h"

#include "mk/base/strings.h"

namespace mk::kubelet {
namespace {

constexpr std::int64_t kCriticalPriority = 2'000'000'000;
constexpr std::int64_t kSecondsMax = 1'000'000;

}  // namespace

Result<void> read_shutdown_period(const GivenFlag& given, KubeletSettings& out) {
  MK_ASSIGN(const rt::Duration period, parse_go_duration(given.value));
  if (period.count() > 0) out.shutdown_periods = {{0, period}, {kCriticalPriority, rt::Duration(0)}};
  return ok();
}

Result<void> read_critical_shutdown_period(const GivenFlag& given, KubeletSettings& out) {
  MK_ASSIGN(const rt::Duration period, parse_go_duration(given.value));
  if (period.count() == 0) return ok();
  if (out.shutdown_periods.empty() || period > out.shutdown_periods[0])
    return Error(Reason::kInvalid, "the value must not exceed the whole grace period of a shutdown");
  out.shutdown_periods[0] -= period;
  out.shutdown_periods[kCriticalPriority] = period;
  return ok();
}

Result<void> read_shutdown_priorities(const GivenFlag& given, KubeletSettings& out) {
  if (given.value.empty()) return ok();
  if (!out.shutdown_periods.empty())
    return Error(Reason::kInvalid, "periods by priority exclude a single grace period of a shutdown");
  for (const auto entry : split(given.value, ',')) {
    if (entry.empty()) continue;
    const auto parts = split(entry, '=');
    const auto priority = parse_int(parts.front()), seconds = parse_int(parts.back());
    if (parts.size() != 2 || !priority || !seconds || *seconds < 0 || *seconds > kSecondsMax)
      return Error(Reason::kInvalid, "\"" + std::string(entry) + "\" is not PRIORITY=SECONDS");
    out.shutdown_periods[*priority] = std::chrono::seconds(*seconds);
  }
  return ok();
}

api::Json report_shutdown_priorities(const KubeletSettings& settings) {
  api::JsonArray out;
  for (const auto& [priority, period] : settings.shutdown_periods)
    out.push_back(api::JsonObject{
        {"priority", priority},
        {"shutdownGracePeriodSeconds", std::chrono::duration_cast<std::chrono::seconds>(period).count()}});
  return out.empty() ? api::Json() : api::Json(std::move(out));
}

}  // namespace mk::kubelet

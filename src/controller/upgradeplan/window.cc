#include "mk/controller/plan_window.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/api/cron.h"
#include "mk/base/strings.h"

namespace mk::controller::upgradeplan {
namespace {

using std::chrono::seconds;

// "22", "22:30", "22:30:15", "10pm" or "10:30pm", as the time since midnight.
Result<seconds> time_of_day(std::string_view text, seconds otherwise) {
  if (text.empty()) return otherwise;
  const bool is_pm = text.ends_with("pm"), has_suffix = is_pm || text.ends_with("am");
  const auto parts = split(text.substr(0, text.size() - (has_suffix ? 2 : 0)), ':');
  const auto part = [&parts](std::size_t i, std::int64_t most) -> std::int64_t {
    if (i >= parts.size()) return i == 0 ? -1 : 0;
    const std::int64_t number = parts[i].size() <= 2 ? parse_int(parts[i]).value_or(-1) : -1;
    return number <= most ? number : -1;
  };
  const std::int64_t hour = part(0, has_suffix ? 12 : 23), minute = part(1, 59), second = part(2, 59);
  if (parts.size() > 3 || std::min({hour, minute, second}) < 0)
    return Error(Reason::kInvalid, fmt::format("\"{}\" is not a time such as 22:30 or 10pm", text));
  return std::chrono::hours(has_suffix ? hour % 12 + (is_pm ? 12 : 0) : hour) + std::chrono::minutes(minute) +
         seconds(second);
}

}  // namespace

// As in system-upgrade-controller, the days are calendar days, also if the window spans midnight.
Result<bool> is_in_window(const api::Object& plan, rt::WallTime now) {
  const api::Json* const window = api::find(plan.json(), "spec.window");
  if (window == nullptr) return true;
  const std::string_view zone_name = api::str(*window, "timeZone");
  MK_ASSIGN(const api::TimeZone zone, zone_name.empty()      ? api::TimeZone()
                                      : zone_name == "Local" ? api::TimeZone::local()
                                                             : api::TimeZone::load(zone_name));
  MK_ASSIGN(const seconds start, time_of_day(api::str(*window, "startTime"), seconds(0)));
  MK_ASSIGN(const seconds end, time_of_day(api::str(*window, "endTime"), std::chrono::days(1)));
  if (start == end) return Error(Reason::kInvalid, "startTime and endTime are the same");
  const api::Seconds utc = std::chrono::floor<seconds>(now), local = utc + zone.offset_at(utc);
  const auto midnight = std::chrono::floor<std::chrono::days>(local);
  const unsigned weekday = std::chrono::weekday(midnight).c_encoding();
  constexpr std::array kDays{"su", "mo", "tu", "we", "th", "fr", "sa"};
  const auto days = api::strings(*window, "days");
  const bool is_day = days.empty() || std::ranges::any_of(days, [&](const std::string& day) {
                        return day.starts_with(kDays.at(weekday)) || day == std::to_string(weekday);
                      });
  const seconds time = local - midnight;
  return is_day && (start < end ? start <= time && time <= end : start <= time || time <= end);
}

}  // namespace mk::controller::upgradeplan

#include "health/safe_mode.h"

#include "mk/base/files.h"
#include "mk/base/finding_reasons.h"
#include "mk/base/log.h"
#include "mk/base/quarantine.h"
#include "mk/base/strings.h"
#include "mk/instance/health_notes.h"

namespace mk::node {
namespace {

constexpr Log kLog("node");
constexpr auto kStableAfter = std::chrono::minutes(5);

void save_history(CrashHistory history) {
  history.oom_kills = OomKills::read();
  instance::set_health_note(instance::HealthNote::kCrashes, history.to_json());
}

}  // namespace

SafeMode::SafeMode(rt::Clock& clock, const std::string& identity, bool may_pause) : clock_(clock) {
  const std::string directory = instance::own_health_notes();
  if (directory.empty()) return;
  const auto work = record_work_in(directory + "/work");
  if (!work.ok()) {
    kLog.warn("safe mode is not available", "error", work.error().message());
    return;
  }
  const std::string saved =
      file_exists(identity) ? instance::read_own_health_note(instance::HealthNote::kCrashes) : "";
  history_ = CrashHistory::from_json(saved);
  if (!saved.empty() && (work->crashed || OomKills::read().ended(history_.oom_kills, read_oom_messages())))
    history_.add_crash(*work, clock.mono(), may_pause);
  if (history_.full_start <= clock.mono()) history_.paused.clear();
  save_history(history_);
  if (!history_.paused.empty()) announce();
  if (history_.full_start > clock.mono()) begin_quarantine();
}

std::string SafeMode::end_text() const {
  return rt::format_time(clock_.now() +
                         std::chrono::ceil<std::chrono::minutes>(history_.full_start - clock_.mono()));
}

void SafeMode::begin_quarantine() const {
  set_quarantine(history_.quarantined);
  for (const auto& [component, object] : history_.quarantined)
    problems_.report(
        component + object,
        {"", "Quarantine",
         fmt::format("mk crashed, and leaves out this work until {}: {} {}{}", end_text(), component, object,
                     object.ends_with('/') ? "*" : ""),
         Advice::next_step(AdviceStep::restart_mk(), "after you deleted or corrected that object")});
}

void SafeMode::announce() const {
  std::string text =
      fmt::format("mk crashed {} times soon after its start, and runs without these parts until {}: {}",
                  history_.crashes, end_text(), join({history_.paused.begin(), history_.paused.end()}, ", "));
  if (!history_.suspects.empty())
    text += fmt::format("; in work at the crash: {} {}", history_.suspects.front().component,
                        history_.suspects.front().object);
  kLog.error("this server starts in safe mode", "reason", text);
  problems_.report(
      "", {"", "SafeMode", text,
           Advice::next_step(AdviceStep::restart_mk(), "after you deleted or corrected that object")});
}

rt::MonoTime SafeMode::start_of(const std::string& part) const {
  return history_.paused.contains(part) ? history_.full_start : rt::MonoTime();
}

rt::Task<> SafeMode::run_part(std::string part, rt::Task<> task) const {
  if (pauses(part)) co_await clock_.sleep_until(start_of(part));
  co_await std::move(task);
}

rt::Task<> SafeMode::run(std::function<void()> resume) const {
  if (history_.crashes == 0) co_return;
  if (history_.full_start > clock_.mono()) co_await clock_.sleep_until(history_.full_start);
  set_quarantine({});
  for (const auto& [component, object] : history_.quarantined) problems_.resolve(component + object);
  if (!history_.paused.empty()) {
    kLog.info("leaving safe mode and starting all parts");
    problems_.resolve("");
    resume();
  }
  co_await clock_.sleep_for(kStableAfter);
  save_history({});
}

void SafeMode::forget_crashes() const {
  instance::set_health_note(instance::HealthNote::kCrashes, "");
}

}  // namespace mk::node

#include "schedule.h"

#include <algorithm>

namespace mk::backup {

// Restores and moves go first. No backup begins while one waits for its pods, because the application is
// down.
Schedule::Next Schedule::next(const std::vector<Job>& queue, const std::vector<bool>& due,
                              rt::MonoTime now) const {
  const auto first = [&queue](Job job) {
    return static_cast<std::size_t>(std::ranges::find(queue, job) - queue.begin());
  };
  if (first(Job::kOperation) < queue.size()) return {Action::kRequest, first(Job::kOperation)};
  if (has_news || now >= look_at) return {Action::kUnfinished};
  if (now < resume_at) return {Action::kSleep, 0, std::min(look_at, resume_at)};
  if (!keeps_turn() && first(Job::kBackup) < queue.size()) return {Action::kRequest, first(Job::kBackup)};
  for (std::size_t i = 0; !keeps_turn() && i < due.size(); ++i)
    if (due[i] && now >= backups.at(i).at) return {Action::kScheduledBackup, i};
  return {Action::kSleep, 0, std::min(look_at, now + kLookAgain)};
}

bool Schedule::must_yield(const std::vector<Job>& queue, const Unfinished& seen) const {
  return std::ranges::count(queue, Job::kOperation) > 0 || (seen != Unfinished() && seen != unfinished);
}

void Schedule::request(std::set<std::string> operations, rt::MonoTime now) {
  if (!operations.empty()) retry = {now, kPoll};
  requested.merge(operations);
  look_at = now;
}

// An attempt may download much, so it is repeated ever more rarely, or when something has changed.
bool Schedule::observe(Unfinished seen, rt::MonoTime now) {
  if (seen != unfinished) retry = {now, kPoll};
  unfinished = std::move(seen);
  if (unfinished == Unfinished()) pod_waits.clear();
  std::erase_if(requested, [this](const std::string& uid) { return !unfinished.operations.contains(uid); });
  return unfinished != Unfinished() && now >= retry.at;
}

void Schedule::after_attempt(bool has_stopped_pods, rt::MonoTime now) {
  std::erase_if(requested, [this](const std::string& uid) { return !pod_waits.contains(uid); });
  const rt::Duration longest = has_stopped_pods ? kLookAgain : std::chrono::minutes(30);
  retry.delay = pod_waits.empty() ? std::min(2 * retry.delay, longest) : kPoll;
  retry.at = now + std::max<rt::Duration>(retry.delay, 2 * kPoll);
}

void Schedule::after_backup(std::size_t destination, bool is_done, rt::MonoTime now) {
  Retry& own = backups.at(destination);
  own.delay = is_done ? kFirstRetry : std::min<rt::Duration>(2 * own.delay, std::chrono::hours(4));
  own.at = now + (is_done ? std::chrono::seconds(1) : own.delay);
}

}  // namespace mk::backup

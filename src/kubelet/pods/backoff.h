#pragma once

#include <map>
#include <optional>
#include <string>

#include "context/retry.h"
#include "mk/rt/backoff.h"
#include "mk/rt/clock.h"

namespace mk::kubelet {

// Kubernetes' restart back-off, one delay for each key: the first failure is retried at once, then 10 s
// doubling to `longest`; forgotten after 10 quiet minutes.
class Backoff {
 public:
  explicit Backoff(rt::Duration longest = kLongestRetry) : delays_(std::chrono::seconds(10), longest) {}

  // Until when `key` must wait after a failure at `since`; nullopt: it may go now.
  std::optional<rt::WallTime> wait_until(const std::string& key, rt::WallTime since, rt::WallTime now) const {
    const auto found = entries_.find(key);
    if (found == entries_.end() || since - found->second.updated > kQuiet) return std::nullopt;
    const auto until = since + delays_.after(found->second.failures);
    if (retry_is_due(until, now)) return std::nullopt;
    return until;
  }

  // An attempt follows: the next one waits longer.
  void next(const std::string& key, rt::WallTime now) {
    Entry& entry = entries_[key];
    entry.failures = now - entry.updated > kQuiet ? 1 : entry.failures + 1;
    entry.updated = now;
  }

  rt::Duration delay(const std::string& key) const {
    const auto found = entries_.find(key);
    return found == entries_.end() ? rt::Duration(0) : delays_.after(found->second.failures);
  }
  void forget(const std::string& key) { entries_.erase(key); }

 private:
  static constexpr rt::Duration kQuiet = std::chrono::minutes(10);
  struct Entry {
    int failures = 0;
    rt::WallTime updated;
  };
  rt::Backoff delays_;
  std::map<std::string, Entry> entries_;
};

}  // namespace mk::kubelet

#pragma once

#include "state/ledger.h"

namespace mk::alerts {

// One alert in a message.
struct Notice {
  enum class Kind {
    kFiring,
    kReminder,
    kResolved,
    kMissed,     // it began and ended while the receiver could not be reached
    kUnchanged,  // only for a receiver that forgets alerts which are not repeated
  };

  Kind kind;
  Alert alert;

  bool is_over() const { return kind == Kind::kResolved || kind == Kind::kMissed; }
};

struct Moment {
  std::int64_t wall;    // for records
  std::int64_t steady;  // seconds that never go back, for pauses
};

// Decides what one receiver gets next. There is no queue: a message is the difference between the alerts and
// what the receiver was told, so its size does not grow with the time for which the receiver was unreachable.
class Outbox {
 public:
  // A namespace or a node may cause a burst of messages, and then one in each interval. The second limit
  // keeps all namespaces together, with their warnings and their critical alerts, below the 250 messages a
  // day that ntfy.sh accepts.
  struct Pace {
    int burst;
    std::int64_t interval;
  };
  static constexpr Pace kOfScope{6, 2 * kHour}, kOfNamespaces{24, 20 * kMinute};

  Outbox(std::string receiver, bool needs_repeats)
      : receiver_(std::move(receiver)), needs_repeats_(needs_repeats) {}

  // The site's alerts come first, and the other scopes take turns. Empty: there is nothing to send.
  std::vector<Notice> due(const Ledger& ledger, Moment now) const;
  bool is_paused(Moment now) const { return now.steady < paused_until_; }

  void accepted(Ledger& ledger, const std::vector<Notice>& message, Moment now);
  // `retry_after` is the pause that the receiver has asked for, or 0.
  void failed(std::int64_t retry_after, Moment now);
  int failures() const { return failures_; }

 private:
  bool allows(const std::string& account, Pace pace, Moment now) const;
  void charge(const std::string& account, Pace pace, Moment now);

  std::string receiver_;
  bool needs_repeats_;
  std::map<std::string, std::int64_t> paid_off_at_;  // by account, in steady time
  std::int64_t paused_until_ = 0;
  int failures_ = 0;
};

}  // namespace mk::alerts

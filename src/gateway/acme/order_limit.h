#pragma once

#include <chrono>
#include <deque>
#include <map>
#include <string>

namespace mk::gateway {

// Limits how often each namespace orders new certificates, because all share one account's rate limits. All
// servers share this as a text. Times are Unix seconds. Pure.
class OrderLimit {
 public:
  static constexpr std::size_t kOrdersMax = 20;
  static constexpr std::int64_t kPeriod = 3600;

  // Keeps the orders of the last period. Later ones were counted by a wrong clock.
  OrderLimit(std::string_view text, std::int64_t now);

  std::chrono::seconds left(const std::string& ns) const;  // until the namespace may order again
  void count(const std::string& ns) { orders_[ns].push_back(now_); }
  std::string text() const;

 private:
  std::int64_t now_;
  std::map<std::string, std::deque<std::int64_t>> orders_;  // by namespace, the oldest first
};

}  // namespace mk::gateway

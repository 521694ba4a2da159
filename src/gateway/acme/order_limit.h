#pragma once

#include <chrono>
#include <deque>
#include <map>
#include <string>

#include "mk/rt/clock.h"

namespace mk::gateway {

// Limits how often each namespace orders new certificates, because all share one account's rate limits.
class OrderLimit {
 public:
  static constexpr std::size_t kOrdersMax = 20;
  static constexpr rt::Duration kPeriod = std::chrono::hours(1);

  // The time until the namespace may order again; not positive if it may now.
  rt::Duration wait(const std::string& ns, rt::MonoTime now) const {
    const auto found = orders_.find(ns);
    if (found == orders_.end() || found->second.size() < kOrdersMax) return rt::Duration(0);
    return found->second.front() + kPeriod - now;
  }

  void count(const std::string& ns, rt::MonoTime now) {
    std::erase_if(orders_, [now](const auto& each) { return each.second.back() + kPeriod <= now; });
    std::deque<rt::MonoTime>& times = orders_[ns];
    times.push_back(now);
    if (times.size() > kOrdersMax) times.pop_front();
  }

 private:
  std::map<std::string, std::deque<rt::MonoTime>> orders_;  // the latest ones, by namespace
};

}  // namespace mk::gateway

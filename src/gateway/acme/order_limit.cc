#include "acme/order_limit.h"

#include "mk/base/strings.h"

namespace mk::gateway {

OrderLimit::OrderLimit(std::string_view text, std::int64_t now) : now_(now) {
  for (const std::string_view line : split(text, '\n')) {
    const auto words = split(line, ' ');
    const auto time = words.size() == 2 ? parse_int(words[1]) : std::nullopt;
    if (time && *time > now - kPeriod && *time < now + kPeriod)
      orders_[std::string(words[0])].push_back(*time);
  }
}

std::chrono::seconds OrderLimit::left(const std::string& ns) const {
  const auto found = orders_.find(ns);
  if (found == orders_.end() || found->second.size() < kOrdersMax) return std::chrono::seconds(0);
  return std::chrono::seconds(found->second[found->second.size() - kOrdersMax] + kPeriod - now_);
}

// Orders take seconds and run one at a time, so those of a period always fit into a Secret.
std::string OrderLimit::text() const {
  std::string out;
  for (const auto& [ns, times] : orders_)
    for (const std::int64_t time : times) out += ns + " " + std::to_string(time) + "\n";
  return out;
}

}  // namespace mk::gateway

// Lists of client addresses, and limits for each source of requests.
#include <algorithm>
#include <unordered_map>

#include "mk/base/hash.h"
#include "mk/base/strings.h"
#include "steps/step.h"

namespace mk::gateway {
namespace {

constexpr std::size_t kSourcesMax = 65536;

using SourceOf = std::function<std::string(const Flow&)>;

Result<SourceOf> address_strategy(const spec::AddressStrategy& given) {
  MK_ASSIGN(const auto excluded, parse_ranges(given.excluded));
  const auto depth = static_cast<std::size_t>(std::max<std::int64_t>(given.depth, 0));
  const auto subnet = static_cast<int>(std::clamp<std::int64_t>(given.ipv6_subnet, 1, 128));
  const bool is_client = given.is_client;
  return SourceOf([=](const Flow& flow) {
    const auto& before = flow.forwarded_for;
    std::string out = is_client ? flow.client : flow.peer;
    if (depth > 0) {
      out = depth > before.size() ? "" : before[before.size() - depth];
    } else if (!excluded.empty()) {
      out.clear();
      for (const std::string& each : before)
        if (!net::is_in_ranges(each, excluded)) out = each;
    }
    const auto address = IpAddress::parse(out);
    return address && !address->is_v4() ? address->first_of(subnet).str() : out;
  });
}

Result<SourceOf> source_criterion(const spec::SourceCriterion& given) {
  if (!given.header.empty())
    return SourceOf(
        [header = given.header](const Flow& flow) { return std::string(flow.request.headers.get(header)); });
  if (given.is_host) return SourceOf([](const Flow& flow) { return flow.host; });
  return address_strategy(given.address);
}

// A token bucket for each source, kept as the time at which the bucket is full again.
class RateLimiter {
 public:
  RateLimiter(rt::Duration interval, std::int64_t burst)
      : interval_(interval),
        // Traefik delays a request that is early by this last term. Here it passes, at the same rate.
        tolerance_(interval * (burst - 1) +
                   std::min<rt::Duration>(interval / 2, std::chrono::milliseconds(500))) {}

  // Returns how long the source has to wait, or zero after taking a token.
  rt::Duration take(std::uint64_t source, rt::MonoTime now) {
    if (full_at_.size() >= kSourcesMax) {
      std::erase_if(full_at_, [now](const auto& each) { return each.second <= now; });
      while (full_at_.size() > kSourcesMax / 8 * 7) full_at_.erase(full_at_.begin());
    }
    rt::MonoTime& full_at = full_at_.try_emplace(source, now).first->second;
    if (full_at - now > tolerance_) return full_at - now - tolerance_;
    full_at = std::max(full_at, now) + interval_;
    return rt::Duration(0);
  }

 private:
  const rt::Duration interval_, tolerance_;
  std::unordered_map<std::uint64_t, rt::MonoTime> full_at_;
};

}  // namespace

Result<Step> make_step(const spec::AddressList& given) {
  MK_ASSIGN(const auto ranges, parse_ranges(given.ranges));
  if (ranges.empty()) return invalid("the list of source ranges is empty");
  MK_ASSIGN(const SourceOf address_of, address_strategy(given.address));
  const bool denies = given.denies;
  const auto status = given.status;
  if (status < 200 || status > 599) return invalid("rejectStatusCode is not an HTTP status");
  return Step{[=](Flow& flow) -> Verdict {
    if (net::is_in_ranges(address_of(flow), ranges) != denies) return std::nullopt;
    return plain_response(static_cast<int>(status), "Forbidden");
  }};
}

Result<Step> make_step(const spec::RateLimit& given) {
  const std::int64_t average = given.average, period = given.period_ms;
  if (average <= 0) return Step{[](Flow&) { return Verdict(); }};
  MK_ASSIGN(const SourceOf source_of, source_criterion(given.source));
  const rt::Duration interval = std::max(
      rt::Duration(std::chrono::milliseconds(period == 0 ? 1000 : period)) / average, rt::Duration(1));
  const std::int64_t burst_max = std::chrono::hours(24 * 3650) / interval;  // times must not overflow
  const auto limiter =
      std::make_shared<RateLimiter>(interval, std::clamp<std::int64_t>(given.burst, 1, burst_max));
  return Step{[=](Flow& flow) -> Verdict {
    const rt::Duration wait = limiter->take(hash64(source_of(flow), 0), flow.context.clock.mono());
    if (wait == rt::Duration(0)) return std::nullopt;
    net::Response out = plain_response(429, "Too Many Requests");
    out.headers.set("Retry-After", std::to_string(std::chrono::ceil<std::chrono::seconds>(wait).count()));
    return out;
  }};
}

Result<Step> make_step(const spec::InFlightLimit& given) {
  MK_ASSIGN(const SourceOf source_of, source_criterion(given.source));
  const auto amount = given.amount;
  const auto counts = std::make_shared<std::unordered_map<std::uint64_t, std::int64_t>>();
  return Step{[=](Flow& flow) -> Verdict {
    const std::uint64_t source = hash64(source_of(flow), 0);
    if ((counts->contains(source) ? counts->at(source) : 0) >= amount)
      return plain_response(429, "Too Many Requests");
    ++(*counts)[source];
    flow.held.emplace_back(nullptr, [counts, source](void*) {
      if (--counts->at(source) == 0) counts->erase(source);
    });
    return std::nullopt;
  }};
}

}  // namespace mk::gateway

#include "mk/proxy/virtual_ip.h"

#include "claims.h"
#include "mk/base/finding_reasons.h"
#include "mk/base/log.h"
#include "mk/base/problems.h"

namespace mk::proxy {
namespace {

constexpr Log kLog("proxy");
// Unlike the rules of a Service, the API ends with mk, so the address must expire soon after a crash.
constexpr std::chrono::seconds kVirtualIpLifetime(5);

void log_virtual_ip(const IpAddress& address, bool failed, const std::string& why) {
  if (failed)
    kLog.error("this server cannot hold the virtual IP", "address", address.str(), "why", why);
  else
    kLog.info("this server holds the virtual IP", "address", address.str());
}

}  // namespace

rt::Task<> hold_virtual_ip(rt::Clock& clock, IpAddress address, std::function<Standing()> standing) {
  const auto lan = make_lan([address](const IpAddress& each) { return each == address; }, kVirtualIpLifetime);
  Claims claims(*lan, clock.mono(), log_virtual_ip);
  const ProblemReporter problems;
  try {
    for (;;) {
      if (const std::string why = claims.complaint(address); why.empty())
        problems.resolve("");
      else
        problems.report("",
                        {"", "VirtualIPLost", "this server cannot hold the virtual IP: " + why,
                         Advice::next_step(AdviceStep::on_machine("ip neigh"),
                                           "then stop the other holder, or choose another --virtual-ip")});
      claims.set({{address, static_cast<int>(standing())}}, clock.mono());
      claims.look(clock.mono());
      co_await clock.sleep_for(Claims::kEvery);
    }
  } catch (...) {
    claims.keep_only({});
    throw;
  }
}

}  // namespace mk::proxy

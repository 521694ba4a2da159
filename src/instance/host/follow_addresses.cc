#include "mk/instance/follow_addresses.h"

#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/instance/host.h"

namespace mk::instance {
namespace {

constexpr Log kLog("node");

}  // namespace

rt::Task<> follow_addresses(rt::Clock& clock, const Options& options, const NetworkSettings& network,
                            OwnAddresses& own, std::function<rt::Task<>()> changed) {
  if (!options.node_ip.empty()) co_return;
  if (own.placeholder) {
    while (own.placeholder) {
      co_await clock.sleep_for(std::chrono::seconds(1));
      own = arrived_addresses(options, network).value_or(own);
    }
    kLog.info("this server has a network now", "address", own.advertised);
    co_await changed();
  }
  for (std::string interface = interface_of(own.node.front());;) {
    co_await clock.sleep_for(std::chrono::seconds(5));
    auto now = present_addresses(options, families_of(network.cluster), own.node, interface);
    const auto* first = address_of(now, network.service.front().family());
    if (now == own.node || first == nullptr) continue;
    kLog.info("this server's address has changed", "before", join(own.node, ", "), "now", join(now, ", "));
    if (options.advertise_address.empty()) own.advertised = *first;
    own.node = std::move(now);
    interface = interface_of(own.node.front());
    co_await changed();
  }
}

}  // namespace mk::instance

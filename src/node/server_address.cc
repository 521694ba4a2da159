#include "server_address.h"

#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/instance/host.h"
#include "mk/instance/server_files.h"

namespace mk::node {
namespace {

constexpr Log kLog("node");

}  // namespace

rt::Task<> follow_addresses(rt::Clock& clock, const instance::Options& options,
                            const instance::NetworkSettings& network, instance::OwnAddresses& own,
                            std::function<rt::Task<>()> changed) {
  if (!options.node_ip.empty()) co_return;
  if (own.placeholder) {
    while (own.placeholder) {
      co_await clock.sleep_for(std::chrono::seconds(1));
      own = instance::arrived_addresses(options, network).value_or(own);
    }
    kLog.info("this server has a network now", "address", own.advertised);
    co_await changed();
  }
  for (std::string interface = instance::interface_of(own.node.front());;) {
    co_await clock.sleep_for(std::chrono::seconds(5));
    auto now =
        instance::present_addresses(options, instance::families_of(network.cluster), own.node, interface);
    const auto* first = instance::address_of(now, network.service.front().family());
    if (now == own.node || first == nullptr) continue;
    kLog.info("this server's address has changed", "before", join(own.node, ", "), "now", join(now, ", "));
    if (options.advertise_address.empty()) own.advertised = *first;
    own.node = std::move(now);
    interface = instance::interface_of(own.node.front());
    co_await changed();
  }
}

void write_join_url(const instance::Options& options, const instance::OwnAddresses& own, int api_port) {
  const std::string& address = options.virtual_ip.empty() ? own.advertised : options.virtual_ip;
  const auto kept = instance::keep_file(options.paths().join_url(),
                                        "https://" + endpoint_text(address, api_port) + "\n", 0600);
  if (!kept.ok()) kLog.warn("cannot save the URL for the join command", "error", kept.error().message());
}

}  // namespace mk::node

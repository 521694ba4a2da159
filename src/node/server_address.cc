#include "server_address.h"

#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/instance/host.h"
#include "mk/instance/server_files.h"
#include "mk/snapshots/snapshots.h"

namespace mk::node {
namespace {

constexpr Log kLog("node");

std::string join_url_of(const instance::Options& options, const instance::OwnAddresses& own, int api_port) {
  return "https://" +
         endpoint_text(options.virtual_ip.empty() ? own.advertised : options.virtual_ip, api_port);
}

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

std::string site_name_of(const instance::Options& options) {
  constexpr std::size_t kDefaultNameMax = 64;
  return options.site_name.empty() ? snapshots::node_name_of(options).substr(0, kDefaultNameMax)
                                   : options.site_name;
}

net::ClientOptions admin_connection(const instance::Options& options, const instance::ServerFiles& files) {
  net::ClientOptions out;
  out.base_url = instance::local_api_url(options, options.https_listen_port);
  out.ca_pem = files.ca.trusted();
  out.client_certificate = files.admin;
  return out;
}

std::vector<std::string> other_api_addresses(const apiserver::Servers& servers) {
  std::vector<std::string> out;
  for (const apiserver::ServerInfo& each : servers.list())
    if (!each.self && !each.witness) out.insert(each.reachable ? out.begin() : out.end(), each.api_address);
  return out;
}

rt::Task<Result<api::Json>> describe_site(const instance::Options& options, const instance::OwnAddresses& own,
                                          int api_port) {
  co_return api::Json(
      api::JsonObject{{"name", site_name_of(options)}, {"url", join_url_of(options, own, api_port)}});
}

void write_join_url(const instance::Options& options, const instance::OwnAddresses& own, int api_port) {
  const auto kept =
      instance::keep_file(options.paths().join_url(), join_url_of(options, own, api_port) + "\n", 0600);
  if (!kept.ok()) kLog.warn("cannot save the URL for the join command", "error", kept.error().message());
}

}  // namespace mk::node

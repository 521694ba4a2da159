#include "server_address.h"

#include "mk/base/ip.h"
#include "mk/base/log.h"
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

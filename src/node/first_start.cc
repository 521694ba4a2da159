#include "first_start.h"

#include <fmt/format.h>

#include <algorithm>

#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/instance/host.h"
#include "mk/instance/network_settings.h"
#include "mk/instance/own_addresses.h"
#include "mk/instance/settings.h"
#include "mk/net/client.h"
#include "mk/pki/certificate.h"
#include "mk/pki/kubeconfig.h"
#include "mk/podnetwork/pod_network.h"
#include "mk/preflight/preflight.h"

namespace mk::node {
namespace {

constexpr int kDhcpSeconds = 10;  // router advertisements often come before the first DHCP lease

// A start that failed early has left keys and a store, but none of these files.
bool has_started_before(const instance::DataDirectory& paths) {
  return std::ranges::any_of(std::vector{paths.admin_kubeconfig(), paths.cluster_settings(),
                                         paths.joined_mark(), paths.migration_record()},
                             [](const std::string& path) { return file_exists(path); });
}

bool is_admin_kubeconfig(const std::string& path) {
  const auto config = pki::parse_kubeconfig(read_file(path).value_or(""), {}, "");
  if (!config.ok()) return false;
  const auto user = pki::parse_certificate(config->client_certificate_pem);
  return user.ok() && (user->common_name == "system:admin" || user->common_name == "mk-admin");
}

// Not kBadSetting: the service starts mk again, which succeeds once the disk is mounted.
Result<void> check_no_earlier_cluster(const instance::Options& options) {
  const instance::DataDirectory paths = options.paths();
  if (file_exists(paths.cluster_id()) || file_exists(paths.store()) ||
      !is_admin_kubeconfig(options.write_kubeconfig))
    return ok();
  return Error(
      Reason::kConflict,
      fmt::format(
          "the data directory {0} holds no cluster, but {1} is the kubeconfig of an earlier one. "
          "Mount the disk of {0}, correct --data-dir, set --join, or run `mk snapshot restore`. To create a "
          "new, empty cluster instead, delete {1}",
          options.data_dir, options.write_kubeconfig));
}

IpFamily other_family(IpFamily family) {
  return family == IpFamily::kV4 ? IpFamily::kV6 : IpFamily::kV4;
}

std::string default_address(const instance::Options& options, IpFamily family) {
  const std::string& device = options.flannel_iface;
  return device.empty() ? instance::routed_address(family) : instance::address_on(device, family);
}

bool may_choose_ipv6(const instance::Options& options) {
  const bool names_ipv4 =
      is_of(IpFamily::kV4, options.advertise_address) || is_of(IpFamily::kV4, options.virtual_ip) ||
      (instance::binds_one_address(options) && is_of(IpFamily::kV4, options.bind_address));
  return !names_ipv4 && !instance::is_given(options, "cluster-cidr") &&
         !instance::is_given(options, "service-cidr");
}

// The machine's network has the other family, and neither a route nor an address of this one.
bool lacks_family(const instance::Options& options, IpFamily family) {
  const std::string other = default_address(options, other_family(family));
  return options.node_ip.empty() && !other.empty() && default_address(options, family).empty() &&
         instance::address_on(instance::interface_of(other), family).empty();
}

// The first range of the Services decides the cluster's primary family for good.
rt::Task<Result<void>> choose_family(rt::Clock& clock, instance::Options& options) {
  MK_CO_ASSIGN(const instance::NetworkSettings given, instance::check_network(options));
  const IpFamily family = given.service.front().family();
  const char* name = words_of(family).name;
  if (!lacks_family(options, family)) co_return ok();
  if (!may_choose_ipv6(options)) {
    if (options.flannel_iface.empty() && !instance::primary_address(family).empty()) co_return ok();
    // Not kBadSetting: the service starts mk again, and the address may have arrived by then.
    co_return Error(Reason::kServiceUnavailable,
                    fmt::format("this machine has no {} address, which --service-cidr {} needs", name,
                                ranges_text(given.service)));
  }
  Log("node").info("this machine has only IPv6; waiting for an IPv4 address", "seconds", kDhcpSeconds);
  const rt::MonoTime until = clock.mono() + std::chrono::seconds(kDhcpSeconds);
  while (lacks_family(options, family) && clock.mono() < until)
    co_await clock.sleep_for(std::chrono::seconds(1));
  if (!lacks_family(options, family)) co_return ok();
  instance::use_ipv6_ranges(options);
  Log("node").info("creating an IPv6-only cluster", "cluster-cidr", options.cluster_cidr.front(),
                   "service-cidr", options.service_cidr.front());
  co_return ok();
}

Result<void> check_ranges(const instance::Options& options, const instance::NetworkSettings& network) {
  const auto devices = netlink::network_devices();
  const std::string own = options.node_ip.empty() ? default_address(options, network.service.front().family())
                                                  : options.node_ip.front();
  auto conflicts = preflight::find_range_conflicts("--service-cidr", network.service, devices, own);
  // Some CNI plugins give pods addresses of the machine's network.
  if (options.flannel_backend != podnetwork::kNetworkPlugins)
    for (auto& each : preflight::find_range_conflicts("--cluster-cidr", network.cluster, devices, own))
      conflicts.push_back(std::move(each));
  for (const preflight::RangeConflict& each : conflicts)
    if (each.hides_device)
      return Error(Failure::kBadSetting,
                   each.text + "; choose another range, or remove that device's address");
  return ok();
}

// The address itself may be one that moves between machines, but a machine with a network must have its
// family.
Result<void> check_node_ip(const instance::Options& options, const instance::NetworkSettings& network) {
  const IpFamily family = network.service.front().family();
  const std::string* address = instance::address_of(options.node_ip, family);
  if (address == nullptr || !instance::is_address(*address) || instance::reaches_itself_at(*address) ||
      !instance::primary_address(family).empty() || instance::primary_address(other_family(family)).empty())
    return ok();
  return Error(Reason::kServiceUnavailable,
               fmt::format("--node-ip {} is not an address of this machine, which has no {} address",
                           *address, words_of(family).name));
}

// Pods reach the API in the first family of the Services. Only 127.0.0.1 among the loopback addresses works.
Result<void> check_bind_address(const instance::Options& options, const instance::NetworkSettings& network) {
  const std::string& address = options.bind_address;
  const IpFamily family = network.service.front().family();
  if (!instance::binds_one_address(options) || options.disable_agent) return ok();
  if (address == "127.0.0.1" && family == IpFamily::kV4) return ok();
  const std::string& advertised = options.advertise_address;
  if (advertised != address && instance::reaches_itself_at(advertised))
    return Error(
        Failure::kBadSetting,
        fmt::format("the API does not listen at --advertise-address {}, because of --bind-address {}",
                    advertised, address));
  if (!instance::fixed_advertised_address(options, family).empty()) return ok();
  return Error(
      Failure::kBadSetting,
      fmt::format("pods cannot reach the API at --bind-address {}; with --service-cidr {} it must be an "
                  "{} address of a network device",
                  address, ranges_text(network.service), words_of(family).name));
}

// A first server that was reinstalled without --join would take the address from its site at the next gap.
rt::Task<Result<void>> check_virtual_ip_unused(rt::Clock& clock, const instance::Options& options) {
  if (options.virtual_ip.empty() || file_exists(options.paths().cluster_id())) co_return ok();
  const auto connected = co_await net::connect_tcp(clock, options.virtual_ip, options.https_listen_port,
                                                   std::chrono::seconds(1));
  if (!connected.ok()) co_return ok();
  co_return Error(
      Reason::kConflict,
      fmt::format("a cluster already answers at --virtual-ip {}. To become one of its servers, set --join "
                  "https://{} and its server token; otherwise choose another address",
                  options.virtual_ip, endpoint_text(options.virtual_ip, options.https_listen_port)));
}

}  // namespace

rt::Task<Result<void>> prepare_first_start(rt::Clock& clock, instance::Options& options) {
  if (options.is_throwaway || !options.join.empty() || has_started_before(options.paths())) co_return ok();
  MK_CO_TRY(co_await choose_family(clock, options));
  MK_CO_ASSIGN(const instance::NetworkSettings network, instance::check_network(options));
  MK_CO_TRY(check_no_earlier_cluster(options));
  MK_CO_TRY(co_await check_virtual_ip_unused(clock, options));
  MK_CO_TRY(check_ranges(options, network));
  MK_CO_TRY(check_node_ip(options, network));
  co_return check_bind_address(options, network);
}

}  // namespace mk::node

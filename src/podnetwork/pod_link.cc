#include "pod_link.h"

#include <fcntl.h>
#include <net/if.h>

#include <algorithm>
#include <cerrno>
#include <mutex>
#include <set>

#include "devices.h"
#include "mk/base/ip_set.h"
#include "mk/base/sys.h"
#include "mk/host/digest.h"
#include "names/podnetwork.h"

namespace mk::podnetwork {
namespace {

struct LinkNaming {
  std::string_view prefix;
  std::size_t digits;

  std::string name_for(const std::string& sandbox_id) const {
    return std::string(prefix) + std::string(digest_hex(sha256_digest(sandbox_id)).substr(0, digits));
  }
};

// Network managers exempt "veth*" by default or by convention.
constexpr LinkNaming kLinkNaming{firewall::kLinkPrefix, 9};
constexpr LinkNaming kFirstReleaseNaming{"mkv", 10};  // of pods that v1.37.3+mk.1 started

// A repair would take a link that is being set up for a damaged one.
std::mutex& link_mutex() {
  static std::mutex mutex;
  return mutex;
}

Result<void> route_link(Netlink& host, const LinkInfo& link, const RoutedNetwork::Plan& plan,
                        const std::vector<IpAddress>& addresses) {
  MK_TRY(start_pod_link(host, link, plan.pods()));
  for (const IpAddress& address : addresses)
    MK_TRY(host.put_route(IpSet::only(address), std::nullopt, link.index));
  return ok();
}

Result<void> add_routed_link(const RoutedNetwork::Plan& plan, const std::vector<IpAddress>& addresses,
                             const std::string& sandbox_id, int pod_namespace) {
  const std::string name = kLinkNaming.name_for(sandbox_id);
  MK_ASSIGN(Netlink host, Netlink::open());
  MK_TRY(disconnect_pod(host, sandbox_id));  // an earlier attempt may have left a link
  const std::lock_guard lock(link_mutex());
  MK_TRY(host.add_veth({name, "eth0", pod_namespace, plan.mtu, kLinkMac}));
  const auto link = host.link(name);
  if (!link) return Error(Reason::kInternalError, "the pod's link has vanished");
  return route_link(host, *link, plan, addresses);
}

// A link that has lost the bridge becomes like the others.
Result<void> repair_link(Netlink& host, LinkInfo link, const RoutedNetwork::Plan& plan,
                         const Ipam::Leases::value_type& lease) {
  if (link.master != 0) return host.set_up(link.index);
  if (link.mac != kLinkMac) {
    link.name = kLinkNaming.name_for(lease.first);
    MK_TRY(host.set_up(link.index, false));
    MK_TRY(host.set_name_and_mac(link.index, link.name, kLinkMac));
  }
  return route_link(host, link, plan, lease.second);
}

}  // namespace

std::string pod_link_name(const std::string& sandbox_id) {
  return kLinkNaming.name_for(sandbox_id);
}

Result<void> connect_pod(const RoutedNetwork::Plan& plan, const std::vector<IpAddress>& addresses,
                         const std::string& sandbox_id, const std::string& namespace_path) {
  const UniqueFd target(sys::open(namespace_path, O_RDONLY | O_CLOEXEC));
  if (!target) return sys_error("open", namespace_path);
  MK_TRY(add_routed_link(plan, addresses, sandbox_id, target.get()));
  MK_ASSIGN(Netlink pod, Netlink::open_in(namespace_path, keep_to_gateway));
  const auto inner = pod.link("eth0");
  if (!inner) return Error(Reason::kInternalError, "the pod's eth0 has vanished");
  MK_TRY(pod.set_up(inner->index));
  for (std::size_t i = 0; i < addresses.size(); ++i) {
    // The address has its range's prefix, which programs show, but no route to that range.
    const auto& pods = plan.ranges[i].pods;
    MK_TRY(pod.add_address(inner->index, {addresses[i], pods.prefix}, true));
    // A VPN client needs the first route to add its own through the gateway, and the second to keep the
    // cluster reachable when it replaces the default route.
    const IpAddress gateway = pods.at(1), everywhere = pods.address.first_of(0);
    MK_TRY(pod.put_route({gateway, words_of(pods.family()).bits}, std::nullopt, inner->index));
    MK_TRY(pod.put_route(plan.ranges[i].cluster, gateway, inner->index));
    MK_TRY(pod.put_route({everywhere, 0}, gateway, inner->index));
  }
  return ok();
}

Result<void> keep_routes_on_eth0(const RoutedNetwork::Lease& lease, const std::string& namespace_path) {
  MK_ASSIGN(Netlink pod, Netlink::open_in(namespace_path));
  const auto inner = pod.link("eth0");
  if (!inner) return Error(Reason::kInternalError, "the pod's eth0 has vanished");
  for (std::size_t i = 0; i < lease.addresses.size(); ++i) {
    const auto& ranges = lease.plan.ranges[i];
    MK_TRY(pod.put_route(ranges.services, ranges.pods.at(1), inner->index));
    MK_TRY(pod.put_source_route(lease.addresses[i], ranges.pods.at(1), inner->index));
  }
  return ok();
}

Result<void> disconnect_pod(Netlink& netlink, const std::string& sandbox_id) {
  MK_TRY(netlink.delete_link(kFirstReleaseNaming.name_for(sandbox_id)));
  return netlink.delete_link(kLinkNaming.name_for(sandbox_id));
}

bool has_lost_link(const std::string& sandbox_id) {
  const auto is_absent = [&sandbox_id](const LinkNaming& naming) {
    return ::if_nametoindex(c_string(naming.name_for(sandbox_id))) == 0 && errno == ENODEV;
  };
  return is_absent(kLinkNaming) && is_absent(kFirstReleaseNaming);
}

Result<bool> repair_pod_links(Netlink& netlink, const RoutedNetwork::Plan& plan, const Ipam::Leases& leases) {
  const std::lock_guard lock(link_mutex());
  std::map<std::string, LinkInfo> links;
  for (LinkInfo& link : netlink.links()) links[link.name] = std::move(link);
  std::set<std::pair<int, IpAddress>> routes;
  for (const auto& ranges : plan.ranges)
    for (const RouteInfo& route : netlink.all_routes(ranges.family()))
      routes.emplace(route.device, route.destination.address);
  bool repaired = false;
  for (const auto& lease : leases) {
    auto found = links.find(kLinkNaming.name_for(lease.first));
    if (found == links.end()) found = links.find(kFirstReleaseNaming.name_for(lease.first));
    if (found == links.end()) continue;
    const LinkInfo& link = found->second;
    if (link.is_up && (link.master != 0 || std::ranges::all_of(lease.second, [&](const IpAddress& each) {
                         return routes.contains({link.index, each});
                       })))
      continue;
    auto done = repair_link(netlink, link, plan, lease);
    if (!done.ok() && !has_lost_link(lease.first))
      return std::move(done).error();  // otherwise its pod has ended
    repaired |= done.ok();
  }
  const auto bridge = links.find(kBridge);
  if (bridge != links.end() && bridge->second.is_bridge && std::ranges::none_of(links, [&](const auto& each) {
        return each.second.master == bridge->second.index;
      }))
    MK_TRY(netlink.delete_link(kBridge));
  return repaired;
}

}  // namespace mk::podnetwork

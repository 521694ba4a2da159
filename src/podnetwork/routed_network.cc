#include "routed_network.h"

#include <fmt/format.h>
#include <linux/rtnetlink.h>

#include <algorithm>
#include <map>
#include <set>

#include "devices.h"
#include "mk/base/files.h"
#include "mk/base/ip_set.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/firewall/iptables.h"
#include "mk/netlink/devices.h"
#include "mk/netlink/firewall.h"
#include "mk/podnetwork/tunnel_address.h"
#include "names/podnetwork.h"
#include "pod_link.h"
#include "self_check.h"
#include "wireguard.h"

namespace mk::podnetwork {
namespace {

constexpr Log kLog("kubelet");
constexpr int kIpv6Least = 1280;   // MTU
constexpr int kLastResort = 4096;  // metric of a route

using Plan = RoutedNetwork::Plan;
using Ranges = RoutedNetwork::Ranges;

Result<Plan> make_plan(const PodNetworkConfig& config) {
  Plan out;
  for (const auto& pods : config.pods) {
    const auto* cluster = of_family(config.cluster, pods.family());
    const auto* services = of_family(config.services, pods.family());
    // A node that joined before its cluster had the family knows nothing of it until it starts again.
    if (cluster == nullptr || services == nullptr) continue;
    if (!netlink::kernel_has(pods.family()))
      return Error(Reason::kInvalid,
                   "this cluster uses IPv6, but this machine's kernel does not support it: boot without "
                   "ipv6.disable=1");
    out.ranges.push_back({pods, *cluster, *services});
  }
  if (out.ranges.empty()) return Error(Reason::kInvalid, "the node has no pod CIDR in this cluster's range");
  out.nodes = config.nodes;
  const auto* outer = of_family(out.nodes, out.ranges.front().family());
  if (outer == nullptr)
    return Error(Reason::kInvalid, std::string("this node has no ") +
                                       words_of(out.ranges.front().family()).name +
                                       " address; set --node-ip");
  out.outer = *outer;
  out.device = netlink::device_of(out.outer);
  if (out.device.empty())
    return Error(Reason::kInvalid,
                 "no interface of this node has the address " + out.outer.str() + "; set --node-ip");
  out.routed_networks = config.routed_networks;
  out.mac = vtep_mac_of(out.outer);
  out.relays = config.relays;
  out.mtu = config.mtu;
  out.direct = config.direct;
  out.encryption = config.encryption;
  return out;
}

// By which anything goes to other nodes unencrypted.
Result<void> remove_plain(Netlink& netlink) {
  for (const auto family : firewall::iptables_families())
    for (const auto& route : netlink.neighbor_routes(family))
      MK_TRY(netlink.delete_route(route.destination, route.device));
  return netlink.delete_link(kVxlan);
}

Result<void> put_vxlan(Netlink& netlink, Plan& plan) {
  if (plan.encryption == Encryption::kRequired) return remove_plain(netlink);
  // One with another address or MAC is of an earlier life of this node.
  if (const auto old = netlink.link(kVxlan); old && old->mac != plan.mac) MK_TRY(netlink.delete_link(kVxlan));
  Netlink::Vxlan vxlan;
  vxlan.name = kVxlan;
  vxlan.mac = plan.mac;
  vxlan.device = plan.device;
  vxlan.local = plan.outer;
  vxlan.mtu = plan.tunnel_mtu;
  auto added = netlink.add_vxlan(vxlan);
  plan.has_vxlan = added.ok() || !plan.direct || !added.error().is(Reason::kNotFound);
  return plan.has_vxlan ? std::move(added) : ok();
}

// Of the underlying packets. As k3s does, with WireGuard there is some to spare: many a router's line has
// less than its network.
int room_for_tunnel(const Plan& plan) {
  if (plan.encryption != Encryption::kOff) return 80;
  return plan.outer.is_v4() ? 50 : 70;
}

Result<void> put_encryption(Netlink& netlink, Plan& plan, const std::string& key_file) {
  if (plan.encryption == Encryption::kOff) return netlink.delete_link(kWireGuardDevice);
  MK_ASSIGN(plan.private_key, private_key_in(key_file));
  auto put = put_wireguard(netlink, plan);
  if (put.ok() || plan.encryption == Encryption::kRequired) return put;
  kLog.warn("other nodes encrypt pod traffic and this node cannot, so their pods cannot reach each other",
            "why", put.error().message());
  return ok();
}

// Of the node's own link, where nobody answers. Without a default route, the host would refuse to send to a
// ClusterIP before any rule could redirect it. With one, it would send the rest to the router, as it is.
std::vector<IpRange> own_routes(const Plan& plan) {
  auto out = plan.pods();
  for (const auto& ranges : plan.ranges) {
    out.push_back(ranges.services);
    if (plan.encryption != Encryption::kOff) out.push_back(ranges.cluster);
  }
  return out;
}

Result<void> put_own_routes(Netlink& netlink, const Plan& plan) {
  MK_ASSIGN(const int device, put_node_link(netlink, plan.pods(), plan.has_ipv6()));
  const auto wanted = own_routes(plan);
  for (const auto family : {IpFamily::kV4, IpFamily::kV6})
    for (const auto& route : netlink.routes(family, device))
      if (route.protocol == RTPROT_STATIC && std::ranges::none_of(wanted, [&route](const IpRange& each) {
            return each.network() == route.destination;
          }))
        MK_TRY(netlink.delete_route(route.destination, device));
  for (const IpRange& range : wanted) {
    const bool is_services = range == of_family(plan.ranges, range.family())->services;
    MK_TRY(netlink.put_route(range, std::nullopt, device, is_services ? 0 : kLastResort));
  }
  return ok();
}

// How each peer's pods of a family are reached: straight away (true) or by the VXLAN.
using Ways = std::map<IpRange, bool>;

// Leads to nodes on this one's own network straight away. Such routes to others are removed.
Result<Ways> put_neighbors(Netlink& netlink, const Plan& plan, const std::vector<PeerNode>& peers,
                           IpFamily family) {
  Ways out;
  const auto device = plan.direct ? netlink.link(plan.device) : std::nullopt;
  for (const auto& peer : peers) {
    const IpRange* pods = of_family(peer.pods, family);
    const IpAddress* node = of_family(peer.nodes, family);
    if (pods == nullptr) continue;
    out[pods->network()] = device && node != nullptr && peer.direct &&
                           netlink.put_neighbor_route(*pods, *node, device->index).ok();
  }
  for (const auto& route : netlink.neighbor_routes(family))
    if (const auto way = out.find(route.destination.network()); way == out.end() || !way->second)
      MK_TRY(netlink.delete_route(route.destination, route.device));
  return out;
}

// The VXLAN's routes and neighbours of one family: these peers' and no others.
Result<void> put_routes(Netlink& netlink, int device, const Plan& plan, const std::vector<PeerNode>& peers,
                        IpFamily family) {
  MK_ASSIGN(const Ways ways, put_neighbors(netlink, plan, peers, family));
  const auto needed = [&ways](const IpRange& pods) {
    const auto way = ways.find(pods);
    return way != ways.end() && !way->second;
  };
  for (const auto& route : netlink.routes(family, device))
    if (route.protocol != RTPROT_KERNEL && !needed(route.destination.network()))
      MK_TRY(netlink.delete_route(route.destination, device));
  for (const auto& entry : netlink.neighbors(family, device))
    if (std::none_of(ways.begin(), ways.end(),
                     [&](const auto& way) { return !way.second && way.first.address == entry.address; }))
      MK_TRY(netlink.delete_neighbor(device, entry.address));
  for (const auto& peer : peers) {
    const auto* pods = of_family(peer.pods, family);
    if (pods == nullptr || !needed(pods->network())) continue;
    MK_TRY(netlink.put_neighbor(device, pods->at(0), peer.vtep_mac));
    MK_TRY(netlink.put_route(*pods, pods->at(0), device));
  }
  return ok();
}

// Makes the kernel's tables of the VXLAN device hold these peers and no others. A device that is down has no
// socket.
Result<void> put_peers(const Plan& plan, const std::vector<PeerNode>& peers) {
  MK_ASSIGN(Netlink netlink, Netlink::open());
  if (!plan.has_vxlan) {
    for (const auto& ranges : plan.ranges) MK_TRY(put_neighbors(netlink, plan, peers, ranges.family()));
    return ok();
  }
  const auto device = netlink.link(kVxlan);
  if (!device) return Error(Reason::kServiceUnavailable, "the pod network is not configured");
  if (!peers.empty()) MK_TRY(start_tunnel(netlink, kVxlan, plan.pods()));
  std::set<std::pair<std::string, IpAddress>> hosts;
  for (const auto& peer : peers)
    hosts.emplace(peer.vtep_mac, tunnel_addresses(peer, plan.outer.family()).front());
  for (const auto& entry : netlink.forwards(device->index))
    if (hosts.count({entry.mac, entry.address}) == 0)
      MK_TRY(netlink.delete_forward(device->index, entry.mac, entry.address));
  for (const auto& [mac, host] : hosts) MK_TRY(netlink.put_forward(device->index, mac, host));
  for (const auto& ranges : plan.ranges)
    MK_TRY(put_routes(netlink, device->index, plan, peers, ranges.family()));
  return peers.empty() ? netlink.set_up(device->index, false) : ok();
}

bool is_whole(const Plan& plan, const PeerNode& peer) {
  return !peer.pods.empty() && of_family(peer.nodes, plan.outer.family()) != nullptr;
}

Way way_to_peer(const Plan& plan, const PeerNode& peer) {
  return is_whole(plan, peer) ? way_to(plan, peer) : Way::kNone;
}

std::vector<firewall::Edge> edges_of(const Plan& plan, const std::vector<PeerNode>& peers) {
  std::vector<firewall::Edge> out;
  for (const Ranges& ranges : plan.ranges) {
    const IpFamily family = ranges.family();
    firewall::Edge& edge = out.emplace_back(firewall::Edge{ranges.cluster, ranges.services, ranges.pods,
                                                           IpSet(plan.routed_networks).ranges(family)});
    edge.relays = plan.relays && plan.encryption != Encryption::kOff;
    edge.routing_device = plan.device;
    if (const IpAddress* own = of_family(plan.nodes, family)) edge.address = *own;
    for (const PeerNode& peer : peers) {
      if (way_to_peer(plan, peer) != Way::kPlain) continue;
      if (family == plan.outer.family())
        for (const IpAddress& address : tunnel_addresses(peer, family)) edge.tunnel_peers.push_back(address);
      const IpRange* pods = of_family(peer.pods, family);
      const IpAddress* node = of_family(peer.nodes, family);
      if (plan.direct && peer.direct && pods != nullptr && node != nullptr)
        edge.routing_nodes.insert(edge.routing_nodes.end(), {*pods, IpSet::only(*node)});
    }
  }
  return out;
}

bool has_routes(Netlink& netlink, int device, const std::vector<IpRange>& wanted) {
  std::set<IpRange> there;
  for (const auto family : {IpFamily::kV4, IpFamily::kV6})
    if (of_family(wanted, family) != nullptr)
      for (const auto& route : netlink.routes(family, device)) there.insert(route.destination.network());
  return std::all_of(wanted.begin(), wanted.end(),
                     [&there](const IpRange& each) { return there.count(each.network()) != 0; });
}

}  // namespace

RoutedNetwork::RoutedNetwork(rt::BlockingPool& pool, std::string data_dir)
    : pool_(pool),
      data_dir_(std::move(data_dir)),
      shared_(std::make_shared<Shared>(data_dir_ + "/network/ipam.json")) {}

rt::Task<Result<void>> RoutedNetwork::configure(PodNetworkConfig config) {
  auto work = [shared = shared_, config, folder = data_dir_ + "/network"]() -> Result<Plan> {
    MK_ASSIGN(Plan plan, make_plan(config));
    MK_ASSIGN(Netlink netlink, Netlink::open());
    // That of lo is more than a veth can have.
    const int card = std::min(netlink.link(plan.device).value_or(LinkInfo{0, 1500, ""}).mtu, 65535);
    plan.tunnel_mtu = plan.mtu == 0 ? card - room_for_tunnel(plan) : plan.mtu;
    // With host-gw, a pod learns the smaller MTU of a path that needs the tunnel.
    if (plan.mtu == 0) plan.mtu = plan.direct && plan.encryption == Encryption::kOff ? card : plan.tunnel_mtu;
    if (plan.has_ipv6() && plan.tunnel_mtu < kIpv6Least)
      return Error(Reason::kInvalid,
                   plan.device + " has room for packets of " + std::to_string(plan.tunnel_mtu) +
                       " bytes from pods, and IPv6 needs " + std::to_string(kIpv6Least) + ": raise its MTU");
    MK_ASSIGN(const std::string boot, read_file("/proc/sys/kernel/random/boot_id"));
    MK_TRY(make_dirs(folder));
    const std::lock_guard lock(shared->mutex);
    MK_TRY(shared->ipam.load(plan.pods(), std::string(trim(boot))));
    shared->ipam.reserve(config.reserved_ips);
    shared->loaded = true;
    for (const auto& owner : std::exchange(shared->released, {})) MK_TRY(shared->ipam.release(owner));
    MK_TRY(put_own_routes(netlink, plan));
    MK_TRY(put_vxlan(netlink, plan));
    MK_TRY(put_encryption(netlink, plan, folder + "/wireguard.key"));
    shared->plan = plan;
    MK_TRY(repair_pod_links(netlink, plan, shared->ipam.leases()));
    MK_TRY(shared->rules.configure(edges_of(plan, config.peers), plan.nodes));
    set_sysctls(true);
    return plan;
  };
  auto plan = co_await pool_.run(std::move(work));
  if (!plan.ok()) co_return std::move(plan).error().wrap("configure the pod network");
  pods_ = plan->pods();
  vtep_mac_ = plan->mac;
  public_key_ = plan->public_key;
  ready_ = true;
  co_return ok();
}

bool RoutedNetwork::has_addresses(const std::vector<std::string>& addresses) const {
  return std::ranges::all_of(addresses, [this](const std::string& text) {
    const auto address = IpAddress::parse(text);
    const IpRange* range = address ? of_family(pods_, address->family()) : nullptr;
    return range == nullptr || range->contains(*address);
  });
}

std::vector<IpRange> RoutedNetwork::Plan::pods() const {
  std::vector<IpRange> out;
  out.reserve(ranges.size());
  for (const auto& each : ranges) out.push_back(each.pods);
  return out;
}

rt::Task<Result<void>> RoutedNetwork::set_peers(std::vector<PeerNode> peers) {
  auto work = [shared = shared_, peers = std::move(peers)]() -> Result<void> {
    const std::lock_guard lock(shared->mutex);
    const Plan& plan = shared->plan;
    std::vector<PeerNode> plain, encrypted;
    for (const auto& peer : peers) {
      const Way way = way_to_peer(plan, peer);
      if (way != Way::kNone)
        (way == Way::kPlain ? plain : encrypted).push_back(peer);
      else if (is_whole(plan, peer) && (peer.encrypted || plan.encryption == Encryption::kRequired))
        kLog.warn("a node's pods are unreachable until both nodes can encrypt", "node", peer.name);
      else
        kLog.warn("node left out of the pod network until its data are complete and valid", "node",
                  peer.name);
    }
    MK_TRY(shared->rules.configure(edges_of(plan, plain), plan.nodes));
    if (!plan.public_key.empty()) MK_TRY(put_encrypted(plan, encrypted, shared->encrypted, shared->relaying));
    shared->encrypted = std::move(encrypted);
    shared->plain = std::move(plain);
    return plan.encryption == Encryption::kRequired ? ok() : put_peers(plan, shared->plain);
  };
  co_return co_await pool_.run(std::move(work));
}

Result<bool> RoutedNetwork::Shared::mend_links(Netlink& netlink) const {
  const auto own = netlink.link(firewall::kNodeLink), gate = netlink.link(firewall::kGateLink);
  const bool is_intact = own && gate && gate->is_up && has_routes(netlink, own->index, own_routes(plan));
  if (!is_intact) MK_TRY(put_own_routes(netlink, plan));
  MK_ASSIGN(const bool repaired, repair_pod_links(netlink, plan, ipam.leases()));
  return repaired || !is_intact;
}

// Network managers remove what they do not know, and a card that is pulled out takes the VXLAN device on it
// along.
Result<bool> RoutedNetwork::Shared::mend_vxlan(Netlink& netlink) {
  if (plan.encryption == Encryption::kRequired) return false;
  std::vector<IpRange> wanted;
  for (const auto& ranges : plan.ranges) {
    const auto near = netlink.neighbor_routes(ranges.family());
    for (const auto& peer : plain) {
      const auto* pods = of_family(peer.pods, ranges.family());
      if (pods != nullptr && std::none_of(near.begin(), near.end(), [pods](const RouteInfo& route) {
            return route.destination.network() == pods->network();
          }))
        wanted.push_back(*pods);
    }
  }
  if (!plan.has_vxlan) {
    if (wanted.empty()) return false;
    const auto routes = netlink.neighbor_routes(plan.outer.family()).size();
    MK_TRY(put_peers(plan, plain));
    return netlink.neighbor_routes(plan.outer.family()).size() > routes;
  }
  const auto tunnel = netlink.link(kVxlan);
  if (tunnel && tunnel->is_up != plain.empty() && has_routes(netlink, tunnel->index, wanted)) return false;
  // The card may be away still, or back under another name.
  plan.device = netlink::device_of(plan.outer);
  if (plan.device.empty()) return false;
  MK_TRY(rules.configure(edges_of(plan, plain), plan.nodes));
  MK_TRY(put_vxlan(netlink, plan));
  MK_TRY(put_peers(plan, plain));
  return true;
}

Result<bool> RoutedNetwork::Shared::mend_wireguard(Netlink& netlink, std::uint64_t attempt) {
  if (plan.public_key.empty()) return false;
  std::vector<IpRange> wanted;
  wanted.reserve(plan.ranges.size());
  for (const auto& ranges : plan.ranges) wanted.push_back(ranges.cluster);
  const auto tunnel = netlink.link(kWireGuardDevice);
  const bool there = tunnel && has_routes(netlink, tunnel->index, wanted);
  if (!there) MK_TRY(put_wireguard(netlink, plan));
  MK_ASSIGN(const bool changed, put_encrypted(plan, encrypted, encrypted, relaying, attempt));
  return changed || !there;
}

rt::Task<Result<void>> RoutedNetwork::mend(RepairScope scope) {
  if (!ready_) co_return ok();
  if (scope == RepairScope::kAll) ++looks_;
  auto work = [shared = shared_, scope, looks = looks_]() -> Result<bool> {
    MK_TRY(shared->rules.mend(scope));
    if (scope == RepairScope::kChangedRules) return false;
    const std::lock_guard lock(shared->mutex);
    MK_ASSIGN(Netlink netlink, Netlink::open());
    MK_ASSIGN(const bool links, shared->mend_links(netlink));
    MK_ASSIGN(const bool vxlan, shared->mend_vxlan(netlink));
    const auto relayed = shared->relaying.relayed();
    MK_ASSIGN(const bool wireguard, shared->mend_wireguard(netlink, looks));
    set_sysctls(false);  // as other programs set them too
    if (links || vxlan || wireguard)
      kLog.warn("devices or routes of the pod network were removed by another program; recreated");
    return links || vxlan || wireguard || relayed != shared->relaying.relayed();
  };
  MK_CO_ASSIGN(const bool changed, co_await pool_.run(std::move(work)));
  if (changed) ++disturbances_;
  co_return ok();
}

// The check prefers the last two addresses, which pods get last.
Result<NetworkVerdict> RoutedNetwork::Shared::check(NetworkCheckTargets targets) {
  std::unique_lock lock(mutex);
  SelfCheck check{plan, {}, plain, encrypted, relaying, std::move(targets)};
  const auto lease_and_run = [&]() -> Result<NetworkVerdict> {
    for (std::size_t i = 0; i < kCheckSandboxes.size(); ++i) {
      MK_ASSIGN(check.addresses.at(i), ipam.acquire(kCheckSandboxes.at(i), ipam.address_from_end(i).str()));
    }
    lock.unlock();
    auto verdict = run_self_check(check);
    lock.lock();
    return verdict;
  };
  auto verdict = lease_and_run();
  for (const char* id : kCheckSandboxes) MK_TRY(ipam.release(id));
  return verdict;
}

rt::Task<NetworkVerdict> RoutedNetwork::check(NetworkCheckTargets targets) {
  Result<NetworkVerdict> verdict = Error(Reason::kServiceUnavailable, missing());
  auto work = [shared = shared_, targets = std::move(targets)] { return shared->check(targets); };
  if (ready_) verdict = co_await pool_.run(std::move(work));
  if (verdict.ok()) co_return std::move(*verdict);
  co_return NetworkVerdict{NetworkVerdict::Status::kError, "NotChecked",
                           "the check cannot run: " + verdict.error().message()};
}

rt::Task<Result<void>> RoutedNetwork::tear_down() {
  ready_ = false;
  auto work = [shared = shared_, path = data_dir_ + "/network"]() -> Result<void> {
    const std::lock_guard lock(shared->mutex);
    shared->loaded = false;
    MK_ASSIGN(Netlink netlink, Netlink::open());
    MK_TRY(remove_plain(netlink));
    for (const LinkInfo& link : netlink.links())
      if (firewall::is_own_interface(link.name)) MK_TRY(netlink.delete_link(link.name));
    MK_TRY(shared->rules.tear_down());
    return remove_tree(path);
  };
  co_return co_await pool_.run(std::move(work));
}

// Callers overlap; the list made last counts.
rt::Task<Result<void>> RoutedNetwork::set_host_ports(std::vector<HostPort> ports) {
  auto work = [shared = shared_, ports = std::move(ports), turn = ++ports_turn_] {
    return shared->rules.put_host_ports(ports, turn);
  };
  co_return co_await pool_.run(std::move(work));
}

std::vector<std::string> RoutedNetwork::Lease::texts() const {
  std::vector<std::string> out;
  out.reserve(addresses.size());
  for (const auto& address : addresses) out.push_back(address.str());
  return out;
}

rt::Task<Result<RoutedNetwork::Lease>> RoutedNetwork::lease(std::string sandbox_id,
                                                            std::string preferred_ip) {
  if (!ready_)
    co_return Error(Reason::kServiceUnavailable, "network is not ready: the node has no pod CIDR yet");
  auto work = [shared = shared_, sandbox_id, preferred_ip]() -> Result<Lease> {
    const std::lock_guard lock(shared->mutex);
    MK_ASSIGN(auto addresses, shared->ipam.acquire(sandbox_id, preferred_ip));
    return Lease{shared->plan, std::move(addresses)};
  };
  co_return co_await pool_.run(std::move(work));
}

rt::Task<Result<std::vector<std::string>>> RoutedNetwork::attach(std::string sandbox_id, int pid,
                                                                 AttachedPod pod) {
  MK_CO_ASSIGN(Lease leased, co_await lease(sandbox_id, pod.preferred_ip));
  auto work = [leased = std::move(leased), sandbox_id, pid]() -> Result<std::vector<std::string>> {
    const std::string space = fmt::format("/proc/{}/ns/net", pid);
    if (auto connected = connect_pod(leased.plan, leased.addresses, sandbox_id, space); !connected.ok())
      return std::move(connected).error().wrap("connect the pod to the network");
    return leased.texts();
  };
  co_return co_await pool_.run(std::move(work));
}

// The device goes with the pod's namespace; deleting it here would block for the kernel's grace period.
bool RoutedNetwork::connects(const std::string& sandbox_id) const {
  return !has_lost_link(sandbox_id);
}

rt::Task<Result<void>> RoutedNetwork::detach(std::string sandbox_id) {
  auto work = [shared = shared_, sandbox_id]() -> Result<void> {
    // A connection that was open when its program died can keep the pod's namespace for minutes, and it
    // would go on answering for an address that another pod may have by then.
    MK_ASSIGN(Netlink netlink, Netlink::open());
    MK_TRY(disconnect_pod(netlink, sandbox_id));
    const std::lock_guard lock(shared->mutex);
    if (shared->loaded) return shared->ipam.release(sandbox_id);
    shared->released.push_back(sandbox_id);
    return ok();
  };
  co_return co_await pool_.run(std::move(work));
}

}  // namespace mk::podnetwork

#include "wireguard.h"

#include <linux/genetlink.h>
#include <linux/wireguard.h>
#include <netinet/in.h>

#include <algorithm>
#include <ctime>
#include <map>
#include <set>

#include "devices.h"
#include "mk/base/files.h"
#include "mk/base/ids.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/host/kernel_modules.h"
#include "names/podnetwork.h"

namespace mk::podnetwork {
namespace {

using Plan = RoutedNetwork::Plan;

constexpr std::uint16_t kKeepAlive = 25;  // seconds: what NAT and firewalls on the way remember at least

std::string key_bytes(const std::string& text) {
  const std::string out = base64_decode(text).value_or("");
  return out.size() == WG_KEY_LEN ? out : "";
}

// What is needed of `wg`.
class WireGuard {
 public:
  static Result<WireGuard> open() {
    MK_ASSIGN(auto netlink, netlink::NetlinkSocket::open(NETLINK_GENERIC));
    const int family = netlink.generic_family(WG_GENL_NAME);
    if (family == 0) return Error(Reason::kNotFound, "the kernel's WireGuard interface is unavailable");
    return WireGuard(std::move(netlink), family);
  }

  Result<void> set_key(const std::string& key, int port) {
    auto message = request(WG_CMD_SET_DEVICE, 0);
    message.bytes(WGDEVICE_A_PRIVATE_KEY, key);
    message.number(WGDEVICE_A_LISTEN_PORT, static_cast<std::uint16_t>(port));
    return netlink_.perform(message, "set the WireGuard key");
  }

  // By public key. `own`: the device's.
  Result<std::map<std::string, TunnelState>> peers(std::string* own = nullptr) {
    auto message = request(WG_CMD_GET_DEVICE, NLM_F_DUMP);
    std::vector<std::string> answers;
    if (const int code = netlink_.transact(message, &answers); code != 0)
      return Error(Reason::kInternalError, std::string("read WireGuard's peers: ") + std::strerror(code));
    std::map<std::string, TunnelState> out;
    for (const auto& answer : answers)
      netlink::walk_answer<genlmsghdr>(answer, [&](const rtattr* attribute) {
        if (own != nullptr && attribute->rta_type == WGDEVICE_A_PUBLIC_KEY)
          *own = netlink::payload_of(attribute);
        if ((attribute->rta_type & NLA_TYPE_MASK) == WGDEVICE_A_PEERS)
          netlink::walk_nested(attribute, [&out](const rtattr* peer) { read_peer(peer, out); });
      });
    return out;
  }

  Result<void> put(const std::string& key, const std::set<IpRange>& pods, const IpAddress* node, int port) {
    return change(key, WGPEER_F_REPLACE_ALLOWEDIPS, [&](netlink::NetlinkMessage& message) {
      if (node != nullptr) add_endpoint(message, *node, port);
      message.number(WGPEER_A_PERSISTENT_KEEPALIVE_INTERVAL, kKeepAlive);
      const auto all = message.begin(WGPEER_A_ALLOWEDIPS | NLA_F_NESTED);
      for (const auto& range : pods) {
        const auto each = message.begin(NLA_F_NESTED);
        message.number(WGALLOWEDIP_A_FAMILY, static_cast<std::uint16_t>(words_of(range.family()).number));
        message.address(WGALLOWEDIP_A_IPADDR, range.address);
        message.number(WGALLOWEDIP_A_CIDR_MASK, static_cast<std::uint8_t>(range.prefix));
        message.end(each);
      }
      message.end(all);
    });
  }

  Result<void> lead(const std::string& key, const IpAddress& node, int port) {
    return change(key, WGPEER_F_UPDATE_ONLY,
                  [&](netlink::NetlinkMessage& message) { add_endpoint(message, node, port); });
  }

  Result<void> remove(const std::string& key) {
    return change(key, WGPEER_F_REMOVE_ME, [](netlink::NetlinkMessage&) {});
  }

 private:
  WireGuard(netlink::NetlinkSocket netlink, int family) : netlink_(std::move(netlink)), family_(family) {}

  netlink::NetlinkMessage request(int command, int flags) const {
    netlink::NetlinkMessage out(family_, flags);
    out.body(genlmsghdr{static_cast<std::uint8_t>(command), WG_GENL_VERSION, 0});
    out.text(WGDEVICE_A_IFNAME, kWireGuardDevice);
    return out;
  }

  // The kernel goes on in the next message where one has no room for all ranges of a peer.
  static void read_peer(const rtattr* from, std::map<std::string, TunnelState>& out) {
    std::string key;
    TunnelState read;
    netlink::walk_nested(from, [&](const rtattr* attribute) {
      const int type = attribute->rta_type & NLA_TYPE_MASK;
      if (type == WGPEER_A_PUBLIC_KEY) key = netlink::payload_of(attribute);
      if (type == WGPEER_A_LAST_HANDSHAKE_TIME) read.handshake = netlink::number_of<std::int64_t>(attribute);
      if (type == WGPEER_A_ALLOWEDIPS)
        netlink::walk_nested(attribute, [&read](const rtattr* each) { read.pods.insert(read_range(each)); });
    });
    auto& peer = out[key];
    peer.pods.merge(read.pods);
    peer.handshake = std::max(peer.handshake, read.handshake);
  }

  static IpRange read_range(const rtattr* from) {
    IpRange out;
    netlink::walk_nested(from, [&out](const rtattr* attribute) {
      const int type = attribute->rta_type & NLA_TYPE_MASK;
      if (type == WGALLOWEDIP_A_IPADDR)
        out.address = IpAddress::from_bytes(netlink::payload_of(attribute)).value_or(IpAddress());
      if (type == WGALLOWEDIP_A_CIDR_MASK) out.prefix = netlink::number_of<std::uint8_t>(attribute);
    });
    return out;
  }

  static void add_endpoint(netlink::NetlinkMessage& message, const IpAddress& node, int port) {
    const auto number = htons(static_cast<std::uint16_t>(port));
    if (node.is_v4()) {
      sockaddr_in to{};
      to.sin_family = AF_INET;
      to.sin_port = number;
      std::copy_n(node.bytes().data(), sizeof to.sin_addr, reinterpret_cast<char*>(&to.sin_addr));
      message.number(WGPEER_A_ENDPOINT, to);
    } else {
      sockaddr_in6 to{};
      to.sin6_family = AF_INET6;
      to.sin6_port = number;
      std::copy_n(node.bytes().data(), sizeof to.sin6_addr, reinterpret_cast<char*>(&to.sin6_addr));
      message.number(WGPEER_A_ENDPOINT, to);
    }
  }

  template <class F>
  Result<void> change(const std::string& key, std::uint32_t flags, F add) {
    auto message = request(WG_CMD_SET_DEVICE, 0);
    const auto peers = message.begin(WGDEVICE_A_PEERS | NLA_F_NESTED), peer = message.begin(NLA_F_NESTED);
    message.bytes(WGPEER_A_PUBLIC_KEY, key).number(WGPEER_A_FLAGS, flags);
    add(message);
    message.end(peer);
    message.end(peers);
    return netlink_.perform(message, "update a WireGuard peer");
  }

  netlink::NetlinkSocket netlink_;
  int family_;
};

// Returns whether the set of relayed peers has changed.
bool update_relaying(const std::vector<PeerNode>& peers, const std::map<std::string, TunnelState>& present,
                     RelayChoice& relaying) {
  std::map<std::string, TunnelState> by_name;
  for (const PeerNode& peer : peers)
    if (const auto state = present.find(key_bytes(peer.public_key)); state != present.end())
      by_name.emplace(peer.name, state->second);
  const auto before = relaying.relayed();
  relaying.update(peers, by_name, RelayChoice::Clock::now(), std::time(nullptr));
  if (relaying.relayed() == before) return false;
  const std::vector names(relaying.relayed().begin(), relaying.relayed().end());
  Log("kubelet").info("the nodes that are reached through the relay have changed", "relay", relaying.relay(),
                      "nodes", join(names, ", "));
  return true;
}

struct WantedPeer {
  std::set<IpRange> pods;
  std::vector<IpAddress> addresses;
  bool is_lost = false;  // it is silent, or its Node has other addresses now
};

// By public key.
std::map<std::string, WantedPeer> wanted_peers(const Plan& plan, const std::vector<PeerNode>& peers,
                                               const std::vector<PeerNode>& before,
                                               const RelayChoice& relaying) {
  std::map<std::string, WantedPeer> out;
  const auto relay = std::ranges::find(peers, relaying.relay(), &PeerNode::name);
  std::set<IpRange> taken;  // WireGuard gives a range to one peer: the first, not each in turn
  for (const PeerNode& peer : peers) {
    WantedPeer& each = out[key_bytes(peer.public_key)];
    // A node may name the key of another one, which must still be looked for at its own addresses.
    std::ranges::copy(tunnel_addresses(peer, plan.outer.family()), std::back_inserter(each.addresses));
    const auto old = std::ranges::find(before, peer.name, &PeerNode::name);
    const bool moved = old != before.end() && (old->nodes != peer.nodes || old->external != peer.external);
    each.is_lost = moved || relaying.is_silent(peer.name);
    WantedPeer& carrier = relaying.relayed().contains(peer.name) ? out[key_bytes(relay->public_key)] : each;
    for (const auto& pods : peer.pods)
      if (taken.insert(pods.network()).second) carrier.pods.insert(pods.network());
  }
  return out;
}

}  // namespace

int wireguard_port(const Plan& plan) {
  return plan.outer.is_v4() ? 51820 : 51821;
}

Result<std::string> private_key_in(const std::string& path) {
  if (const auto there = read_file(path); there.ok() && !key_bytes(std::string(trim(*there))).empty())
    return std::string(trim(*there));
  const std::string made = base64_encode(random_bytes(WG_KEY_LEN));  // the kernel sets the bits that it wants
  MK_TRY(write_file(path, made + "\n", 0600));
  return made;
}

Result<void> put_wireguard(Netlink& netlink, Plan& plan) {
  if (!netlink.link(kWireGuardDevice)) load_kernel_module("wireguard");
  MK_TRY(netlink.put_wireguard(kWireGuardDevice, plan.tunnel_mtu));
  MK_ASSIGN(WireGuard device, WireGuard::open());
  MK_TRY(device.set_key(key_bytes(plan.private_key), wireguard_port(plan)));
  std::string own;
  MK_TRY(device.peers(&own));
  auto index = start_tunnel(netlink, kWireGuardDevice, plan.pods());
  if (!index.ok())
    return std::move(index).error().wrap("WireGuard on UDP port " + std::to_string(wireguard_port(plan)));
  for (const auto& ranges : plan.ranges) MK_TRY(netlink.put_route(ranges.cluster, std::nullopt, *index));
  plan.public_key = base64_encode(own);
  return ok();
}

// The address of a peer is where its last message came from: behind NAT there is no other. Only one that is
// silent, or has moved, is looked for where its Node says.
Result<bool> put_encrypted(const Plan& plan, const std::vector<PeerNode>& peers,
                           const std::vector<PeerNode>& before, RelayChoice& relaying,
                           std::uint64_t attempt) {
  MK_ASSIGN(WireGuard device, WireGuard::open());
  MK_ASSIGN(const auto present, device.peers());
  const bool rerouted = update_relaying(peers, present, relaying);
  const auto wanted = wanted_peers(plan, peers, before, relaying);
  const int port = wireguard_port(plan);
  bool changed = false;
  for (const auto& [key, peer] : present)
    if (wanted.count(key) == 0) {
      MK_TRY(device.remove(key));
      changed = true;
    }
  for (const auto& [key, peer] : wanted) {
    const auto there = present.find(key);
    const IpAddress* address = peer.is_lost ? &peer.addresses[attempt % peer.addresses.size()] : nullptr;
    if (there == present.end() || there->second.pods != peer.pods) {
      MK_TRY(device.put(key, peer.pods, address, port));
      changed = true;
    } else if (address != nullptr) {
      MK_TRY(device.lead(key, *address, port));
    }
  }
  return changed && !rerouted;
}

Way way_to(const Plan& plan, const PeerNode& peer) {
  // Copies of one disk have the same key, and cannot speak to each other.
  if (!plan.public_key.empty() && !key_bytes(peer.public_key).empty() && peer.public_key != plan.public_key)
    return Way::kEncrypted;
  const bool plain = plan.encryption != Encryption::kRequired && !peer.encrypted;
  return plain && !peer.vtep_mac.empty() ? Way::kPlain : Way::kNone;
}

}  // namespace mk::podnetwork

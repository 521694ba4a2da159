#include "mk/preflight/open_ports.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>

#include "mk/base/finding.h"
#include "mk/base/ip_set.h"
#include "mk/base/strings.h"
#include "mk/base/terminal_text.h"
#include "mk/firewall/interfaces.h"

namespace mk::preflight {
namespace {

using PortKey = std::pair<std::int64_t, std::string>;  // the number and the protocol

struct PortOwner {
  std::string owner, cause, hides = {};
  bool is_translated = false;
};

PortKey port_key(const api::Json& entry) {
  return {entry.at("port").to_number<std::int64_t>(), std::string(api::str(entry, "protocol"))};
}

PortOwner owner_in(const api::Json& entry) {
  return {std::string(api::str(entry, "owner")), std::string(api::str(entry, "cause"))};
}

bool covers(const api::Json& entry, const IpAddress& address) {
  return IpSet(ip_ranges(api::str(entry, "addresses"))).contains(address);
}

// Nothing if the node has closed the socket at this address.
std::optional<PortOwner> socket_owner(const api::Json& note, const PortKey& key, const IpAddress& address,
                                      const std::string& program) {
  const bool is_mk = program == api::str(note, "program") || program.starts_with("mk-");
  for (const api::Json& entry : api::list(note, "sockets"))
    if (port_key(entry) == key && (is_mk || program.empty() || api::str(entry, "cause") == "hostNetwork"))
      return covers(entry, address) ? std::optional(owner_in(entry)) : std::nullopt;
  return program.empty() ? PortOwner{"the kernel, or an unseen process", ""}
                         : PortOwner{"program " + program, ""};
}

// The card that has the address, or else one of its network, or else the first of its family.
std::optional<std::pair<std::string, IpRange>> card_towards(const IpAddress& address,
                                                            const std::vector<netlink::Device>& devices,
                                                            bool with_loopback = true) {
  std::optional<std::pair<std::string, IpRange>> out;
  int best = 0;
  for (const netlink::Device& device : devices)
    for (const auto& [range, label] : device.addresses) {
      const bool is_card = device.name != "lo" && !firewall::is_own_interface(device.name) &&
                           range.address.names_one_machine() && range.family() == address.family();
      const int rank = range.address == address && (is_card || with_loopback) ? 3
                       : !is_card                                             ? 0
                       : range.contains(address)                              ? 2
                                                                              : 1;
      if (rank <= best) continue;
      best = rank;
      out = {device.name, range};
    }
  return out;
}

// A load balancer that has one of this node's addresses has those of other nodes too, which never arrive
// here.
void add_routed_addresses(const api::Json& note, const std::vector<netlink::Device>& devices,
                          std::vector<OpenPort>& out) {
  std::set<std::tuple<std::string, std::string, PortKey>> served;
  for (const OpenPort& each : out) served.emplace(each.owner, each.cause, PortKey(each.port, each.protocol));
  std::vector<OpenPort> routed;
  for (const api::Json& entry : api::list(note, "rules")) {
    const auto range = IpRange::parse(api::str(entry, "addresses"));
    const auto [owner, cause, hides, is_translated] = owner_in(entry);
    const PortKey key = port_key(entry);
    const bool is_balancer = cause.starts_with("LoadBalancer");
    const bool is_pooled = entry.as_object().contains("pooled") && entry.at("pooled") == true;
    if (!range || range->size() != 1 || is_pooled || !(is_balancer || cause.starts_with("externalIPs")) ||
        (is_balancer && served.contains({owner, cause, key})))
      continue;
    if (const auto card = card_towards(range->address, devices);
        card && card->second.address != range->address)
      routed.push_back({{card->first,
                         {range->address, card->second.prefix},
                         key.second,
                         static_cast<int>(key.first),
                         true,
                         false},
                        owner,
                        cause,
                        ""});
  }
  std::ranges::stable_sort(routed, {}, &OpenPort::address);
  out.insert(out.end(), routed.begin(), routed.end());
}

using Admission = podnetwork::PortAdmission::Kind;

std::string firewall_clause(const podnetwork::PortAdmission& firewall) {
  switch (firewall.kind) {
    case Admission::kOpen:
      break;
    case Admission::kLimited:
      return "; the firewall admits only " + firewall.detail;
    case Admission::kBlocked:
      return firewall.is_by_input ? "; blocked by the firewall"
                                  : "; blocked by a rule of the firewall for forwarded packets";
    case Admission::kUnknown:
      return "; the firewall may block it: " + excerpt(firewall.detail);
  }
  return "";
}

}  // namespace

bool OpenPort::is_for_other_machines() const {
  return !address.address.is_loopback() && !firewall::is_own_interface(device);
}

std::vector<OpenPort> open_ports(const api::Json& note, const std::vector<netlink::Device>& devices,
                                 const std::vector<netlink::Listener>& listeners,
                                 const netlink::SocketHolders& holders) {
  std::vector<OpenPort> out;
  for (const netlink::Device& device : devices)
    for (const netlink::DeviceAddress& own : device.addresses) {
      const IpAddress& address = own.range.address;
      if (!address.names_one_machine() && !address.is_loopback()) continue;
      std::map<PortKey, PortOwner> rules, ports;
      bool is_pooled = false;
      for (const api::Json& entry : api::list(note, "rules"))
        if (covers(entry, address) && (address.is_v4() || !address.is_loopback())) {
          rules.emplace(port_key(entry), owner_in(entry));
          is_pooled |= entry.as_object().contains("pooled") && entry.at("pooled") == true;
        }
      for (const netlink::Listener& each : listeners) {
        if (is_pooled) break;  // the node rejects what no rule takes
        const bool is_group =
            each.address.family() == address.family() &&
            IpRange::parse(words_of(address.family()).multicast).value().contains(each.address);
        if (!(is_group || each.answers_at(address)) || (each.device != 0 && each.device != device.index))
          continue;
        const PortKey key(each.port, each.protocol);
        const auto holder = holders.find(each.inode);
        if (auto owner =
                socket_owner(note, key, address, holder == holders.end() ? "" : holder->second.program))
          ports.emplace(key, std::move(*owner));
      }
      for (const auto& [key, rule] : rules) ports[key] = {rule.owner, rule.cause, ports[key].owner, true};
      for (const auto& [key, each] : ports)
        out.push_back({{device.name, own.range, key.second, static_cast<int>(key.first), each.is_translated},
                       each.owner,
                       each.cause,
                       each.hides});
    }
  add_routed_addresses(note, devices, out);
  return out;
}

// An address of the pool is on the loopback device, but its packets arrive at a card.
void ask_firewall(std::vector<OpenPort>& ports) {
  const auto devices = netlink::network_devices();
  std::vector<podnetwork::ProbedPort> probed;
  std::vector<OpenPort*> asked;
  for (OpenPort& port : ports) {
    const auto card = port.device == "lo" ? card_towards(port.address.address, devices, false)
                                          : std::pair(port.device, port.address);
    if (!port.is_for_other_machines() || !card) continue;
    podnetwork::ProbedPort& arrival = probed.emplace_back(port);
    arrival.device = card->first;
    arrival.address.prefix = card->second.prefix;
    asked.push_back(&port);
  }
  auto admissions = podnetwork::probe_firewall(probed);
  for (std::size_t i = 0; i < asked.size(); ++i) asked[i]->firewall = std::move(admissions[i]);
}

api::JsonArray ports_json(const std::vector<OpenPort>& ports) {
  constexpr std::array kNames{"open", "limited", "blocked", "unknown"};
  api::JsonArray out;
  for (const OpenPort& each : ports)
    out.emplace_back(api::JsonObject{{"address", api::text(each.address.address.str())},
                                     {"interface", api::text(each.device)},
                                     {"protocol", api::text(each.protocol)},
                                     {"port", each.port},
                                     {"owner", api::text(each.owner)},
                                     {"cause", api::text(each.cause)},
                                     {"hides", api::text(each.hides)},
                                     {"firewall", kNames.at(static_cast<std::size_t>(each.firewall.kind))},
                                     {"firewallDetail", api::text(each.firewall.detail)},
                                     {"cure", api::text(each.firewall.command)}});
  return out;
}

std::string ports_text(const std::vector<OpenPort>& ports) {
  std::string out, last;
  for (const OpenPort& each : ports) {
    const std::string place = each.address.address.str() + " (" + terminal_text(each.device) + ")";
    if (place != last) out += fmt::format("{}{}\n", last.empty() ? "" : "\n", place);
    last = place;
    const std::string owner = each.owner + (each.cause.empty() ? "" : " (" + each.cause + ")") +
                              (each.hides.empty() ? "" : "; it hides " + each.hides) +
                              firewall_clause(each.firewall);
    out += fmt::format("  {:>5}/{:<4} {}\n", each.port, each.protocol,
                       replace_all(terminal_text(owner), "\n", "\\n"));
  }
  return out;
}

}  // namespace mk::preflight

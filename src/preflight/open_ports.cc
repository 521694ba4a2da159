#include "mk/preflight/open_ports.h"

#include <fmt/core.h>

#include <array>
#include <map>

#include "mk/base/finding.h"
#include "mk/base/ip_set.h"
#include "mk/base/strings.h"
#include "mk/base/terminal_text.h"
#include "mk/firewall/interfaces.h"
#include "mk/firewall/iptables.h"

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

using Admission = podnetwork::PortAdmission::Kind;

std::string firewall_clause(const podnetwork::PortAdmission& firewall) {
  switch (firewall.kind) {
    case Admission::kOpen:
      break;
    case Admission::kLimited:
      return "; the firewall admits only " + firewall.detail;
    case Admission::kBlocked:
      return "; blocked by the firewall";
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
        out.push_back({{device.name, own.range, key.second, static_cast<int>(key.first)},
                       each.owner,
                       each.cause,
                       each.hides,
                       each.is_translated});
    }
  return out;
}

void ask_firewall(std::vector<OpenPort>& ports) {
  // An address of the pool is on the loopback device, but its packets arrive at the card of its network.
  const auto devices = netlink::network_devices();
  const auto on_card = [&devices](podnetwork::ProbedPort port) {
    for (const netlink::Device& device : devices)
      for (const netlink::DeviceAddress& own : device.addresses)
        if (port.device == "lo" && device.name != "lo" && own.range.contains(port.address.address))
          port = {device.name, {port.address.address, own.range.prefix}, port.protocol, port.port};
    return port;
  };
  std::vector<podnetwork::ProbedPort> probed;
  std::vector<OpenPort*> asked;
  for (OpenPort& port : ports) {
    if (const auto arrival = on_card(port); port.is_for_other_machines() && arrival.device != "lo") {
      probed.push_back(arrival);
      asked.push_back(&port);
    }
  }
  auto admissions = podnetwork::probe_firewall(probed);
  std::map<IpFamily, bool> has_gate;
  for (std::size_t i = 0; i < asked.size(); ++i) {
    OpenPort& port = *asked[i];
    port.firewall = std::move(admissions[i]);
    // Without the gate, the input chains never see a translated port.
    if (!port.is_translated || port.firewall.kind == Admission::kOpen) continue;
    const IpFamily family = port.address.family();
    if (!has_gate.contains(family)) has_gate[family] = firewall::has_gate(family);
    if (!has_gate[family])
      port.firewall = {Admission::kUnknown, "its forwarding rules decide on this kernel"};
  }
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

#include "mk/podnetwork/firewall_probe.h"

#include <algorithm>
#include <map>

#include "firewall_model.h"
#include "mk/base/ip_set.h"
#include "mk/firewall/iptables.h"
#include "names/podnetwork.h"

namespace mk::podnetwork {
namespace {

using Admission = PortAdmission::Kind;

constexpr std::size_t kMentionedSourcesMax = 64;
constexpr int kFirstSourcePort = 15000;

struct Client {
  IpAddress address;
  std::optional<IpRange> stands_for;  // none: all networks that no rule names
};

// A stranger, a neighbour, and one client of each range that the rules name.
std::vector<Client> clients_of(const IpRange& own, std::vector<IpRange> ranges) {
  std::vector<Client> out{{IpAddress::parse(own.address.is_v4() ? "11.0.0.9" : "2000::9").value(), {}}};
  ranges.resize(std::min(ranges.size(), kMentionedSourcesMax));
  ranges.insert(ranges.begin(), own.network());
  for (const IpRange& range : ranges) {
    const auto is_special = [&](const IpAddress& address) {
      return address == own.address || std::ranges::any_of(ranges, [&](const IpRange& other) {
               return other.prefix > range.prefix && other.size() <= 2 && other.contains(address);
             });
    };
    std::uint64_t place = range.size() > 2 ? range.size() - 2 : range.size() - 1;
    while (place > 0 && is_special(range.at(place))) --place;
    if (range.at(place) != own.address) out.push_back({range.at(place), range});
  }
  return out;
}

class FirewallProber {
 public:
  FirewallProber(IpFamily family, const firewall::FirewallCopy& copy)
      : copy_(copy), mentioned_(copy.mentioned_ranges(family)), model_(family) {}

  // In an empty namespace. A published port is also probed as a socket, which shows the input chains' part.
  Result<void> run(const std::vector<netlink::Device>& devices, const std::vector<ProbedPort>& ports) {
    MK_TRY(model_.build(copy_, devices, ports));
    int next_port = kFirstSourcePort;
    for (const ProbedPort& port : ports) {
      const auto [entry, is_new] = targets_.try_emplace({port.device, port.address});
      Target& target = entry->second;
      if (is_new) target = {clients_of(port.address, mentioned_), next_port};
      if (is_new) next_port += static_cast<int>(target.clients.size());
      if (next_port > FirewallModel::kFirstTranslatedPort)
        return Error(Reason::kInvalid, "the machine has too many addresses to probe");
      for (std::size_t i = 0; i < target.clients.size(); ++i) {
        if (port.is_local) MK_TRY(model_.send(target.clients[i].address, target.port_of(i, false), port));
        if (port.is_translated) MK_TRY(model_.send(target.clients[i].address, target.port_of(i, true), port));
      }
    }
    model_.wait_for_packets();
    return ok();
  }

  PortAdmission admission(const ProbedPort& port, bool is_translated) const {
    const Target& target = targets_.at({port.device, port.address});
    const auto is_admitted = [&](std::size_t client) {
      return model_.has_arrived(target.port_of(client, is_translated), port);
    };
    const bool has_neighbour =
        target.clients.size() > 1 && target.clients[1].stands_for == port.address.network();
    if (is_admitted(0))
      return !has_neighbour || is_admitted(1)
                 ? PortAdmission()
                 : PortAdmission{Admission::kLimited, "networks other than " + port.address.network().str()};
    std::vector<IpRange> admitted;
    for (std::size_t i = 1; i < target.clients.size(); ++i)
      if (is_admitted(i)) admitted.push_back(target.clients[i].stands_for.value());
    if (admitted.empty()) return {Admission::kBlocked};
    return {Admission::kLimited, ranges_text(IpSet(admitted).ranges())};
  }

 private:
  struct Target {
    std::vector<Client> clients;
    int first_port = 0;

    // The source port tells the packets of all clients and targets apart.
    int port_of(std::size_t client, bool is_translated) const {
      return first_port + static_cast<int>(client) +
             (is_translated ? FirewallModel::kFirstTranslatedPort - kFirstSourcePort : 0);
    }
  };

  const firewall::FirewallCopy& copy_;
  const std::vector<IpRange> mentioned_;
  FirewallModel model_;
  std::map<std::pair<std::string, IpRange>, Target> targets_;
};

// Only a rule of an input chain can open one port. Other chains may deny mk's links as a whole.
void add_command(const firewall::HostFirewall& host, const ProbedPort& port, bool is_for_input,
                 PortAdmission& out) {
  using Kind = firewall::Traffic::Kind;
  const IpFamily family = port.address.family();
  out.is_by_input = is_for_input;
  for (const Kind kind :
       is_for_input ? std::vector{Kind::kToPort} : std::vector{Kind::kToGate, Kind::kForwardedFromPods})
    if (const auto found = firewall::diagnose(is_for_input ? host : host.denying_own_links(),
                                              {kind, family, "", port.port, port.protocol});
        found && out.command.empty())
      out.command = found->command;
  firewall::HostFirewall policies = host;
  std::erase_if(policies.chains, [](const firewall::ForeignChain& chain) {
    return chain.tool != firewall::ForeignChain::Tool::kNftables || !chain.denies_by_default;
  });
  const auto found =
      firewall::diagnose(policies, {Kind::kForwardedToPort, family, "", port.port, port.protocol});
  if (found && out.command.empty() && (host.depends_on(port.device) || !port.is_local))
    out.command = found->command;
}

// Fills in the results of the family's ports.
Result<void> probe_family(IpFamily family, const std::vector<ProbedPort>& ports,
                          std::vector<PortAdmission>& out) {
  const auto is_of_family = [family](const ProbedPort& port) { return port.address.family() == family; };
  if (std::ranges::none_of(ports, is_of_family) ||
      std::ranges::count(firewall::iptables_families(), family) == 0)
    return ok();
  MK_ASSIGN(const std::string saved, firewall::save_rules(family));
  const firewall::HostFirewall host = firewall::read_host_firewall(family, saved);
  if (host.chains.empty()) return ok();
  MK_ASSIGN(const firewall::FirewallCopy copy, firewall::copy_firewall(family, host, saved));
  std::vector<ProbedPort> probed = ports;
  std::erase_if(probed,
                [&](const ProbedPort& port) { return !is_of_family(port) || port.protocol == "sctp"; });
  const auto devices = netlink::network_devices();
  MK_ASSIGN(const NetworkNamespace space, NetworkNamespace::create());
  FirewallProber prober(family, copy);
  Result<void> done = ok();
  MK_TRY(in_network_namespace(space.path(), [&] { done = prober.run(devices, probed); }));
  MK_TRY(std::move(done));
  for (std::size_t i = 0; i < ports.size(); ++i) {
    const ProbedPort& port = ports[i];
    if (!is_of_family(port)) continue;
    if (port.protocol == "sctp") {
      if (host.denies_connections()) out[i] = {Admission::kUnknown, "mk does not probe SCTP"};
      continue;
    }
    out[i] = prober.admission(port, port.is_translated);
    if (out[i].kind != Admission::kOpen)
      add_command(host, port, port.is_local && prober.admission(port, false).kind != Admission::kOpen,
                  out[i]);
  }
  return ok();
}

}  // namespace

bool can_return_to_cards() {
  const auto space = NetworkNamespace::create();
  auto netlink = space.ok() ? Netlink::open_in(space->path()) : space.error();
  const int loopback = 1;
  return netlink.ok() && netlink->set_card_returns(loopback, IpFamily::kV4, {{"lo", loopback}}).ok();
}

std::vector<PortAdmission> probe_firewall(const std::vector<ProbedPort>& ports) {
  std::vector<PortAdmission> out(ports.size());
  for (const IpFamily family : {IpFamily::kV4, IpFamily::kV6})
    if (const auto done = probe_family(family, ports, out); !done.ok())
      for (std::size_t i = 0; i < ports.size(); ++i)
        if (ports[i].address.family() == family) out[i] = {Admission::kUnknown, done.error().message()};
  return out;
}

}  // namespace mk::podnetwork

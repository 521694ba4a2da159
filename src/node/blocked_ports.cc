#include "blocked_ports.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/base/finding_reasons.h"
#include "mk/base/strings.h"
#include "mk/instance/health_notes.h"

namespace mk::node {
namespace {

using preflight::OpenPort;

constexpr std::size_t kBlockedPortsMax = 20;  // findings

bool is_node_port(const OpenPort& port) {
  return port.cause.starts_with("nodePort");
}

std::vector<OpenPort> published_ports(const std::string& note) {
  std::vector<OpenPort> out =
      preflight::open_ports(api::parse_json(note, own_data()).value_or(nullptr), netlink::network_devices(),
                            netlink::listeners().value_or(std::vector<netlink::Listener>()), {});
  std::erase_if(out, [](const OpenPort& port) {
    return !port.is_for_other_machines() ||
           !(port.is_translated || port.owner == "the gateway" || port.cause == "hostNetwork");
  });
  return out;
}

}  // namespace

std::map<std::string, Finding> blocked_port_findings(const std::vector<OpenPort>& ports) {
  const auto key_of = [](const OpenPort& port) { return port.name() + " of " + excerpt(port.owner); };
  std::set<std::string> admitted, have_other_ways;
  for (const OpenPort& port : ports) {
    if (port.firewall.kind != podnetwork::PortAdmission::Kind::kBlocked) admitted.insert(key_of(port));
    if (!is_node_port(port)) have_other_ways.insert(port.owner);
  }
  std::map<std::string, Finding> out;
  for (const OpenPort& port : ports) {
    if (admitted.contains(key_of(port)) || (is_node_port(port) && have_other_ways.contains(port.owner)) ||
        out.size() == kBlockedPortsMax)
      continue;
    const Advice advice =
        port.firewall.command.empty()
            ? Advice::next_step(AdviceStep::on_machine("mk status --ports"),
                                "then let the firewall forward packets to the pod's address and port")
            : Advice::decision({{AdviceStep::Kind::kMachine, port.firewall.command}},
                               "if other machines should reach that port");
    out.try_emplace(key_of(port), "", FindingReason("PortBlocked"),
                    fmt::format("the firewall of this machine blocks port {} ({})", key_of(port), port.cause),
                    advice.on("that machine"));
  }
  return out;
}

rt::Task<> BlockedPorts::check(rt::BlockingPool& pool, std::uint64_t firewall_changes) {
  std::string note = instance::read_own_health_note(instance::HealthNote::kPorts);
  std::string inputs = note + std::to_string(firewall_changes);
  for (const netlink::Device& device : netlink::network_devices())
    for (const netlink::DeviceAddress& each : device.addresses) inputs += device.name + each.range.str();
  if (inputs == probed_) co_return;
  auto probe = [note = std::move(note)] {
    std::vector<OpenPort> ports = published_ports(note);
    preflight::ask_firewall(ports);
    return blocked_port_findings(ports);
  };
  const std::map<std::string, Finding> findings = co_await pool.run(std::move(probe));
  probed_ = std::move(inputs);
  for (const std::string& key : std::exchange(reported_, {}))
    if (!findings.contains(key)) problems_.resolve(key);
  for (const auto& [key, finding] : findings) {
    problems_.report(key, finding);
    reported_.insert(key);
  }
}

}  // namespace mk::node

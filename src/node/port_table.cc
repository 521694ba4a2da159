#include "port_table.h"

#include <fmt/core.h>

#include "mk/api/json.h"
#include "mk/api/views/corev1.h"
#include "mk/base/c_string.h"
#include "mk/base/files.h"
#include "mk/base/finding_reasons.h"
#include "mk/base/strings.h"
#include "mk/instance/health_notes.h"
#include "mk/instance/published_addresses.h"

namespace mk::node {
namespace {

const char* protocol_of(gateway::SocketPort port) {
  return port.is_udp ? "udp" : "tcp";
}

Advice show_ports(const std::string& then) {
  return Advice::next_step(AdviceStep::on_machine("mk status --ports"), then).on("that machine");
}

}  // namespace

bool PortTable::read_addresses() {
  if (options_.publish_addresses.empty()) return false;
  auto now = instance::published_addresses(options_.publish_addresses, netlink::network_devices());
  if (now.idle_entries.empty())
    problems_.resolve("interfaces");
  else
    problems_.report("interfaces",
                     {"", "AddressNotPublished",
                      "publish-addresses names " + join(now.idle_entries, ", ") +
                          ", but this machine has no address there, so nothing is published there",
                      show_ports("then correct the setting, or connect the interface")});
  return std::exchange(published_, now.addresses) != now.addresses;
}

void PortTable::reset(std::vector<OwnPort> own, std::vector<IpRange> cluster_cidr) {
  own_ = std::move(own);
  for (IpRange& each : cluster_cidr) each.prefix = 0;
  pod_families_ = IpSet(std::move(cluster_cidr));
  services_.clear();
  pods_.clear();
  is_changed_ = true;
}

void PortTable::see_service(const api::Key& service, std::vector<proxy::Frontend> frontends) {
  if (frontends.empty())
    is_changed_ |= services_.erase(service) > 0;
  else
    is_changed_ |= std::exchange(services_[service], frontends) != frontends;
}

void PortTable::see_gateway(std::vector<gateway::SocketPort> ports) {
  is_changed_ |= std::exchange(gateway_, ports) != ports;
  write_note();
}

bool PortTable::see_pod(const api::Object& before, const api::Object& after) {
  namespace corev1 = api::corev1;
  const corev1::Pod pod(after);
  const bool has_ended = pod.status().phase() == corev1::PodPhase::kSucceeded ||
                         pod.status().phase() == corev1::PodPhase::kFailed;
  std::vector<PodPort> ports;
  for (const auto containers : {pod.spec().containers(), pod.spec().init_containers()})
    for (const auto container : containers)
      for (const auto port : container.ports()) {
        const auto address = IpAddress::parse(port.host_ip());
        if (port.host_port() > 0 && !has_ended)
          ports.push_back(
              {to_lower(port.protocol().value_or(corev1::Protocol::kTcp).text()),
               static_cast<int>(port.host_port()),
               address && *address != address->first_of(0) ? IpSet({IpSet::only(*address)}) : IpSet::all(),
               pod.spec().host_network()});
      }
  const api::Key key = (after ? after : before).key();
  const bool is_same_pod = before.uid() == after.uid();  // a pod's ports cannot change
  if (ports.empty() ? pods_.erase(key) == 0
                    : !pods_.insert_or_assign(key, std::move(ports)).second && is_same_pod)
    return false;
  is_changed_ = true;
  write_note();
  return true;
}

std::string PortTable::pod_with(gateway::SocketPort port) const {
  for (const auto& [pod, ports] : pods_)
    for (const PodPort& each : ports)
      if (each.is_own_socket && each.port == port.number && each.protocol == protocol_of(port))
        return pod.str();
  return "";
}

std::string PortTable::holder_of(const netlink::Listener& listener) {
  if (!holders_.contains(listener.inode)) holders_ = netlink::socket_holders();
  return excerpt(holders_[listener.inode].program);
}

std::string PortTable::program_with(gateway::SocketPort port) {
  for (const netlink::Listener& each : netlink::listeners().value_or(std::vector<netlink::Listener>()))
    if (each.port == port.number && each.protocol == protocol_of(port)) return holder_of(each);
  return "";
}

// The rules are in the order in which a packet meets them. The sockets get what no rule has taken.
void PortTable::write_note() {
  if (!std::exchange(is_changed_, false)) return;
  api::JsonArray rules, sockets;
  const auto add = [](api::JsonArray& list, const OwnPort& port, const IpSet& addresses,
                      bool is_pooled = false) {
    list.emplace_back(api::JsonObject{{"protocol", api::text(port.protocol)},
                                      {"port", port.port},
                                      {"addresses", api::text(ranges_text(addresses.ranges()))},
                                      {"pooled", is_pooled},
                                      {"owner", api::text(port.owner)},
                                      {"cause", api::text(port.cause)}});
  };
  using Kind = proxy::Frontend::Kind;
  for (const bool node_ports : {false, true})
    for (const auto& [service, frontends] : services_)
      for (const proxy::Frontend& each : frontends)
        if ((each.kind == Kind::kNodePort) == node_ports)
          add(each.kind == Kind::kHealthCheck ? sockets : rules,
              {each.protocol, each.port, "service " + service.str(),
               each.field() + std::string(each.has_endpoints ? "" : ", without endpoints")},
              each.addresses, each.is_pooled);
  for (const gateway::SocketPort each : gateway_)
    add(sockets, {protocol_of(each), each.number, "the gateway", "Ingresses and routes"},
        each.is_closed ? IpSet(ip_ranges("127.0.0.0/8,::1/128")) : published_);
  for (const auto& [pod, ports] : pods_)
    for (const PodPort& each : ports)
      add(each.is_own_socket ? sockets : rules,
          {each.protocol, each.port, "pod " + pod.str(), each.is_own_socket ? "hostNetwork" : "hostPort"},
          each.is_own_socket ? IpSet::all()
                             : each.addresses.intersection(published_).intersection(pod_families_));
  for (const OwnPort& each : own_) add(sockets, each, IpSet::all());
  instance::set_health_note(
      instance::HealthNote::kPorts,
      api::to_json(api::JsonObject{{"program", api::text(trim(read_file("/proc/self/comm").value_or("")))},
                                   {"rules", std::move(rules)},
                                   {"sockets", std::move(sockets)}}));
}

void PortTable::check_frontend(const api::Key& service, const proxy::Frontend& frontend, const IpRange& own,
                               const std::vector<netlink::Listener>& listeners, const Warn& warn) {
  // A pool address in the node's network counts as its own, because the node could announce it.
  const IpAddress& address =
      frontend.is_pooled && own.contains(*frontend.requested) ? *frontend.requested : own.address;
  const auto where = [&] { return frontend.protocol + " " + endpoint_text(address.str(), frontend.port); };
  const auto report = [&](const FindingReason& reason, const std::string& what, const char* then) {
    const Finding finding("", reason, what, show_ports(then));
    const std::string key = service.str() + " " + finding.reason;
    if (!still_reported_.insert(key).second) return;
    problems_.report(key, finding);
    if (!reported_.contains(key)) warn(service, c_string(finding.reason), what);
  };
  if (frontend.requested == address && !frontend.addresses.contains(address))
    return report(
        "AddressNotPublished",
        fmt::format("the Service {} does not answer on this node at {}, which is outside publish-addresses",
                    service.str(), where()),
        "then change the setting, or the Service's addresses");
  const auto is_its_port = [&frontend](gateway::SocketPort each) {
    return each.number == frontend.port && protocol_of(each) == frontend.protocol;
  };
  // The gateway reports the loss of its own ports.
  if (!frontend.addresses.contains(address) || !frontend.may_hide ||
      std::ranges::any_of(gateway_, is_its_port))
    return;
  for (const netlink::Listener& each : listeners)
    if (each.port == frontend.port && each.protocol == frontend.protocol && each.answers_at(address))
      return report("HostListenerHidden",
                    fmt::format("the Service {} takes the connections to {}, where the program {} listens",
                                service.str(), where(), quoted_text(holder_of(each))),
                    "then give the Service another port, or keep the program from listening at that address");
}

void PortTable::check(const Warn& warn) {
  if (!services_.empty()) {
    const auto listeners = netlink::listeners().value_or(std::vector<netlink::Listener>());
    for (const netlink::Device& device : netlink::network_devices())
      for (const netlink::DeviceAddress& each : device.addresses) {
        if (!each.range.address.names_one_machine()) continue;
        for (const auto& [service, frontends] : services_)
          for (const proxy::Frontend& frontend : frontends)
            check_frontend(service, frontend, each.range, listeners, warn);
      }
  }
  for (const auto& [pod, ports] : pods_)
    for (const PodPort& each : ports)
      if (!each.is_own_socket && each.addresses != IpSet::all() &&
          each.addresses.intersection(published_).ranges().empty() &&
          still_reported_.insert("pod " + pod.str()).second)
        problems_.report("pod " + pod.str(),
                         {"", "AddressNotPublished",
                          fmt::format("the pod {} does not answer at its hostPort {}, because its hostIP is "
                                      "outside publish-addresses",
                                      pod.str(), each.port),
                          show_ports("then change the setting, or the pod's hostIP")});
  for (const std::string& key : reported_)
    if (!still_reported_.contains(key)) problems_.resolve(key);
  reported_ = std::exchange(still_reported_, {});
}

}  // namespace mk::node

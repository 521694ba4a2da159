#include <fmt/core.h>

#include <algorithm>

#include "file/service.h"
#include "mk/api/validation.h"
#include "mk/base/crc32c.h"
#include "mk/base/ip.h"
#include "mk/base/strings.h"

namespace mk::compose {
namespace {

struct PortRange {
  int first = 0, last = 0;

  static std::optional<PortRange> parse(std::string_view text) {
    const auto [low, high] = cut_at(text, "-");
    const std::int64_t first = parse_int(low).value_or(-1);
    const std::int64_t last = text.find('-') == std::string_view::npos ? first : parse_int(high).value_or(-1);
    if (first < 0 || last < first || last > 65535) return std::nullopt;
    return PortRange{static_cast<int>(first), static_cast<int>(last)};
  }
};

struct WrittenPort {
  std::string address, published, target, protocol;
};

// "[ADDRESS:][PUBLISHED:]TARGET[/PROTOCOL]", in which an IPv6 address may lack its brackets.
WrittenPort split_port(std::string text) {
  const auto take_last = [&text] {
    const std::size_t colon = text.rfind(':');
    std::string last = text.substr(colon + 1);
    text.resize(colon == std::string::npos ? 0 : colon);
    return last;
  };
  WrittenPort out;
  std::tie(out.target, out.protocol) = cut_at(take_last(), "/");
  out.published = take_last();
  out.address = text;
  return out;
}

std::optional<IpAddress> address_in(std::string text) {
  if (text.starts_with('[') && text.ends_with(']')) text = text.substr(1, text.size() - 2);
  return IpAddress::parse(text);
}

// Docker takes any free port. This one lies above those of outgoing connections, and is the same in each run.
int chosen_port(const ServiceKeys& keys, int target) {
  constexpr unsigned kFirst = 61000, kCount = 65536 - kFirst;
  const unsigned start = crc32c(fmt::format("{}/{}", keys.project, keys.service.name));
  return static_cast<int>(kFirst + (start + static_cast<unsigned>(target)) % kCount);
}

enum class PortUse : std::uint8_t { kExposed, kPublished };

void add_ports(const ServiceKeys& keys, const Node& entry, WrittenPort written, PortUse use) {
  std::ranges::transform(written.protocol, written.protocol.begin(), ::toupper);
  if (written.protocol.empty()) written.protocol = "TCP";
  const auto targets = PortRange::parse(written.target);
  const auto published = PortRange::parse(written.published.empty() ? "0" : written.published);
  const auto address = written.address.empty() ? IpAddress() : address_in(written.address);
  const bool is_known = written.protocol == "TCP" || written.protocol == "UDP" || written.protocol == "SCTP";
  if (!targets || targets->first == 0 || !published || !address || !is_known)
    return keys.read.refuse(entry, "a port must have the form [ADDRESS:][PUBLISHED:]TARGET[/PROTOCOL]");
  const int more = targets->last - targets->first;
  if (more > 0 && published->first != 0 && published->last - published->first != more)
    return keys.read.refuse(entry, "both ranges of the port must have the same size");
  if (!address->is_v4() && address->is_loopback())
    return keys.read.refuse(entry, "mk cannot publish a port at ::1; use 127.0.0.1");
  if (keys.service.ports.size() + static_cast<std::size_t>(more) >= kPortsMax)
    return keys.read.refuse(entry,
                            fmt::format("a service may have {} ports; use `network_mode: host`", kPortsMax));
  for (int i = 0; i <= more; ++i) {
    Port port{*address == IpAddress() ? "" : address->str(), 0, targets->first + i, written.protocol};
    if (use == PortUse::kPublished)
      port.published = published->first == 0 ? chosen_port(keys, port.target) : published->first + i;
    keys.service.ports.insert(std::move(port));
  }
}

void read_ports(const ServiceKeys& keys, bool may_publish) {
  auto& [read, node, project, service, pod, container] = keys;
  for (const Node& entry : read.list(node["expose"])) {
    const auto [target, protocol] = cut_at(read.text(entry), "/");
    add_ports(keys, entry, {"", "", target, protocol}, PortUse::kExposed);
  }
  if (!may_publish) return read.pass_over(node, {"ports"}, "Docker publishes none on this network either");
  for (const Node& entry : read.list(node["ports"])) {
    // These only describe the port, or are for Swarm.
    for (const char* key : {"name", "app_protocol", "mode"}) read.text(entry[key]);
    const WrittenPort written = entry.kind != Node::Kind::kMap
                                    ? split_port(read.text(entry))
                                    : WrittenPort{read.text(entry["host_ip"]), read.text(entry["published"]),
                                                  read.text(entry["target"]), read.text(entry["protocol"])};
    add_ports(keys, entry, written, PortUse::kPublished);
  }
}

// Returns whether the network is internal.
bool read_network_definition(Reader& read, const Node& entry) {
  const Node& network = read.map(entry);
  if (const Node& external = network["external"]; external.kind == Node::Kind::kMap || read.flag(external))
    read.refuse(
        external,
        "projects share no network on mk; remove `external`. An Ingress replaces a shared proxy, and a "
        "published port serves other projects");
  if (const std::string& driver = read.text(network["driver"]); !driver.empty() && driver != "bridge")
    read.refuse(network,
                "mk has only the driver bridge; for an address on the LAN, use `network_mode: host`");
  if (const Node& ipv4 = network["enable_ipv4"]; !read.flag(ipv4, true))
    read.refuse(ipv4, "pods have the address families of the cluster; remove `enable_ipv4`");
  read.pass_over(network, {"name"}, "no other project can join the network");
  read.pass_over(network, {"ipam", "enable_ipv6"}, "pods have the addresses of the cluster");
  read.pass_over(network, {"attachable", "labels"});
  const Node& options = read.map(network["driver_opts"]);
  read.pass_over(options, {"com.docker.network.bridge.name", "com.docker.network.driver.mtu",
                           "com.docker.network.enable_ipv6"});
  return read.flag(network["internal"]);
}

void read_networks(const ServiceKeys& keys, std::set<std::string>& internal) {
  auto& [read, node, project, service, pod, container] = keys;
  const auto join_network = [&keys, &internal](const std::string& name, const Node& user) {
    keys.service.networks.insert(name);
    const Node* definition = keys.read.definition("networks", name, user);
    if (definition != nullptr && read_network_definition(keys.read, *definition)) internal.insert(name);
  };
  const std::vector<Node>& entries = read.entries(node["networks"]);
  for (const Node& entry : entries) {
    join_network(entry.key, entry);
    for (const Node& alias : read.list(read.map(entry)["aliases"])) service.aliases.insert(read.text(alias));
    read.pass_over(entry, {"priority", "gw_priority"});
  }
  const Node& mode = node["network_mode"];
  const std::string& word = read.text(mode);
  service.has_host_network = word == "host";
  if (service.has_host_network) pod.host_network().set(true);
  if (word.empty() && entries.empty()) join_network("default", node);
  if (word == "bridge" || word == "default") service.networks.insert("docker-bridge");
  if (!word.empty() && !entries.empty())
    read.refuse(mode, "`network_mode` and `networks` exclude each other");
  if (!word.empty() && word != "host" && word != "none" && service.networks.empty())
    read.refuse(
        mode,
        "`network_mode` can be host, bridge or none. For containers that share a network, run `mk compose "
        "convert` without the key, and put them into one pod");
}

void read_names(const ServiceKeys& keys) {
  auto& [read, node, project, service, pod, container] = keys;
  const std::string& container_name = read.text(node["container_name"]);
  service.aliases.insert({service.name, container_name.empty() ? fmt::format("{}-{}-1", project, service.name)
                                                               : container_name});
  const std::string& hostname = read.text(node["hostname"]);
  if (hostname.empty()) return;
  if (service.has_host_network)
    return read.pass_over(node, {"hostname"}, "on the host's network, a container has the host's name");
  service.aliases.insert(hostname);
  if (api::check_dns1123_label(hostname).empty())
    pod.hostname().set(hostname);
  else if (api::docker::is_host_name(hostname) && hostname.size() <= 64)
    service.options.hostname = hostname;
  else
    read.refuse(node["hostname"],
                "`hostname` must have at most 64 letters, digits, dots, dashes and underscores");
}

void read_extra_hosts(const ServiceKeys& keys) {
  auto& [read, node, project, service, pod, container] = keys;
  std::map<std::string, std::set<std::string>> names;  // by address
  for (const Node& entry : read.list(node["extra_hosts"])) {
    const std::string& text = read.text(entry);
    const auto [name, value] = cut_at(text, text.find('=') == std::string::npos ? ":" : "=");
    const auto address = address_in(value);
    if (value == "host-gateway" && api::docker::is_host_name(name))
      service.options.node_names.push_back(name);
    else if (address && api::check_dns1123_subdomain(to_lower(name)).empty())
      names[address->str()].insert(to_lower(name));
    else
      read.refuse(
          entry,
          "an extra host must have the form NAME=ADDRESS, with a name of letters, digits, dots and dashes");
  }
  for (const auto& [address, hosts] : names) {
    const auto alias = pod.host_aliases().append();
    alias.ip().set(address);
    for (const std::string& host : hosts) alias.hostnames().append().set(host);
  }
}

void read_resolver(const ServiceKeys& keys) {
  auto& [read, node, project, service, pod, container] = keys;
  std::set<std::string> servers;
  for (const Node& server : read.list(node["dns"]))
    if (servers.insert(read.text(server)).second) pod.dns_config().nameservers().append().set(server.text);
  if (!servers.empty()) pod.dns_policy().set(corev1::DNSPolicy::kNone);
  // Docker's resolver would still answer for the other services.
  if (!servers.empty() && !service.has_host_network && read.root["services"].children.size() > 1)
    read.refuse(node["dns"],
                "with its own `dns`, the service would not find the others; remove the key, and set the "
                "node's name servers instead");
  for (const Node& domain : read.list(node["dns_search"]))
    pod.dns_config().searches().append().set(read.text(domain));
  for (const Node& each : read.list(node["dns_opt"])) {
    const auto [name, value] = cut_at(read.text(each), ":");
    const auto option = pod.dns_config().options().append();
    option.name().set(name);
    if (!value.empty()) option.value().set(value);
  }
}

}  // namespace

void read_network(const ServiceKeys& keys, std::set<std::string>& internal_networks) {
  read_networks(keys, internal_networks);
  read_ports(keys, !std::ranges::includes(internal_networks, keys.service.networks));
  read_names(keys);
  read_extra_hosts(keys);
  read_resolver(keys);
}

}  // namespace mk::compose

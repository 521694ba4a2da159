#include "rules.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "mk/firewall/edge.h"
#include "mk/firewall/order.h"

namespace mk::proxy {

namespace {

const std::string kMark = fmt::format("{:#x}", firewall::kMasqueradeMark);

const Chain kServices{Table::kNat, "MK-SERVICES"};
const Chain kNodePorts{Table::kNat, "MK-NODEPORTS"};
const Chain kMarkMasq{Table::kNat, "MK-MARK-MASQ"};
const Chain kPostrouting{Table::kNat, "MK-POSTROUTING-PROXY"};
const Chain kForward{Table::kFilter, "MK-FORWARD-PROXY"};
const Chain kLoopbackGuard{Table::kFilter, "MK-LOOPBACK-PROXY"};
const Chain kNoCluster{Table::kFilter, "MK-SERVICES"};  // cluster IPs that lead nowhere
const Chain kNoExternal{Table::kFilter,
                        "MK-EXTERNAL"};  // external addresses that lead nowhere or not for all
// These two exist only on a node that limits its addresses.
const Chain kUnpublished{Table::kFilter, "MK-SVC-UNPUBLISHED"};
const Chain kNoHealthCheck{Table::kFilter, "MK-SVC-NO-HEALTH-CHECK"};

constexpr std::array<std::string_view, 5> kOwnPrefixes = {"MK-SVC-", "MK-SVL-", "MK-EXT-", "MK-FW-",
                                                          "MK-SEP-"};

// A name's 64 bits (FNV-1a, then mixed so that every bit counts) in the 13 letters iptables has room for.
std::string hash_of(std::string_view text) {
  std::uint64_t value = 0xcbf29ce484222325u;
  for (char c : text) value = (value ^ static_cast<std::uint8_t>(c)) * 0x100000001b3u;
  value = (value ^ value >> 33) * 0xff51afd7ed558ccdu;
  value = (value ^ value >> 33) * 0xc4ceb9fe1a85ec53u;
  value ^= value >> 33;
  std::string out;
  for (int i = 0; i < 13; ++i, value >>= 5) out += "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"[value & 31];
  return out;
}

// "10.43.0.7/32": as the kernel's rules name a single address.
std::string alone(const Facts& facts, const std::string& address) {
  return fmt::format("{}/{}", address, words_of(facts.family).bits);
}

// The matches for the node's own processes and for pods.
std::vector<std::string> cluster_sources(const Facts& facts) {
  std::vector<std::string> out = {"-m addrtype --src-type LOCAL "};
  if (!facts.cluster_cidr.empty()) out.push_back(fmt::format("-s {} ", facts.cluster_cidr));
  return out;
}

std::string within(const IpRange& range) {
  return range.prefix == 0 ? "" : fmt::format("-d {} ", range.str());
}

// Ends a connection that was opened to an address outside the set. Each range has its own rule, because the
// kernel limits the size of a rule.
Rules close_outside(const IpSet& addresses, const Facts& facts, const char* verdict) {
  Rules out;
  for (const IpRange& range : addresses.ranges(facts.family))
    out.push_back(fmt::format("-m conntrack --ctorigdst {} -j RETURN", range.str()));
  out.emplace_back(verdict);
  return out;
}

// The rules of one port of a Service.
class PortRules {
 public:
  PortRules(const ServicePort& port, const Facts& facts, ServiceRules& out)
      : port_(port),
        facts_(facts),
        out_(out),
        cluster_(usable(port.endpoints, false)),
        local_(usable(port.endpoints, true)) {
    const std::string id = hash_of(port.name + "/" + port.protocol);
    svc_ = "MK-SVC-" + id, svl_ = "MK-SVL-" + id, ext_ = "MK-EXT-" + id, fw_ = "MK-FW-" + id;
  }

  void make() {
    internal();
    if (external()) {
      external_chain();
      for (const auto& ip : port_.external_ips) outside(ip, Frontend::Kind::kExternalIp, ext_);
      for (const auto& ip : port_.load_balancer_ips) load_balancer(ip);
      if (port_.node_port != 0) node_port();
    }
    if (port_.health_port != 0) health_port();
    if (uses_cluster()) balance(svc_, cluster_);
    if (uses_local()) balance(svl_, local_);
    endpoint_chains();
  }

 private:
  bool external() const {
    return port_.node_port != 0 || !port_.external_ips.empty() || !port_.load_balancer_ips.empty();
  }
  bool uses_cluster() const { return !cluster_.empty() && (!port_.internal_local || external()); }
  bool uses_local() const {
    return !local_.empty() && (port_.internal_local || (port_.external_local && external()));
  }

  std::string comment(std::string_view what) const {
    return fmt::format("-m comment --comment \"{}{}{}\"", port_.name, what.empty() ? "" : " ", what);
  }
  std::string match(int port) const { return fmt::format("-m {} --dport {}", port_.protocol, port); }
  std::string to(const std::string& ip, int port) const {
    return fmt::format("-d {} -p {} {}", alone(facts_, ip), port_.protocol, match(port));
  }
  Rules& own(const std::string& chain) { return out_.own[Chain{Table::kNat, chain}]; }
  void shared(const Chain& chain, std::string rule) { out_.shared[chain].push_back(std::move(rule)); }

  // Why a frontend leads nowhere: no endpoint at all is refused, none on this node is dropped (another node
  // may be the right one).
  std::string nowhere() const { return cluster_.empty() ? "-j REJECT" : "-j DROP"; }
  std::string nowhere_comment() const {
    return comment(cluster_.empty() ? "has no endpoints" : "has no local endpoints");
  }

  void internal() {
    const std::string frontend = to(port_.cluster_ip, port_.port);
    const bool reachable = port_.internal_local ? !local_.empty() : !cluster_.empty();
    if (!reachable)
      return shared(kNoCluster, fmt::format("{} {} {}", frontend, nowhere_comment(), nowhere()));
    const std::string& chain = port_.internal_local ? svl_ : svc_;
    shared(kServices, fmt::format("{} {} -j {}", frontend, comment("cluster IP"), chain));
    if (!facts_.cluster_cidr.empty())
      own(chain).push_back(
          fmt::format("! -s {} {} {} -j MK-MARK-MASQ", facts_.cluster_cidr, frontend, comment("")));
  }

  // Without endpoints that may serve it, an address from outside is answered in the filter table; but pods
  // and processes of the node reach every endpoint whatever the external policy, so its chain may still be
  // needed.
  void outside(const std::string& ip, Frontend::Kind kind, const std::string& chain) {
    const IpAddress address = IpAddress::parse(ip).value();
    const IpSet open = facts_.published.intersection(IpSet({IpSet::only(address)}));
    note(kind, port_.port, open, address);
    const std::string what =
        comment(kind == Frontend::Kind::kExternalIp ? "external IP" : "load balancer IP");
    for (const auto& source : sources_at(ip)) {
      const std::string frontend = source + to(ip, port_.port);
      if (!cluster_.empty()) shared(kServices, fmt::format("{} {} -j {}", frontend, what, chain));
      if (leads_nowhere())
        shared(kNoExternal, fmt::format("{} {} {}", frontend, nowhere_comment(), nowhere()));
    }
  }
  // At an address that is not published, other machines reach the host's own listeners.
  std::vector<std::string> sources_at(const std::string& ip) const {
    return facts_.published.contains(IpAddress::parse(ip).value()) ? std::vector<std::string>{""}
                                                                   : cluster_sources(facts_);
  }
  bool leads_nowhere() const { return cluster_.empty() || (port_.external_local && local_.empty()); }

  void note(Frontend::Kind kind, int number, const IpSet& addresses,
            std::optional<IpAddress> requested = {}) {
    const bool is_endpoint = std::ranges::any_of(port_.endpoints, [&](const Endpoint& each) {
      return each.local && each.port == number && !is_pod(each);
    });
    const bool is_pooled = requested && std::ranges::count(port_.pool_ips, requested->str()) > 0;
    out_.frontends.push_back({kind, port_.protocol, number, IpSet(addresses.ranges(facts_.family)), requested,
                              !leads_nowhere(), !is_endpoint && !is_pooled, is_pooled});
  }
  bool is_pod(const Endpoint& endpoint) const {
    return IpSet(ip_ranges(facts_.cluster_cidr)).contains(IpAddress::parse(endpoint.ip).value());
  }

  void node_port() {
    note(Frontend::Kind::kNodePort, port_.node_port, facts_.node_port_addresses);
    const std::string port = fmt::format("-p {} {}", port_.protocol, match(port_.node_port));
    if (!cluster_.empty()) shared(kNodePorts, fmt::format("{} {} -j {}", port, comment("node port"), ext_));
    if (!leads_nowhere()) return;
    for (const IpRange& range : facts_.node_port_addresses.ranges(facts_.family))
      shared(kNoExternal, fmt::format("{}{} -m addrtype --dst-type LOCAL {} {}", within(range), port,
                                      nowhere_comment(), nowhere()));
  }

  // Its socket listens at all addresses.
  void health_port() {
    const IpSet& open = facts_.node_port_addresses;
    out_.frontends.push_back({Frontend::Kind::kHealthCheck, "tcp", port_.health_port, open});
    if (!open.has_all(facts_.family))
      shared(kNoExternal, fmt::format("-p tcp -m tcp --dport {} -m addrtype --dst-type LOCAL {} -j {}",
                                      port_.health_port, comment("health check"), kNoHealthCheck.name));
  }

  void load_balancer(const std::string& ip) {
    const std::string frontend = to(ip, port_.port);
    outside(ip, Frontend::Kind::kLoadBalancer, port_.source_ranges.empty() ? ext_ : fw_);
    if (port_.source_ranges.empty()) return;
    if (cluster_.empty()) return;
    Rules& rules = own(fw_);
    if (rules.empty())
      for (const auto& range : port_.source_ranges)
        rules.push_back(fmt::format("-s {} {} -j {}", range, comment("source range"), ext_));
    // What no range let through still has its address: not the endpoint's, since nothing translated it.
    for (const auto& source : sources_at(ip))
      shared(kNoExternal, fmt::format("{}{} {} -j DROP", source, frontend, comment("source not allowed")));
  }

  void external_chain() {
    if (cluster_.empty()) return;
    Rules& rules = own(ext_) = {firewall::kHoldForGate};
    if (!port_.external_local) {
      rules.push_back(fmt::format("{} -j MK-MARK-MASQ", comment("masquerade external traffic")));
      rules.push_back(fmt::format("-j {}", svc_));
      return;
    }
    if (!facts_.cluster_cidr.empty())
      rules.push_back(
          fmt::format("-s {} {} -j {}", facts_.cluster_cidr, comment("pods reach every endpoint"), svc_));
    rules.push_back(fmt::format("-m addrtype --src-type LOCAL {} -j MK-MARK-MASQ",
                                comment("masquerade the node itself")));
    rules.push_back(fmt::format("-m addrtype --src-type LOCAL {} -j {}",
                                comment("the node reaches every endpoint"), svc_));
    if (!local_.empty()) rules.push_back(fmt::format("-j {}", svl_));
  }

  std::string endpoint_chain(const Endpoint& endpoint) const {
    return "MK-SEP-" + hash_of(port_.name + "/" + port_.protocol + "/" + endpoint.target());
  }

  void balance(const std::string& chain, const std::vector<Endpoint>& endpoints) {
    Rules& rules = own(chain);
    if (port_.affinity_seconds > 0)
      for (const auto& endpoint : endpoints) {
        const std::string sep = endpoint_chain(endpoint);
        rules.push_back(fmt::format("{} -m recent --name {} --rcheck --seconds {} --reap --rsource -j {}",
                                    comment(endpoint.target()), sep, port_.affinity_seconds, sep));
      }
    for (std::size_t i = 0; i < endpoints.size(); ++i) {
      const std::size_t left = endpoints.size() - i;
      std::string chance;
      if (left > 1)
        chance =
            fmt::format(" -m statistic --mode random --probability {:.10f}", 1.0 / static_cast<double>(left));
      rules.push_back(
          fmt::format("{}{} -j {}", comment(endpoints[i].target()), chance, endpoint_chain(endpoints[i])));
    }
  }

  void endpoint_chains() {
    std::vector<Endpoint> all;
    if (uses_cluster()) all = cluster_;
    if (uses_local()) all.insert(all.end(), local_.begin(), local_.end());
    for (const auto& endpoint : all) {
      const std::string sep = endpoint_chain(endpoint);
      Rules& rules = own(sep);
      if (!rules.empty()) continue;
      rules.push_back(
          fmt::format("-s {} {} -j MK-MARK-MASQ", alone(facts_, endpoint.ip), comment("hairpin")));
      const std::string affinity =
          port_.affinity_seconds > 0 ? fmt::format(" -m recent --name {} --set --rsource", sep) : "";
      rules.push_back(fmt::format("-p {} {}{} -m {} -j DNAT --to-destination {}", port_.protocol, comment(""),
                                  affinity, port_.protocol, endpoint.target()));
    }
  }

  const ServicePort& port_;
  const Facts& facts_;
  ServiceRules& out_;
  std::vector<Endpoint> cluster_, local_;
  std::string svc_, svl_, ext_, fw_;
};

}  // namespace

const char* Frontend::field() const {
  constexpr std::array kFields{"externalIPs", "LoadBalancer", "nodePort", "healthCheckNodePort"};
  return kFields.at(static_cast<std::size_t>(kind));
}

ServiceRules make_rules(const std::vector<ServicePort>& ports, const Facts& facts) {
  ServiceRules out;
  for (const auto& port : ports) PortRules(port, facts, out).make();
  return out;
}

ServiceRules make_guards(const std::vector<ServicePort>& ports, const Facts& facts) {
  ServiceRules out;
  if (ports.empty()) return out;
  const char* pings = facts.family == IpFamily::kV4 ? "icmp" : "ipv6-icmp";
  for (const auto& ip : ports.front().pool_ips)
    out.shared[kNoExternal].push_back(
        fmt::format("-d {} ! -p {} -m comment --comment \"{} has no such port\" -j REJECT", alone(facts, ip),
                    pings, ports.front().name));
  return out;
}

// The node answers under an address of its own, so nothing needs masquerading on the way back.
ServiceRules make_redirect(const Redirect& redirect, const Facts& facts) {
  ServiceRules out;
  std::vector<std::string> sources = cluster_sources(facts);
  for (const IpRange& range : facts.routed_networks) sources.push_back(fmt::format("-s {} ", range.str()));
  for (const auto& source : sources)
    out.shared[kServices].push_back(fmt::format(
        "{}-d {} -p {} -m {} --dport {} -m comment --comment \"{}\" -j DNAT --to-destination {}", source,
        alone(facts, redirect.frontend_ip), redirect.protocol, redirect.protocol, redirect.frontend_port,
        redirect.comment, endpoint_text(redirect.local_ip, redirect.local_port)));
  return out;
}

std::vector<FixedChain> fixed_chains(const Facts& facts) {
  Rules guards;
  for (const auto& range : facts.closed)
    guards.push_back(
        fmt::format("! -s {0} -d {0} -m comment --comment \"loopback is not for others\" -m conntrack "
                    "! --ctstate RELATED,ESTABLISHED,DNAT -j DROP",
                    range));
  const std::string masquerade = facts.random_fully ? "-j MASQUERADE --random-fully" : "-j MASQUERADE";
  Rules node_ports, unpublished;
  // IPv6 has no route_localnet, so a connection to [::1] would hang instead of being refused.
  const bool is_v6 = facts.family == IpFamily::kV6;
  if (is_v6 && !facts.node_port_addresses.has_all(facts.family))
    node_ports.emplace_back("-d ::1/128 -j RETURN");
  for (const IpRange& range : facts.node_port_addresses.ranges(facts.family))
    node_ports.push_back(
        (is_v6 && range.prefix == 0 ? "! -d ::1/128 " : within(range)) +
        "-m comment --comment \"node ports; this must be the last rule\" -m addrtype --dst-type LOCAL -j "
        "MK-NODEPORTS");
  // The host's firewall judges a packet that waits for the gate, and these rules see its copy.
  if (facts.has_connmark) unpublished.push_back(firewall::is_held() + " -j RETURN");
  // This closes host ports, whether mk or a CNI plugin has written their rules.
  if (!facts.published.has_all(facts.family) && !facts.cluster_cidr.empty())
    unpublished.push_back(
        fmt::format("! -s {0} -d {0} -m addrtype ! --src-type LOCAL -m conntrack --ctstate DNAT "
                    "-m comment --comment \"publish-addresses\" -j {1}",
                    facts.cluster_cidr, kUnpublished.name));
  Rules forward{"-m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT"};
  if (!facts.cluster_cidr.empty())
    forward.push_back(
        fmt::format("-s {0} -m comment --comment \"service traffic\" -m mark --mark {1}/{1} -j ACCEPT",
                    facts.cluster_cidr, kMark));
  if (facts.drop_invalid) forward.insert(forward.begin() + 1, "-m conntrack --ctstate INVALID -j DROP");
  std::vector<FixedChain> out{
      {kServices, {}, std::move(node_ports)},
      {kNodePorts, {}, {}},
      {kMarkMasq, {fmt::format("-j MARK --or-mark {}", kMark)}, {}},
      {kPostrouting,
       {fmt::format("-m mark ! --mark {0}/{0} -j RETURN", kMark), fmt::format("-j MARK --xor-mark {}", kMark),
        "-m comment --comment \"service traffic requiring masquerade\" " + masquerade},
       {}},
      {kForward, std::move(forward), {}},
      // route_localnet opens 127.0.0.0/8 to neighbours on the network; this closes it again.
      {kLoopbackGuard, std::move(guards), {}},
      {kNoCluster, {}, {}},
      {kNoExternal, std::move(unpublished), {}},
  };
  if (!facts.published.has_all(facts.family)) {
    std::vector<IpRange> open = ip_ranges(facts.service_cidr);  // the node's edge decides about cluster IPs
    open.insert(open.end(), facts.published.ranges().begin(), facts.published.ranges().end());
    out.push_back({kUnpublished, close_outside(IpSet(open), facts, "-j DROP"), {}});
  }
  if (!facts.node_port_addresses.has_all(facts.family))
    out.push_back({kNoHealthCheck, close_outside(facts.node_port_addresses, facts, "-j REJECT"), {}});
  // The mark is kube-proxy's too, and conntrack finds packets invalid whose flow eBPF programs carry in part.
  for (FixedChain& fixed : out)
    if (!facts.serves && fixed.chain != kLoopbackGuard) fixed.before = fixed.after = {};
  return out;
}

Chain bucket_of(const Chain& shared, const std::string& service) {
  return {shared.table, fmt::format("MK-SVC-{}-{}", shared.name.substr(3), hash_of(service).front())};
}

bool is_ours(Table table, const std::string& name) {
  static const auto all_fixed = fixed_chains(Facts{});
  for (const auto& fixed : all_fixed)
    if (fixed.chain.table == table && fixed.chain.name == name) return true;
  return std::any_of(kOwnPrefixes.begin(), kOwnPrefixes.end(),
                     [&](std::string_view prefix) { return name.starts_with(prefix); });
}

std::string_view table_name(Table table) {
  return table == Table::kNat ? "nat" : "filter";
}

}  // namespace mk::proxy

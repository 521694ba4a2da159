#include "mk/firewall/edge.h"

#include <fmt/format.h>

#include "mk/firewall/interfaces.h"
#include "mk/firewall/order.h"

namespace mk::firewall {
namespace {

// Writes the chains of one table after another.
class RuleWriter {
 public:
  void table(const char* name) { text_ += fmt::format("{}*{}\n", text_.empty() ? "" : "COMMIT\n", name); }
  void chain(const char* name) {
    chain_ = name;
    text_ += fmt::format(":{} - [0:0]\n", name);
  }
  template <class... Args>
  void add(fmt::format_string<Args...> rule, Args&&... args) {
    text_ += fmt::format("-A {} {}\n", chain_, fmt::format(rule, std::forward<Args>(args)...));
  }
  std::string finish() { return std::move(text_) + "COMMIT\n"; }

 private:
  std::string text_;
  const char* chain_ = "";
};

class EdgeRules {
 public:
  EdgeRules(const Edge& edge, const EdgeHost& host)
      : edge_(edge),
        host_(host),
        cluster_(edge.cluster.network().str()),
        services_(edge.services.network().str()),
        pods_(edge.pods ? edge.pods->network().str() : "") {
    if (edge.pods) pod_links_.push_back(std::string(kLinkPrefix) + "+");
    if (edge.pods && host.has_former_bridge) pod_links_.emplace_back(kBridge);
    if (edge.pods) tunnels_ = {kVxlan, kWireGuardDevice};
  }

  // The legacy backend commits one table after another, so what closes comes before what opens.
  std::string write() && {
    out_.table("mangle");
    entry();
    tunnel_port();
    forwarding();
    out_.table("nat");
    hold();
    own_source();
    masquerading();
    out_.table("filter");
    from_cluster();
    admitted();
    to_node();
    return out_.finish();
  }

 private:
  std::string routing_node(const IpRange& source) const {
    return fmt::format("{}-s {}", edge_.routing_device.empty() ? "" : "-i " + edge_.routing_device + " ",
                       source.network().str());
  }

  void entry() {
    const char* loopback = words_of(edge_.family()).loopback;
    out_.chain("MK-EDGE");
    out_.add("! -i lo -d {} -j DROP", loopback);
    for (const std::string& link : pod_links_)
      out_.add("-i {} {}-j RETURN", link, host_.has_rpfilter ? "-m rpfilter " : "");
    // The copy has missed the filter that returns it to its card, so the forwarding rules would misjudge it.
    if (host_.uses_gate) out_.add("-i {} {} -j DROP", kNodeLink, is_returned());
    for (const char* device : {"lo", kNodeLink}) out_.add("-i {} -j RETURN", device);
    for (const std::string& link : pod_links_) out_.add("-i {} -j DROP", link);
    for (const char* tunnel : tunnels_) out_.add("-i {} -j RETURN", tunnel);
    out_.add("-s {} -j DROP", loopback);
    // MK-HOLD knows the node's own packets by their source, which the kernel checks only for IPv4.
    if (host_.uses_gate && edge_.family() == IpFamily::kV6)
      out_.add("-m conntrack --ctstate NEW -m addrtype --src-type LOCAL --dst-type LOCAL -j DROP");
    for (const auto& [device, address] : host_.overlapping)
      out_.add("-i {} -d {} -j RETURN", device, address.str());
    for (const IpRange& source : edge_.routing_nodes) out_.add("{} -j RETURN", routing_node(source));
    // A pod of another node answers this node's own address over the plain network.
    out_.add("-s {} -m conntrack ! --ctstate RELATED,ESTABLISHED -j DROP", cluster_);
    for (const IpRange& source : edge_.routed_networks) out_.add("-s {} -j RETURN", source.network().str());
    // A CNI plugin need not masquerade its pods.
    if (!edge_.pods)
      out_.add("-d {} -m conntrack --ctstate RELATED,ESTABLISHED --ctdir REPLY -j RETURN", cluster_);
    for (const std::string& range : {cluster_, services_}) out_.add("-d {} -j DROP", range);
  }

  // What this node forwards is masqueraded, so the receiver could not tell it from the node's own tunnel.
  void tunnel_port() {
    out_.chain("MK-TUNNEL");
    for (const IpAddress& peer : edge_.tunnel_peers)
      out_.add("! -i {}+ -s {} -j RETURN", kLinkPrefix, peer.str());
    if (edge_.pods) out_.add("-j DROP");
    out_.chain("MK-TUNNEL-FORWARD");
    if (edge_.tunnel_peers.empty()) return;
    out_.add("-d {} -j RETURN", cluster_);
    out_.add("-m conntrack --ctdir REPLY -j RETURN");
    for (const IpAddress& peer : edge_.tunnel_peers)
      out_.add("! -i {}+ -s {} -j RETURN", kLinkPrefix, peer.str());
    out_.add("-j DROP");
  }

  void forwarding() {
    out_.chain("MK-ROUTER");
    if (host_.uses_gate)
      out_.add("-m mark --mark {0:#x}/{1:#x} -j MARK --set-xmark 0/{1:#x}", kLinkMark, kCopyMarkMask);
    if (!host_.forwards_only_for_mk) return;
    for (const char* side : {"-s", "-d"}) out_.add("{} {} -j RETURN", side, cluster_);
    out_.add("-m conntrack --ctstate DNAT -j RETURN");
    out_.add("-d {} -j RETURN", services_);  // so that a Service without endpoints can reject it
    for (const std::string& bridge : host_.bridges) out_.add("-i {0} -o {0} -j RETURN", bridge);
    out_.add("-j DROP");
  }

  // ACCEPT ends the table without a translation. The packet's own mark stays as the owner's rules have set
  // it.
  void hold() {
    out_.chain("MK-HOLD");
    if (!host_.uses_gate) return out_.add("-j RETURN");
    out_.add("-i {} -j RETURN", kNodeLink);
    for (const char* tunnel : tunnels_) out_.add("-i {} -j RETURN", tunnel);
    if (host_.returns_to_cards) out_.add("{} -j RETURN", is_returned());
    out_.add("-m addrtype --src-type LOCAL -j RETURN");
    for (const auto& [device, address] : host_.overlapping)
      out_.add("-i {} -d {} -j CONNMARK --or-mark {:#x}", device, address.str(), kHeldMark);
    out_.add("! -s {} -m addrtype --dst-type LOCAL -j CONNMARK --or-mark {:#x}", cluster_, kHeldMark);
    out_.add("{} -j ACCEPT", is_held());
  }

  // Without a tunnel, the other nodes admit this one only by the address that they know. The kernel may
  // choose another one of the card, such as a temporary address of IPv6.
  void own_source() {
    out_.chain("MK-SOURCE");
    if (!edge_.address || edge_.routing_nodes.empty()) return;
    const std::string way = fmt::format("-o {} -d {}", edge_.routing_device, cluster_),
                      own = edge_.address->str();
    out_.add("{0} -m mark --mark {1:#x}/{1:#x} -j SNAT --to-source {2}{3}", way, kMasqueradeMark, own,
             host_.has_random_fully ? " --random-fully" : "");
    out_.add("{} ! -s {} -j SNAT --to-source {}", way, cluster_, own);
  }

  void masquerading() {
    const char* masquerade = host_.has_random_fully ? "-j MASQUERADE --random-fully" : "-j MASQUERADE";
    out_.chain("MK-POSTROUTING");
    if (!edge_.pods) return;
    out_.add("-s {} -d {} -j RETURN", pods_, cluster_);
    out_.add("-s {} -d {} -j RETURN", pods_, words_of(edge_.family()).multicast);
    out_.add("-s {} {}", pods_, masquerade);
    // Another node may have no route back to such a client.
    if (!edge_.routed_networks.empty()) out_.add("-d {} -j RETURN", pods_);
    if (!edge_.routed_networks.empty()) out_.add("-s {} -j RETURN", cluster_);
    for (const IpRange& source : edge_.routed_networks)
      out_.add("-s {} -d {} {}", source.network().str(), cluster_, masquerade);
  }

  // These rules precede those of the host's firewall, so they accept only what comes from the cluster.
  void from_cluster() {
    out_.chain("MK-FORWARD");
    if (!edge_.pods) return;
    out_.add("-i {} -j RETURN", kNodeLink);
    for (const std::string& link : pod_links_) out_.add("-i {} -j ACCEPT", link);
    for (const char* tunnel : tunnels_) out_.add("-i {} -d {} -j ACCEPT", tunnel, pods_);
    if (edge_.relays) out_.add("-i {0} -o {0} -j ACCEPT", kWireGuardDevice);
    out_.add("-d {} -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT", pods_);
    for (const IpRange& source : edge_.routing_nodes)
      out_.add("{} -m conntrack --ctorigdst {} -j ACCEPT", routing_node(source), pods_);
  }

  // A flow is confirmed once its first packet has passed all chains. A UDP flow without answers stays NEW.
  void through_gate() {
    if (!host_.uses_gate) return;
    out_.add("-i {} -m conntrack --ctstate DNAT -j ACCEPT", kNodeLink);
    out_.add("-m conntrack --ctstate DNAT --ctstatus CONFIRMED -j ACCEPT");
    if (host_.returns_to_cards) out_.add("{} -m conntrack --ctstate DNAT -j ACCEPT", is_returned());
  }

  // These rules follow the firewall's own, and precede its default.
  void admitted() {
    out_.chain("MK-ADMITTED");
    through_gate();
    for (const IpRange& source : edge_.routed_networks)
      for (const std::string& range : {cluster_, services_})
        out_.add("-s {} -m conntrack --ctorigdst {} -j ACCEPT", source.network().str(), range);
    if (host_.has_firewall) return;
    out_.add("-d {} -m conntrack --ctstate DNAT -j ACCEPT", cluster_);
    out_.add("-m mark --mark {0:#x}/{0:#x} -j ACCEPT", kMasqueradeMark);
  }

  // Pods use the Services that this node itself answers, DNS and the API among them.
  void to_node() {
    out_.chain("MK-INPUT");
    for (const std::string& link : pod_links_) {
      out_.add("-i {} -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT", link);
      out_.add("-i {} -m conntrack --ctstate DNAT --ctorigdst {} -j ACCEPT", link, services_);
      if (edge_.family() == IpFamily::kV4) continue;
      for (const char* type : {"neighbour-solicitation", "neighbour-advertisement"})
        out_.add("-i {} -p ipv6-icmp -m icmp6 --icmpv6-type {} -j ACCEPT", link, type);
    }
    through_gate();
    for (const IpRange& source : edge_.routed_networks)
      out_.add("-s {} -m conntrack --ctstate DNAT --ctorigdst {} -j ACCEPT", source.network().str(),
               services_);
  }

  const Edge& edge_;
  const EdgeHost& host_;
  const std::string cluster_, services_, pods_;
  std::vector<std::string> pod_links_;
  std::vector<const char*> tunnels_;
  RuleWriter out_;
};

}  // namespace

std::string edge_rules(const Edge& edge, const EdgeHost& host) {
  return EdgeRules(edge, host).write();
}

// The table "security" comes after all usual firewalls. The gate's link resolves no addresses, so the gateway
// need not exist.
std::string gate_rules(IpFamily family, const HostFirewall& host) {
  RuleWriter out;
  out.table("security");
  out.chain("MK-GATE");
  out.add("-m connmark ! --mark {0:#x}/{0:#x} -j RETURN", kHeldMark);
  out.add("-m conntrack --ctstatus CONFIRMED -j RETURN");
  if (host.checks_ipv6_sources(family)) out.add("-j MARK --set-xmark {:#x}/{:#x}", kLinkMark, kCopyMarkMask);
  for (const std::string& card : host.forwarding_cards)
    out.add("-i {} -j MARK --set-xmark {:#x}/{:#x}", card, kReturnedMark, kCopyMarkMask);
  if (!host.denies_by_connection_mark)
    out.add("-j TEE --gateway {} --oif {}", family == IpFamily::kV4 ? "169.254.42.2" : "fe80::2", kGateLink);
  out.add("-j DROP");
  out.table("filter");
  out.chain("MK-GATE");
  out.add("-o {} -j ACCEPT", kGateLink);
  return out.finish();
}

std::string is_held() {
  return fmt::format("-m connmark --mark {0:#x}/{0:#x}", kHeldMark);
}

std::string is_returned() {
  return fmt::format("-m mark --mark {:#x}/{:#x}", kReturnedMark, kCopyMarkMask);
}

}  // namespace mk::firewall

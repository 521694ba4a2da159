#pragma once

#include <map>
#include <string>
#include <vector>

#include "mk/proxy/proxy.h"
#include "model.h"

// Rules as text, by table and chain. Pure: the same services give the same text.
namespace mk::proxy {

enum class Table { kNat, kFilter };

struct Chain {
  Table table = Table::kNat;
  std::string name;
  auto operator<=>(const Chain&) const = default;
};

using Rules = std::vector<std::string>;  // without "-A <chain> "

// What one Service contributes.
struct ServiceRules {
  std::map<Chain, Rules> shared;         // its lines in the chains that all Services have in common
  std::map<Chain, Rules> own;            // chains that belong to it alone
  std::vector<Frontend> frontends = {};  // what these rules open
  bool operator==(const ServiceRules&) const = default;
};

struct Facts {
  IpFamily family = IpFamily::kV4;
  std::string cluster_cidr;  // where pods live; "": unknown, then only hairpins are masqueraded
  std::string service_cidr = {};
  std::vector<IpRange> routed_networks = {};  // as in ProxyOptions
  bool has_connmark = true;                   // without it, no packet waits for the gate
  bool random_fully = true;                   // this iptables knows MASQUERADE --random-fully
  // A host with nf_conntrack_tcp_be_liberal has asymmetric routes, whose packets are INVALID.
  bool drop_invalid = true;
  bool serves = true;                                                  // as in ProxyOptions
  IpSet published = IpSet::all(), node_port_addresses = IpSet::all();  // as in ProxyOptions
  // Ranges in which nobody else reaches this node, though it answers there.
  std::vector<std::string> closed = {words_of(IpFamily::kV4).loopback};
};

// Traffic to a Service (or to a bare address) that this node answers itself.
struct Redirect {
  std::string frontend_ip;
  int frontend_port = 0;
  std::string protocol;  // "udp"
  std::string local_ip;
  int local_port = 0;
  std::string comment;
};

ServiceRules make_rules(const std::vector<ServicePort>& ports, const Facts& facts);
// At an address that is a Service's alone nothing else answers: not this node's own servers, nor others that
// the packet would be sent on to. To be put behind the Service's rules.
ServiceRules make_guards(const std::vector<ServicePort>& ports, const Facts& facts);
// For pods, routed networks and the node itself: what is behind it answers nobody else.
ServiceRules make_redirect(const Redirect& redirect, const Facts& facts);

// The chains that always exist: with the lines that stand before and after what the Services contribute.
struct FixedChain {
  Chain chain;
  Rules before, after;
};
std::vector<FixedChain> fixed_chains(const Facts& facts);

// The part of a shared chain that holds the lines of a Service.
Chain bucket_of(const Chain& shared, const std::string& service);

// The lines by which the kernel's own chains lead to ours: chain and rule.
struct Jump {
  Table table;
  std::string from, rule;
};

// Whether a chain of this name is made by this room, now or by an earlier version of the same Services.
bool is_ours(Table table, const std::string& name);

std::string_view table_name(Table table);

}  // namespace mk::proxy

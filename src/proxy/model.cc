#include "model.h"

#include <algorithm>
#include <cctype>
#include <map>
#include <tuple>

#include "mk/api/load_balancers.h"
#include "mk/base/strings.h"

namespace mk::proxy {

namespace {

// "10.0.0.0/8"; whatever else an old object may hold must not reach the rules.
bool is_range_of(IpFamily family, std::string_view text) {
  const auto range = IpRange::parse(text);
  return range && range->family() == family;
}

std::string_view text_of(const api::Json& json) {
  if (!json.is_string()) return {};
  return {json.get_string().data(), json.get_string().size()};
}

std::vector<std::string> strings(IpFamily family, const api::JsonArray& list,
                                 bool (*accept)(IpFamily, std::string_view)) {
  std::vector<std::string> out;
  for (const auto& item : list)
    if (const auto text = trim(text_of(item)); accept(family, text)) out.emplace_back(text);
  return out;
}

std::string cluster_ip_of(IpFamily family, const api::Json& service) {
  const auto first = api::str(service, "spec.clusterIP");
  if (is_of(family, first)) return std::string(first);
  const auto all = strings(family, api::list(service, "spec.clusterIPs"), is_of);
  return all.empty() ? "" : all[0];
}

// Addresses with ipMode Proxy lead to a load balancer that speaks for itself.
std::vector<std::string> load_balancer_ips(IpFamily family, const api::Json& service) {
  std::vector<std::string> out;
  if (api::str(service, "spec.type") != "LoadBalancer") return out;
  for (const auto& ingress : api::list(service, "status.loadBalancer.ingress")) {
    const auto ip = api::str(ingress, "ip");
    if (is_of(family, ip) && api::str(ingress, "ipMode") != "Proxy") out.emplace_back(ip);
  }
  for (auto& ip : api::internal_addresses(service))
    if (is_of(family, ip)) out.push_back(std::move(ip));
  return out;
}

// The older form of spec.loadBalancerSourceRanges: an annotation with CIDRs between commas.
api::JsonArray annotated_source_ranges(const api::Object& service) {
  api::JsonArray ranges;
  const auto text = trim(service.annotation("service.beta.kubernetes.io/load-balancer-source-ranges"));
  if (text.empty()) return ranges;
  for (const auto range : split(text, ',')) ranges.emplace_back(range);
  return ranges;
}

// A range list that holds none of the family lets nobody in, which is not the same as an absent one.
std::vector<std::string> source_ranges(IpFamily family, const api::Object& service) {
  auto list = api::list(service.json(), "spec.loadBalancerSourceRanges");
  if (list.empty()) list = annotated_source_ranges(service);
  const std::string any = words_of(family).any;
  auto ranges = strings(family, list, is_range_of);
  if (!list.empty() && ranges.empty()) ranges.push_back(any + "/" + std::to_string(words_of(family).bits));
  if (std::find(ranges.begin(), ranges.end(), any + "/0") != ranges.end()) ranges.clear();
  return ranges;
}

// Names become part of rules, so none may hold what iptables-restore reads as more than a word.
bool is_plain(std::string_view name) {
  return std::all_of(name.begin(), name.end(), [](unsigned char c) {
    return std::isalnum(c) || c == '-' || c == '.' || c == '/' || c == ':';
  });
}

Hint read_hint(const api::JsonArray& hints, const std::string& own) {
  for (const api::Json& hint : hints)
    if (api::str(hint, "name") == own) return Hint::kHere;
  return hints.empty() ? Hint::kNone : Hint::kElsewhere;
}

Endpoint read_endpoint(const api::Json& json, std::string_view ip, int port, const Locality& here) {
  Endpoint endpoint;
  endpoint.ip = ip;
  endpoint.port = port;
  endpoint.ready = api::flag(json, "conditions.ready", true);
  endpoint.serving = api::flag(json, "conditions.serving", true);
  endpoint.terminating = api::flag(json, "conditions.terminating", false);
  endpoint.local = !here.node_name.empty() && api::str(json, "nodeName") == here.node_name;
  endpoint.node_hint = read_hint(api::list(json, "hints.forNodes"), here.node_name);
  endpoint.zone_hint = read_hint(api::list(json, "hints.forZones"), here.zone);
  return endpoint;
}

// During a change the same address may stand in two slices: the readier one counts.
void merge(std::map<std::string, Endpoint>& found, Endpoint endpoint) {
  auto [it, added] = found.try_emplace(endpoint.target(), endpoint);
  if (!added && std::tie(endpoint.ready, endpoint.serving) > std::tie(it->second.ready, it->second.serving))
    it->second = std::move(endpoint);
}

std::vector<Endpoint> read_endpoints(IpFamily family, const std::vector<api::Object>& slices,
                                     std::string_view port_name, const std::string& protocol,
                                     const Locality& here) {
  std::map<std::string, Endpoint> found;
  for (const auto& slice : slices) {
    const auto& json = slice.json();
    if (api::str(json, "addressType", "IPv4") != words_of(family).name) continue;
    for (const auto& port : api::list(json, "ports")) {
      const auto number = api::num(port, "port");
      if (api::str(port, "name") != port_name || to_lower(api::str(port, "protocol", "TCP")) != protocol)
        continue;
      if (number < 1 || number > 65535) continue;
      for (const auto& endpoint : api::list(json, "endpoints")) {
        const auto& addresses = api::list(endpoint, "addresses");
        if (addresses.empty() || !is_of(family, text_of(addresses[0]))) continue;  // the others mean nothing
        merge(found, read_endpoint(endpoint, text_of(addresses[0]), static_cast<int>(number), here));
      }
    }
  }
  std::vector<Endpoint> out;
  for (auto& [target, endpoint] : found) out.push_back(std::move(endpoint));
  return out;
}

ServicePort read_common(IpFamily family, const api::Object& service) {
  const auto& json = service.json();
  ServicePort port;
  port.cluster_ip = cluster_ip_of(family, json);
  port.external_ips = strings(family, api::list(json, "spec.externalIPs"), is_of);
  port.load_balancer_ips = load_balancer_ips(family, json);
  for (auto& address : api::pool_addresses(json))
    if (is_of(family, address)) port.pool_ips.push_back(std::move(address));
  port.source_ranges = source_ranges(family, service);
  port.internal_local = api::str(json, "spec.internalTrafficPolicy") == "Local";
  port.external_local = api::str(json, "spec.externalTrafficPolicy") == "Local";
  if (api::str(json, "spec.sessionAffinity") == "ClientIP") {
    const auto seconds = api::num(json, "spec.sessionAffinityConfig.clientIP.timeoutSeconds", 10800);
    port.affinity_seconds = static_cast<int>(std::clamp<std::int64_t>(seconds, 1, 86400));
  }
  return port;
}

}  // namespace

std::vector<ServicePort> read_service(IpFamily family, const api::Object& service,
                                      const std::vector<api::Object>& slices, const Locality& here,
                                      bool* is_cut) {
  std::vector<ServicePort> ports;
  if (!service || api::str(service.json(), "spec.type") == "ExternalName") return ports;
  const ServicePort common = read_common(family, service);
  if (common.cluster_ip.empty()) return ports;
  std::size_t entries = 0;
  for (const auto& item : api::list(service.json(), "spec.ports")) {
    ServicePort port = common;
    const auto name = api::str(item, "name");
    port.name = service.key().str() + (name.empty() ? "" : ":" + std::string(name));
    port.protocol = to_lower(api::str(item, "protocol", "TCP"));
    port.port = static_cast<int>(api::num(item, "port"));
    port.node_port = static_cast<int>(api::num(item, "nodePort"));
    if (!is_plain(port.name)) continue;
    if (port.port < 1 || port.port > 65535 || port.node_port < 0 || port.node_port > 65535) continue;
    if (port.protocol != "tcp" && port.protocol != "udp" && port.protocol != "sctp") continue;
    port.endpoints = read_endpoints(family, slices, name, port.protocol, here);
    entries += 1 + port.external_ips.size() + port.load_balancer_ips.size() + port.source_ranges.size() +
               port.endpoints.size();
    if (entries > kServiceEntriesMax) {
      if (is_cut != nullptr) *is_cut = true;
      break;
    }
    ports.push_back(std::move(port));
  }
  return ports;
}

void keep_client_addresses(std::vector<ServicePort>& ports, const IpAddress* listener) {
  for (ServicePort& port : ports) {
    port.external_local = true;
    if (listener == nullptr || port.endpoints.empty()) continue;
    port.endpoints = {
        {.ip = listener->str(), .port = port.endpoints.front().port, .ready = true, .local = true}};
  }
}

std::vector<Endpoint> usable(const std::vector<Endpoint>& endpoints, bool local_only) {
  std::vector<Endpoint> ready, fallback;
  for (const auto& endpoint : endpoints) {
    if (local_only && !endpoint.local) continue;
    if (endpoint.ready)
      ready.push_back(endpoint);
    else if (endpoint.serving && endpoint.terminating)
      fallback.push_back(endpoint);
  }
  if (ready.empty()) return fallback;
  // Hints are a preference among what is ready, and none for traffic that stays on the node anyway.
  if (local_only) return ready;
  // A kind of hints counts only if every endpoint has it, or a part of the endpoints would get all traffic.
  for (const auto hint : {&Endpoint::node_hint, &Endpoint::zone_hint}) {
    const auto any_is = [&](Hint value) {
      return std::any_of(ready.begin(), ready.end(),
                         [&](const Endpoint& each) { return each.*hint == value; });
    };
    if (any_is(Hint::kNone) || !any_is(Hint::kHere)) continue;
    std::erase_if(ready, [hint](const Endpoint& each) { return each.*hint != Hint::kHere; });
    break;
  }
  return ready;
}

}  // namespace mk::proxy

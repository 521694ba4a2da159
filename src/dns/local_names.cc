#include "local_names.h"

#include <algorithm>

#include "message.h"
#include "mk/api/endpoints.h"
#include "mk/api/gateway_service.h"
#include "mk/api/local_names.h"
#include "zone_feed.h"

namespace mk::dns {
namespace {

constexpr const char* kLocalNameIndex = "local name";
const api::Key kApiService("default", "kubernetes");
const api::Key kGatewayKey(api::kGatewayNamespace, api::kGatewayService);

// The slice of a node that is not Ready may be outdated. A name without a Service has an empty key.
std::map<std::string, api::Key> names_of_gateways(const std::vector<api::Object>& slices, bool are_reserved) {
  std::set<std::string, std::less<>> ready;
  for (const api::GatewayEndpoint& each : api::gateway_endpoints(slices))
    if (each.ready) ready.insert(each.slice);
  std::map<std::string, api::Key> out;
  for (const api::Object& slice : slices) {
    if (!ready.empty() && !ready.contains(slice.name())) continue;
    for (const std::string_view entry : split(slice.annotation(api::kLocalNamesAnnotation), ',')) {
      if (entry.starts_with('!') != are_reserved) continue;
      const auto sides = split(entry.substr(are_reserved ? 1 : 0), '=');
      const auto key = split(sides.size() == 2 ? sides[1] : "", '/');
      if (sides.size() == 2 && out.size() < api::kLocalNamesMax)
        out.try_emplace(std::string(sides[0]),
                        key.size() == 2 ? api::Key(std::string(key[0]), std::string(key[1])) : api::Key());
    }
  }
  return out;
}

std::vector<IpAddress> load_balancer_addresses(api::corev1::Service service, IpFamily family) {
  std::vector<IpAddress> out;
  for (const auto each : service.status().load_balancer().ingress())
    if (const auto address = IpAddress::parse(each.ip()); address && address->family() == family)
      out.push_back(*address);
  return out;
}

// Several addresses are those of nodes, and each node speaks only for itself, so that a dead one is silent.
std::optional<IpAddress> balancer_on_link(const std::vector<IpAddress>& addresses, const MulticastLink& link,
                                          const std::set<IpAddress>& own) {
  for (const IpAddress& each : addresses)
    if (link.reaches(each) && (addresses.size() == 1 || own.contains(each))) return each;
  return std::nullopt;
}

std::optional<IpAddress> gateway_on_link(IpFamily family, const MulticastLink& link,
                                         const LocalNameOptions& options) {
  if (of_family(options.cluster_cidr, family) == nullptr || !options.serves_web()) return std::nullopt;
  if (const auto& shared = options.virtual_ip; shared && shared->family() == family && link.reaches(*shared))
    return shared;
  std::optional<IpAddress> out;
  for (const IpRange& each : link.ranges)
    if (each.family() == family && each.address.names_one_machine() &&
        (!out || std::ranges::count(options.node_addresses, each.address) > 0))
      out = each.address;
  return out;
}

}  // namespace

LocalNameTable decide_local_names(const std::vector<api::Object>& gateway_slices,
                                  std::vector<api::Object> services,
                                  const std::map<std::string, api::Key>& present,
                                  std::string_view cluster_domain) {
  const auto is_usable = [cluster_domain](const std::string& host) {
    return api::is_local_name(host) && name_from_text(host) &&
           !("." + host).ends_with("." + std::string(cluster_domain));
  };
  LocalNameTable out{names_of_gateways(gateway_slices, true), {}};
  std::map<std::string, std::set<std::string>> namespaces;  // that ask for each name
  for (const api::Object& service : services)
    for (const std::string& host : api::asked_local_names(service)) {
      if (!api::may_have_local_names(service)) continue;
      namespaces[host].emplace(service.ns());
      if (const auto held = present.find(host); held != present.end() && held->second == service.key())
        out.services.insert(*held);
    }
  out.services.merge(names_of_gateways(gateway_slices, false));
  std::ranges::stable_sort(services, {}, [](const api::Object& each) {
    return api::corev1::Service(each).metadata().creation_timestamp();
  });
  std::map<std::string, std::size_t> counts;
  for (const auto& [host, key] : out.services) ++counts[key.ns];
  for (const api::Object& service : services)
    for (const std::string& host : api::asked_local_names(service)) {
      const auto known = out.services.find(host);
      std::string why;
      if (!api::may_have_local_names(service))
        why = "the Service is not of type LoadBalancer";
      else if (!is_usable(host))
        why = "it is no host name that ends in .local, or it lies in the cluster's domain";
      else if (known != out.services.end())
        why = known->second == service.key() ? "" : "another Service, an Ingress or a route has it";
      else if (namespaces[host].size() > 1)
        why = "a Service of another namespace asks for it too";
      else if (counts[std::string(service.ns())]++ >= api::kLocalNamesOfNamespaceMax ||
               out.services.size() >= api::kLocalNamesMax)
        why = "a namespace may have 32 local names, and a cluster 256";
      else
        out.services[host] = service.key();
      if (!why.empty())
        out.refusals.push_back(
            {service, "The name " + host.substr(0, 253) + " is not announced, because " + why});
    }
  std::erase_if(out.services,
                [&](const auto& each) { return each.second.name.empty() || !is_usable(each.first); });
  return out;
}

std::vector<IpAddress> addresses_on_link(const api::Object& service, const MulticastLink& link,
                                         const std::set<IpAddress>& own, const LocalNameOptions& options) {
  std::vector<IpAddress> out;
  if (!service) return out;
  for (const IpFamily family : {IpFamily::kV4, IpFamily::kV6}) {
    auto address = balancer_on_link(load_balancer_addresses(service, family), link, own);
    if (!address && service.key() == kGatewayKey) address = gateway_on_link(family, link, options);
    if (address) out.push_back(*address);
  }
  return out;
}

LocalNames::LocalNames(client::Informer& services, client::Informer& slices, const DnsOptions& options,
                       Warn warn, std::function<void()> changed)
    : services_(services), slices_(slices), options_(options), warn_(std::move(warn)) {
  const auto watch = [this, changed = std::move(changed)](bool (*matters)(const api::Object&)) {
    return [this, changed, matters](const api::Object& before, const api::Object& after) {
      if (!(before && matters(before)) && !(after && matters(after))) return;
      is_outdated_ = true;
      changed();
    };
  };
  services.add_index(kLocalNameIndex, api::local_name_index);
  services.on_change(watch([](const api::Object& each) {
    return each.key() == kApiService || !each.annotation(api::kLocalNameAnnotation).empty();
  }));
  slices.on_change(watch([](const api::Object& each) { return api::service_of_slice(each) == kGatewayKey; }));
}

std::vector<api::Object> LocalNames::gateway_slices() const {
  const api::Objects found = slices_.by_index(ZoneFeed::kServiceIndex, kGatewayKey.str());
  return {found.begin(), found.end()};
}

bool LocalNames::is_on() const {
  const api::Object api_service = services_.get(kApiService);
  return options_.local_names.mode == LocalNameOptions::Mode::kOn ||
         (options_.local_names.mode == LocalNameOptions::Mode::kAuto && api_service &&
          api_service.annotation(api::kMulticastDnsAnnotation) == "true");
}

bool LocalNames::refresh() {
  if (!std::exchange(is_outdated_, false)) return false;
  const api::Objects asking = services_.by_index(kLocalNameIndex, "");
  LocalNameTable decided;
  if (is_on())
    decided =
        decide_local_names(gateway_slices(), {asking.begin(), asking.end()}, table_, options_.cluster_domain);
  else
    for (const api::Object& each : asking)
      decided.refusals.push_back(
          {each, "A node does not announce the name, because multicast DNS is off; see --mdns"});
  decltype(told_) told;
  for (auto& [service, why] : decided.refusals)
    if (const auto [entry, is_new] = told.emplace(service.uid(), why); is_new && !told_.contains(*entry))
      warn_(service, "LocalNameNotAnnounced", std::move(why));
  told_ = std::move(told);
  return std::exchange(table_, std::move(decided.services)) != table_;
}

std::string LocalNames::cluster_id() const {
  const api::Object api_service = services_.get(kApiService);
  return api_service ? std::string(api_service.uid()) : "";
}

std::vector<IpAddress> LocalNames::gateway_addresses() const {
  std::vector<IpAddress> out;
  for (const api::GatewayEndpoint& each : api::gateway_endpoints(gateway_slices()))
    out.push_back(each.address);
  return out;
}

}  // namespace mk::dns

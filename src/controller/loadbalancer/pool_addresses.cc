#include "loadbalancer/pool_addresses.h"

#include <fmt/format.h>

#include <algorithm>

#include "kit/objects.h"
#include "mk/api/add_on_annotations.h"
#include "mk/api/load_balancers.h"
#include "mk/api/nodes.h"
#include "mk/base/strings.h"

namespace mk::controller::loadbalancer {

using api::Object;

namespace {

// A node or a Service that has an address.
struct Owner {
  std::string name;
  std::string sharing_key = {};  // "": it does not share
  std::string nodes = {};        // what decides which nodes may announce the address
  std::vector<std::string> ports = {};
};

Owner owner_of(const Object& service) {
  std::string_view key;
  for (const std::string_view name : api::kSharedAddressAnnotations)
    if (key.empty()) key = service.annotation(name);
  const api::WantedNodes wanted(service, {});
  std::string nodes = wanted.pool();
  if (wanted.local())
    nodes += fmt::format("/{}/{}", service.ns(),
                         canonical_json(corev1::Service(service).spec().selector().as_value().parse()));
  return {service.key().str(), std::string(is_ours(service) ? key : ""), std::move(nodes), ports_of(service)};
}

class Pool {
 public:
  Pool(const std::vector<IpSpan>& spans, const std::vector<Object>& nodes) : spans_(spans) {
    for (const Object& node : nodes)
      for (const auto& text : api::node_addresses(node, "InternalIP"))
        if (const auto address = IpAddress::parse(text))
          owners_.emplace(*address, Owner{"node " + std::string(node.name())});
  }

  // Reserves those of these addresses that are free.
  void keep(const Object& service, const std::vector<std::string>& addresses) {
    if (corev1::Service(service).spec().type() != corev1::ServiceType::kLoadBalancer) return;
    const Owner self = owner_of(service);
    for (const auto& text : addresses)
      if (const auto address = IpAddress::parse(text);
          address && has(*address) && conflict(self, *address).empty())
        owners_.emplace(*address, self);
  }

  Assignment choose(const Object& service) {
    const Owner self = owner_of(service);
    const std::string& key = self.name;
    std::vector<IpAddress> wishes, got;
    const std::string wish = wish_of(service);
    for (const auto part : split(wish, ',')) {
      if (trim(part).empty()) continue;
      const auto address = IpAddress::parse(trim(part));
      if (!address || !has(*address))
        return refuse(key, "OutsideOfPool", fmt::format("{} is not an address of the pool", trim(part)));
      if (const auto owner = conflict(self, *address); !owner.empty())
        return refuse(key, "AddressInUse", fmt::format("{} belongs to {}", trim(part), owner));
      wishes.push_back(*address);
    }
    std::vector<std::string_view> families;
    for (const auto family : corev1::Service(service).spec().ip_families()) families.push_back(family.text());
    if (families.empty()) families.emplace_back(words_of(IpFamily::kV4).name);
    std::string missing;
    for (const auto& name : families) {
      const IpFamily family = name == words_of(IpFamily::kV4).name ? IpFamily::kV4 : IpFamily::kV6;
      const auto* wished = of_family(wishes, family);
      if (const auto address = wished != nullptr ? *wished : own_or_free(self, family))
        got.push_back(*address);
      else
        missing = name;
    }
    const bool some_do =
        corev1::Service(service).spec().ip_family_policy() == corev1::IPFamilyPolicy::kPreferDualStack;
    if (got.empty() || (!missing.empty() && !some_do))
      return refuse(key, "PoolExhausted", fmt::format("the pool has no free {} address", missing));
    if (std::any_of(wishes.begin(), wishes.end(), [&](const IpAddress& each) {
          return std::find(got.begin(), got.end(), each) == got.end();
        }))
      return refuse(key, "OutsideOfFamilies", fmt::format("{} is not one address of each family", wish));
    release(key);
    Assignment out{{}, "PoolAddresses", ""};
    for (const auto& address : got) {
      owners_.emplace(address, self);
      out.addresses.push_back(address.str());
    }
    return out;
  }

 private:
  bool has(const IpAddress& address) const {
    return std::any_of(spans_.begin(), spans_.end(),
                       [&address](const IpSpan& span) { return span.contains(address); });
  }

  void release(const std::string& key) {
    std::erase_if(owners_, [&key](const auto& each) { return each.second.name == key; });
  }

  Assignment refuse(const std::string& key, std::string reason, std::string message) {
    release(key);
    return {{}, std::move(reason), std::move(message)};
  }

  // The owner that keeps `self` from the address, with the reason; "" if there is none.
  std::string conflict(const Owner& self, const IpAddress& address) const {
    for (auto [at, end] = owners_.equal_range(address); at != end; ++at) {
      const Owner& other = at->second;
      if (other.name == self.name) continue;
      if (self.sharing_key.empty()) return other.name;
      if (other.sharing_key != self.sharing_key)
        return other.name + ", which has another allow-shared-ip key";
      if (other.nodes != self.nodes)
        return other.name + ", which has another externalTrafficPolicy, selector or lbpool label";
      if (const auto port = std::ranges::find_first_of(self.ports, other.ports); port != self.ports.end())
        return other.name + ", which uses port " + *port;
    }
    return "";
  }

  std::optional<IpAddress> own_or_free(const Owner& self, IpFamily family) const {
    for (const auto& [address, owner] : owners_)
      if (owner.name == self.name && address.family() == family) return address;
    if (!self.sharing_key.empty())
      for (const auto& [address, owner] : owners_)
        if (address.family() == family && conflict(self, address).empty()) return address;
    for (const IpSpan& span : spans_) {
      if (span.first.family() != family) continue;
      for (IpAddress address = span.first; span.contains(address); address = address.plus(1)) {
        if (!owners_.contains(address) && !names_a_network(address)) return address;
        if (address == span.last) break;
      }
    }
    return std::nullopt;
  }

  // Where ranges of addresses meet, the last of one is its broadcast address. Who wishes for it gets it.
  static bool names_a_network(const IpAddress& address) {
    return address.is_v4() && (address.bytes().back() == '\0' || address.bytes().back() == '\xff');
  }

  const std::vector<IpSpan>& spans_;
  std::multimap<IpAddress, Owner> owners_;
};

}  // namespace

std::map<std::string, Assignment> assign_from_pool(std::vector<Object> services,
                                                   const std::vector<Object>& nodes,
                                                   const std::vector<IpSpan>& pool_spans) {
  Pool pool(pool_spans, nodes);
  // A Service keeps what it has, whoever gave it. A restored one then gets what it had.
  for (const Object& service : services) pool.keep(service, api::load_balancer_ips(service));
  put_in_turn(services);
  for (const Object& service : services)
    if (const auto former = split(service.annotation(api::kFormerAddressesAnnotation), ',');
        former.size() <= 2 && api::load_balancer_ips(service).empty())
      pool.keep(service, {former.begin(), former.end()});
  std::map<std::string, Assignment> out;
  for (const Object& service : services) out.emplace(service.key().str(), pool.choose(service));
  return out;
}

}  // namespace mk::controller::loadbalancer

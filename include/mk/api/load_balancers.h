#pragma once

#include <set>
#include <string>
#include <vector>

#include "mk/api/object.h"
#include "mk/api/views/corev1.h"

// Services of type LoadBalancer, and the nodes that take in their traffic, as k3s' ServiceLB chooses them.
namespace mk::api {

// The condition of a Service that has addresses of its own, from the pool: its message names them.
inline constexpr char kPoolAddresses[] = "PoolAddresses";
// These: one node at a time answers for each. Empty where the Service has other addresses, or none.
std::vector<std::string> pool_addresses(const Object& service);

std::vector<std::string> load_balancer_ips(const Object& service);  // or host names, whoever gave them

// Addresses of the pool, between commas, that a restored Service had. It gets them again if they are free.
inline constexpr char kFormerAddressesAnnotation[] = "mk.io/former-addresses";

// The items of spec.loadBalancerSourceRanges, or else of its older form, an annotation with CIDRs between
// commas. They are not validated, and they point into `service`.
std::vector<std::string_view> given_source_ranges(corev1::Service service);

// The message of this condition lists the nodes' addresses that serve a Service but are not in its status.
inline constexpr char kInternalAddresses[] = "InternalAddresses";
std::vector<std::string> internal_addresses(const Object& service);

// The addresses of `nodes` that clients should use: in each family the ExternalIPs, or without any the
// InternalIPs. Each address occurs once.
std::vector<std::string> published_addresses(const std::vector<Object>& nodes);

// A Node's further addresses, between commas, which a Service may request.
inline constexpr char kOtherAddressesAnnotation[] = "mk.io/other-addresses";
// The reason of the condition NodeAddresses, if a Service has the nodes' addresses in place of its request.
inline constexpr char kRequestedAddressMissing[] = "RequestedAddressMissing";

// Those that their labels do not leave out, whether or not they are ready.
std::vector<Object> balancing_nodes(const std::vector<Object>& nodes);

// Which of these a Service wants: its label lbpool chooses some, and externalTrafficPolicy Local those with a
// ready pod of it.
class WantedNodes {
 public:
  WantedNodes() = default;
  WantedNodes(const Object& service, const std::vector<Object>& slices);  // others' slices do no harm
  bool has(const Object& node) const;
  const std::string& pool() const { return pool_; }
  bool local() const { return local_; }

 private:
  std::string pool_;
  bool local_ = false;
  std::set<std::string, std::less<>> with_pods_;
};

}  // namespace mk::api

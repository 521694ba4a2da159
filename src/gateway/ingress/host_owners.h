#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "cluster/settings.h"

namespace mk::gateway {

// Which tenants serve each host that an object names. A tenant is a namespace; all trusted namespaces are
// the tenant "". Pure.
class HostOwners {
 public:
  // The claim is refused if `is_refused`, and otherwise shares its host with the first one.
  struct Conflict {
    HostClaim claim, first;
    bool is_refused;
  };

  explicit HostOwners(const Settings& settings) : settings_(settings) {}

  // `stored` is an earlier result of reservations(). A host stays with the namespace that it names while
  // that namespace claims it. The oldest claim decides the other hosts.
  void decide(std::vector<HostClaim> claims, std::string_view stored);
  std::string reservations() const;  // lines of "HOST NAMESPACE"

  std::string tenant_of(std::string_view ns) const;
  // Both return true for a trusted namespace, for an unclaimed host, and while their rule is not enforced.
  bool may_serve(std::string_view ns, const std::string& host) const;
  bool is_first(std::string_view ns, const std::string& host) const;

  const std::map<std::string, TenantOrder>& by_host() const { return by_host_; }
  const std::vector<Conflict>& conflicts() const { return conflicts_; }
  std::size_t place_of(const std::string& tenant, const std::string& host) const;  // SIZE_MAX: it has none

  api::Object first_object(const std::string& host) const;  // that names the host; empty if none does

 private:
  const HostClaim* rival_of(const HostClaim& claim) const;
  void grant(const HostClaim& claim);

  const Settings& settings_;
  std::map<std::string, HostClaim> first_;
  std::vector<const HostClaim*> granted_;  // those of `first_`, in order
  std::map<std::string, TenantOrder> by_host_;
  std::vector<Conflict> conflicts_;
};

}  // namespace mk::gateway

#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>

#include "mk/client/informer.h"
#include "mk/dns/dns.h"
#include "multicast_links.h"

namespace mk::dns {

// Which Service each .local name leads to. The gateway's Service stands for Ingresses and routes.
struct LocalNameTable {
  struct Refusal {
    api::Object service;
    std::string why;
  };

  std::map<std::string, api::Key> services;
  std::vector<Refusal> refusals;
};

// A name goes to the owner of its reservation, else to the Service that has it in `present`, else to the
// routes, else to the oldest Service if all that ask are of one namespace. Age does not decide between
// namespaces, because an old Service can be given a new name. Pure.
LocalNameTable decide_local_names(const std::vector<api::Object>& gateway_slices,
                                  std::vector<api::Object> services,
                                  const std::map<std::string, api::Key>& present,
                                  std::string_view cluster_domain);

// The addresses at which a link's devices reach a Service through this node, or at the addresses of its load
// balancer. `own` has all addresses of this machine. Pure.
std::vector<IpAddress> addresses_on_link(const api::Object& service, const MulticastLink& link,
                                         const std::set<IpAddress>& own, const LocalNameOptions& options);

// Follows the informers of a ZoneFeed, which must not have started.
class LocalNames {
 public:
  using Warn = std::function<void(const api::Object& about, const char* reason, std::string message)>;

  LocalNames(client::Informer& services, client::Informer& slices, const DnsOptions& options, Warn warn,
             std::function<void()> changed);

  // Returns whether the table has changed. Call it once the informers are complete.
  bool refresh();
  const std::map<std::string, api::Key>& table() const { return table_; }
  api::Object service(const api::Key& key) const { return services_.get(key); }
  std::string cluster_id() const;
  std::vector<IpAddress> gateway_addresses() const;

 private:
  std::vector<api::Object> gateway_slices() const;
  bool is_on() const;

  const client::Informer &services_, &slices_;
  const DnsOptions& options_;
  const Warn warn_;
  bool is_outdated_ = true;
  std::map<std::string, api::Key> table_;
  std::set<std::pair<std::string, std::string>> told_;  // the uid of a Service, and its refusal
};

}  // namespace mk::dns

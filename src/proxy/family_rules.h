#pragma once

#include <functional>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "conntrack.h"
#include "mk/proxy/proxy.h"
#include "mk/rt/blocking.h"
#include "rule_book.h"
#include "service_maps.h"

namespace mk::proxy {

// All Services' rules for one family of addresses, and how the kernel gets them.
class FamilyRules {
 public:
  // `read_again` has to call put() for the Service of that name.
  FamilyRules(IpFamily family, rt::BlockingPool& pool, const ProxyOptions& options,
              std::function<void(const std::string&)> read_again);

  IpFamily family() const { return family_; }
  rt::Task<Result<void>> start();  // finds the programs
  // A Service, by "namespace/name", with its ports anew; none: it is gone, or has no address of the family.
  // Returns what is then open to the outside.
  std::vector<Frontend> put(const std::string& key, std::vector<ServicePort> ports);
  // Brings the kernel up to date. After a failure everything is written anew by the next call.
  rt::Task<Result<void>> apply();
  // False when somebody has removed rules: then apply() writes all.
  rt::Task<bool> check();
  bool has_to_write_all() const { return everything_; }
  rt::Task<Result<void>> tear_down();

 private:
  void put_address_redirects();
  void note_replacement(const std::string& key, const std::vector<ServicePort>& ports);
  ServiceRules redirects_of(const std::string& key, const std::vector<ServicePort>& ports) const;
  rt::Task<Result<Present>> present();
  rt::Task<Result<void>> restore(std::string text);
  rt::Task<Result<void>> apply_everything();
  rt::Task<Result<void>> apply_without_sctp(Error why);
  rt::Task<Result<void>> commit(netlink::FilterChanges changes);
  rt::Task<> update_maps(bool everything);
  rt::Task<Result<void>> remove_maps();
  rt::Task<> forget_stale();

  const IpFamily family_;
  const bool serves_;
  const IpSet published_, node_port_addresses_;
  const std::vector<IpRange> routed_networks_;
  rt::BlockingPool& pool_;
  std::vector<LocalRedirect> redirects_;
  std::map<std::string, std::string>
      replacements_;  // by Service: the redirected address that its own endpoints serve
  std::string cluster_cidr_, service_cidr_;
  std::function<void(const std::string&)> read_again_;
  std::optional<ServiceMaps> maps_;  // none where the kernel refuses them: iptables then has all ports
  RuleBook book_{Facts()};
  std::unordered_map<std::string, UdpView> udp_;  // of Services with UDP ports
  std::vector<StaleFlows> stale_;                 // to forget once the rules are in force
  std::set<std::string> sctp_services_;
  bool everything_ = true;  // what the kernel holds is not known
  bool sctp_ = true;        // this kernel takes rules for SCTP, as far as is known
};

}  // namespace mk::proxy

#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "gateway_api/parents.h"
#include "gateway_api/policies.h"
#include "gateway_api/rules.h"

namespace mk::gateway {

// A route of any kind on its way to the table and to its status.
class RouteReader {
 public:
  // `rules` and `parents` must outlive it.
  RouteReader(std::string kind, api::Object route, const Rules& rules, std::vector<Parent>& parents,
              const GatewayWorld& world);

  bool has_parent();  // among `parents`
  // Attaches it to those listeners that take it. With its status.
  api::Object judge();
  void withdraw();  // undoes judge()
  void add_routes(Table& out) const;
  // Those through which something reaches the pods that this gateway speaks to.
  const std::set<api::Key>& gateways() const { return gateways_; }

 private:
  // How requests come to the route.
  struct Way {
    std::string host;
    std::vector<std::string> elsewhere;
    bool decrypted;
    std::size_t gateway;      // whose certificate pods are shown, or that of nobody
    std::string tenant = {};  // the Gateway's namespace, whose listeners decide who shares a host
    auto operator<=>(const Way&) const = default;
  };

  Parent* find_parent(const api::Json& ref);
  Fault attach(const api::Json& ref, Parent& parent);
  void lead(const Listener& listener, const Parent& parent, const std::vector<std::string>& hosts);
  api::Json judge_parent(const api::Json& ref, Parent& parent);
  bool is_tunnel() const { return kind_ == "TLSRoute" || kind_ == "TCPRoute"; }

  const std::string kind_;
  const api::Object route_;
  const Rules& rules_;
  std::vector<Parent>& parents_;
  const GatewayWorld& world_;
  const std::vector<std::string> hostnames_;
  std::map<Way, std::set<int>> ways_;  // with the ports
  std::set<api::Key> gateways_;
  std::vector<Listener*> attached_;
};

}  // namespace mk::gateway

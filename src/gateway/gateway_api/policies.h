#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "cluster/world.h"
#include "gateway_api/conditions.h"

namespace mk::gateway {

struct GatewayWorld;

// BackendTLSPolicies: the pods of which Services speak TLS, and who they must prove to be.
class Policies {
 public:
  Policies(std::vector<api::Object> policies, const GatewayWorld& world);

  // `backend` is a port of a Service. Broken if the policy for it cannot be followed.
  void apply(const api::Key& service, const PortReference& port, Backend& backend) const;
  // Requests come to the Service through this Gateway.
  void lead(const api::Key& gateway, const api::Key& service);
  // With their status.
  std::vector<api::Object> judge(const std::string& now) const;

 private:
  struct Policy {
    api::Object object;
    Fault refused, unresolved;
    std::shared_ptr<const net::ServerProof> proof;
    std::set<api::Key> gateways;
  };
  using Target = std::pair<api::Key, std::string>;  // a Service, and the name of its port or ""

  const World& world_;
  std::vector<Policy> policies_;
  std::map<Target, std::size_t> by_target_;
  std::multimap<api::Key, std::size_t> by_service_;  // those too that another one goes before
};

}  // namespace mk::gateway

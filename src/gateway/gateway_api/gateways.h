#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "cluster/budget.h"
#include "cluster/world.h"
#include "gateway_api/conditions.h"
#include "mk/api/gateway_classes.h"

// The Gateway API: from Gateways and their routes to the table of routes, and to what their status says.
// Pure.
namespace mk::gateway {

using api::kGatewayController;
inline constexpr const char* kGatewayGroup = "gateway.networking.k8s.io";
inline constexpr const char* kRouteKinds[] = {"GRPCRoute", "HTTPRoute", "TCPRoute", "TLSRoute"};

api::Json gateway_class();

using ObjectsByKind = std::map<std::string, std::vector<api::Object>, std::less<>>;

struct GatewayWorld {
  const World& world;
  ObjectsByKind objects;  // of the group; Gateways only if they are this gateway's
  std::function<api::Object(std::string name)> ns;
  // Where it answers now on all of these ports, by what a status said before.
  std::function<std::vector<std::string>(std::vector<std::string> before, std::vector<int> ports)> addresses;
  std::string now;                   // as metav1.Time
  bool gives_own_addresses = false;  // to the Gateways that request none too
  // add_gateways() sets these two.
  Budget* budget = nullptr;
  std::vector<Diagnostic>* findings = nullptr;

  const std::vector<api::Object>& all(std::string_view kind) const;
  // Runs the translation of one object within its budget. A fault means that its result must be discarded.
  Fault run(const api::Object& object, const std::function<void()>& translate) const;
};

// Adds routes, tunnels, certificates and doors to the table. The objects with the status that they should
// have; classes are this gateway's. An object that is beyond its budget or fails gets a finding.
ObjectsByKind add_gateways(const GatewayWorld& world, Table& out, std::vector<Diagnostic>& findings);

}  // namespace mk::gateway

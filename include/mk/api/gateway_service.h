#pragma once

#include <string>
#include <vector>

#include "mk/api/object.h"
#include "mk/api/types.h"
#include "mk/base/ip.h"

// The Service of the ingress gateway. Each node that runs a gateway has one EndpointSlice of it for each
// family.
namespace mk::api {

inline constexpr char kGatewayNamespace[] = "kube-system", kGatewayService[] = "mk-gateway";
// Annotations of these slices.
inline constexpr char kBridgeAddressAnnotation[] = "mk.io/bridge-address";
inline constexpr char kProxyProtocolAnnotation[] = "mk.io/proxy-protocol";
inline constexpr char kWantedPortsAnnotation[] = "mk.io/wanted-ports";  // "web=80", where it has a spare one
inline constexpr char kClosedPortsAnnotation[] = "mk.io/closed-ports";  // "web": only for the cluster
// While hosts are reserved: the only namespaces whose load balancers may take the ports 80 and 443 of nodes.
inline constexpr char kWebPortOwnersAnnotation[] = "mk.io/web-port-owners";
// A load balancer with this annotation never gets the nodes' addresses.
inline constexpr char kPoolOnlyAnnotation[] = "mk.io/pool-only";

// The group of the gateway's process. Its own node tells the gateway's connections from others by it.
inline constexpr std::uint32_t kGatewayGroup = 65530;

// A gateway listens in this range for the ports that only a Service leads to.
inline constexpr int kFirstGatewaySparePort = 29000, kGatewaySparePorts = 1000;

// The protections of ingress-nginx for a whole host that the gateway cannot enforce, without their prefix.
// `mk doctor` reports them before an upgrade, when no gateway does.
inline constexpr const char* kHostClosingAnnotations[] = {"auth-tls-match-cn", "ssl-ciphers"};

// A node's addresses on the bridge of mk's pod network. Gateways and relays connect from them. No masqueraded
// packet leaves a node with such a source, so it identifies a process of that node.
std::vector<IpAddress> bridge_addresses(const Object& node);

struct GatewayPort {
  std::string name;
  bool is_udp = false;
  int port = 0;            // of this gateway
  int wanted = 0;          // of the settings, at which relays listen
  bool is_closed = false;  // to clients outside the cluster
};

struct GatewayEndpoint {
  std::string slice, node;
  IpAddress address;                // of the node
  std::optional<IpAddress> bridge;  // absent with CNI plugins
  bool ready = false;
  std::string proxy_protocol;  // "CIDR" for both web ports, or "web=CIDR" for one
  std::vector<GatewayPort> ports = {};
};
std::vector<GatewayEndpoint> gateway_endpoints(const std::vector<Object>& slices);

// What one node knows of the gateways.
struct GatewayView {
  std::vector<GatewayEndpoint> endpoints;
  std::vector<IpAddress>
      listeners;  // the bridge addresses of this node, if a gateway or a relay listens there
};

}  // namespace mk::api

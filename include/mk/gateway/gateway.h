#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "mk/api/gateway_service.h"
#include "mk/base/ip_set.h"
#include "mk/client/client.h"
#include "mk/rt/clock.h"
#include "mk/rt/loop.h"
#include "mk/rt/random.h"

namespace mk::gateway {

struct SocketPort {
  int number = 0;
  bool is_udp = false;
  bool is_closed = false;  // to clients outside the cluster

  auto operator<=>(const SocketPort&) const = default;
};

struct GatewayOptions {
  std::string node_name;
  bool has_bridge = true;                // false with CNI plugins
  std::string bind_address = "0.0.0.0";  // of its ports
  std::vector<IpRange> cluster_ranges;   // of pods and Services
  bool reserves_hosts = false;           // the default of the setting reserve-hosts
  bool orders_certificates = true;       // from an ACME server; those that it has are served anyway
  // The addresses at which this machine answers, or may do so after a failover.
  std::function<std::vector<std::string>()> machine_addresses = [] { return std::vector<std::string>(); };
  // After a change of these two, the owner calls Gateway::bind_again().
  std::function<IpSet()> published = IpSet::all;
  std::function<std::string(SocketPort)> pod_with = [](SocketPort) { return ""; };      // it gets that port
  std::function<std::string(SocketPort)> program_with = [](SocketPort) { return ""; };  // for messages
  std::function<void(std::vector<SocketPort>)> see_ports = [](const std::vector<SocketPort>&) {};
};

// Leads requests from outside to Services, as Ingresses say. They are answered by a process of its own, which
// knows nothing of the cluster but where to send what, and has no rights on the machine. It runs, and has the
// ports, only while there is an Ingress for it.
class Gateway {
 public:
  virtual ~Gateway() = default;
  virtual void start() = 0;
  virtual rt::Task<> stop() = 0;
  virtual void bind_again() = 0;
  virtual bool serves_web() const = 0;               // at port 80 or 443 of this node
  virtual void see(const api::GatewayView& view) {}  // only a relay needs it
};

// `client` reads Ingresses, their classes, Services, EndpointSlices, Nodes and Secrets, makes an IngressClass
// and writes the status of Ingresses and Events about them. References must outlive the object.
std::unique_ptr<Gateway> make_gateway(rt::Loop& loop, rt::Clock& clock, rt::Random& random,
                                      client::Client& client, GatewayOptions options);

// For a node that must not have the certificates: its process passes the connections to ports 80 and 443 on
// to the gateways, with the client's address. It runs only while the view has gateways and listeners.
// `client` deletes the EndpointSlices that a former gateway of this node has left.
std::unique_ptr<Gateway> make_relay(rt::Loop& loop, rt::Clock& clock, client::Client& client,
                                    GatewayOptions options);

// That process (`mk gateway`): its standard input is a socket to the one that started it.
[[noreturn]] void run_front(const std::string& bind_address);
// The process that runs lego for one order (`mk lego`), with such a socket too.
[[noreturn]] void run_lego();

}  // namespace mk::gateway

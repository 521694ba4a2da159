#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "mk/client/informer.h"
#include "mk/gateway/gateway.h"
#include "table/table.h"

namespace mk::gateway {

// Tells the cluster where this gateway is: in the Service's EndpointSlices, and in the addresses of statuses.
class Registration {
 public:
  // `changed` is called when a Node changes in a way that matters. The references outlive the object.
  Registration(client::Client& client, rt::Clock& clock, rt::Random& random, const GatewayOptions& options,
               std::function<void()> changed);

  client::Informer& nodes() { return nodes_; }  // the owner starts it
  // Takes the gateway's Service, which may be empty, and its slices. The functions below use this state.
  void refresh(api::Object service, std::vector<api::Object> slices);

  // Adds the source addresses, and the relays as senders of PROXY headers. The table has its settings.
  void add_to(Table& table);
  // The addresses of an Ingress or a Gateway with these listeners. Each gateway adds only its own, and keeps
  // the order of the others, so that the gateways agree.
  std::vector<std::string> addresses(std::vector<std::string> before, const std::vector<int>& ports,
                                     bool serves) const;
  // Those of all nodes, of this machine's interfaces, and of the Service's load balancer.
  std::set<IpAddress> node_addresses() const;
  const api::Object& node() const { return node_; }
  const api::Object& service() const { return service_; }
  bool is_ready_gateway(std::string_view node) const;  // as its slices say
  void set_local_hosts(std::string text) {
    local_hosts_ = std::move(text);
  }  // as local_hosts.h describes them
  // Without `bindings` this node serves nothing. The Service is created if `has_routes`. `findings` is the
  // text of finding_list.h.
  rt::Task<Result<void>> publish(bool has_routes, std::vector<Binding> bindings, std::string findings);

 private:
  api::Object own_slice(IpFamily family) const;  // empty if the node has no such address
  rt::Task<Result<void>> write_own_slice(IpFamily family);
  rt::Task<Result<void>> write_service();

  client::Client& client_;
  const GatewayOptions& options_;
  client::Informer nodes_;
  api::Object service_, node_;
  std::vector<api::Object> slices_;
  std::vector<api::GatewayEndpoint> endpoints_;
  std::vector<std::string> published_, of_others_;  // addresses of the ready gateways
  std::vector<Binding> bindings_;                   // those that the Service leads to
  std::string proxy_protocol_, port_owners_, findings_, local_hosts_;
  bool has_published_ = false;
};

}  // namespace mk::gateway

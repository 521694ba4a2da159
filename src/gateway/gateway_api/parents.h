#pragma once

#include <string>
#include <vector>

#include "gateway_api/listeners.h"
#include "gateway_api/own_addresses.h"

namespace mk::gateway {

// What routes name as their parent: a Gateway, or a ListenerSet that adds to one.
struct Parent {
  std::string kind;
  api::Object object;
  std::size_t gateway = 0;  // which of all parents is the Gateway, this one itself perhaps
  Fault refused;            // all of it
  std::vector<Listener> listeners;
  // What a Gateway shows to pods that ask who it is.
  std::optional<pki::KeyPair> certificate = std::nullopt;
  Fault unresolved = {};  // it refers to one that is not there

  int space = kNodePorts;  // of its ports
  // Of a Gateway that has its own address.
  std::vector<std::string> requested = {};
  GivenAddresses given = {};

  bool works() const;
};

// The Gateways, the oldest first, each with its ListenerSets behind it.
std::vector<Parent> read_parents(const GatewayWorld& world);

// Hosts that a listener leaves to others of its Gateway, which name them more exactly: as Route::elsewhere.
std::vector<std::string> hosts_of_others(const Listener& listener, const Parent& parent,
                                         const std::vector<Parent>& all);

// With their status. `all`: every parent, with the routes attached.
api::Object judge_gateway(const Parent& gateway, const std::vector<Parent>& all, const GatewayWorld& world);
api::Object judge_listener_set(const Parent& set, const GatewayWorld& world);

}  // namespace mk::gateway

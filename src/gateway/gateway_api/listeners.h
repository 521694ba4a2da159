#pragma once

#include <optional>
#include <string>
#include <vector>

#include "gateway_api/conditions.h"
#include "gateway_api/gateways.h"

namespace mk::gateway {

// May objects of `kind` in a namespace refer to something in another one? A ReferenceGrant there says so.
struct Reference {
  std::string from_kind, from_ns;
  std::string group, kind, ns, name;
};
bool is_granted(const std::vector<api::Object>& grants, const Reference& reference);

// Is a namespace one of those that `namespaces` selects, in the form of allowedRoutes and allowedListeners?
// `own`: where the object is that says so; `usual`: what it means when it says nothing.
bool selects_namespace(const api::Json* namespaces, std::string_view usual, std::string_view own,
                       std::string_view asked, const GatewayWorld& world);

// The certificate that `owner`, of this kind, refers to; nullopt: the fault says why there is none.
std::optional<Certificate> find_certificate_of(const std::string& kind, const api::Object& owner,
                                               const api::Json& ref, const GatewayWorld& world,
                                               const char* invalid, Fault& fault);

// A listener of a Gateway or of a ListenerSet, and what became of it.
struct Listener {
  std::string name, hostname, protocol;
  std::int64_t port = 0;
  int door = 0;                    // the port as routes name it
  bool decrypts = false;           // it has certificates, and TLS ends here
  Fault refused;                   // not accepted
  bool conflicts = false;          // that is so since another one was there before
  Fault unresolved;                // accepted, but it refers to something that is not there
  std::vector<std::string> kinds;  // of routes that it takes
  api::Json allowed;               // allowedRoutes.namespaces
  std::vector<Certificate> certificates;
  int attached = 0;
  std::vector<std::pair<std::string, std::vector<std::string>>> hosts;  // of attached routes, by their kinds

  bool encrypted() const { return protocol == "HTTPS" || protocol == "TLS"; }
  bool works() const { return !refused && (!decrypts || !certificates.empty()); }
  bool takes(std::string_view kind) const;
  // Those of a route's hosts that are this listener's too, as Route::host has them; nothing: they have none
  // in common.
  std::vector<std::string> common_hosts(const std::vector<std::string>& hostnames) const;
  // `before`: status.listeners of the object that has it.
  api::Json status(const api::Object& owner, const std::string& now) const;
};

// `kind`: of the object that has the listener. `space` is the PortSpace of its Gateway.
Listener read_listener(const std::string& kind, const api::Object& owner, const api::Json& json, int space,
                       const GatewayWorld& world);

// "*.a.example" as Route::host has it.
std::string as_host(const std::string& hostname);
// Is every host of `inner` one of `outer`, both as Route::host has them?
bool covers(std::string_view outer, std::string_view inner);

}  // namespace mk::gateway

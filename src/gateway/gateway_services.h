#pragma once

#include <vector>

#include "mk/client/informer.h"
#include "mk/gateway/review.h"
#include "registration.h"

namespace mk::gateway {

// Writes the Services of the Gateways that have their own address, and this node's EndpointSlices for them.
// All gateways write the same Services.
class GatewayServices {
 public:
  // Call this before the informers start. The references outlive the object.
  GatewayServices(client::Client& client, client::Informer& services, client::Informer& slices,
                  const Registration& registration);

  // Deletes the Services of all other Gateways. Returns a finding for each Gateway whose objects could not
  // be written.
  rt::Task<std::vector<Diagnostic>> write(std::vector<OwnAddress> wanted, std::vector<Binding> bindings);

 private:
  rt::Task<Result<void>> write_service(OwnAddress wanted, std::vector<Binding> bindings);

  client::Client& client_;
  const client::Informer &services_, &slices_;
  const Registration& registration_;
};

}  // namespace mk::gateway

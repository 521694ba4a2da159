#pragma once

#include "kit/controller.h"

namespace mk::controller {

// Nodes lead their pods to their own DNS, and the Service kube-dns needs no endpoints. But plugins of the pod
// network may lead pods to Services themselves, by endpoints alone: for them the nodes are those.
class DnsEndpointsController : public Controller {
 public:
  explicit DnsEndpointsController(Context& context);

 private:
  rt::Task<Result<void>> reconcile(api::Key key) override;
  rt::Task<Result<void>> put(api::Key key, IpFamily family);

  client::Informer &nodes_, &services_, &slices_;
};

// The slice of one family; without endpoints where the Service selects pods, which then answer. Pure.
api::Object dns_slice(const api::Object& service, const std::vector<api::Object>& nodes, IpFamily family,
                      int port);

}  // namespace mk::controller

#pragma once

#include "kit/controller.h"

namespace mk::controller {

// Removes PodCertificateRequests half an hour after they were made: kubelets have read the answers long
// since.
class PodCertificateCleaner : public Controller {
 public:
  explicit PodCertificateCleaner(Context& context);

 private:
  rt::Task<Result<void>> reconcile(api::Key key) override;
  client::Informer& requests_;
};

// Keeps the one ClusterTrustBundle by which pods know the API server, as a file where they want it.
class ServingTrustPublisher : public Controller {
 public:
  explicit ServingTrustPublisher(Context& context);
  void start() override;

 private:
  rt::Task<Result<void>> reconcile(api::Key key) override;
  client::Informer& bundles_;
};

// Named after what is in it, so that a replaced CA makes a new one.
api::Object serving_trust_bundle(const std::string& ca_pem);

}  // namespace mk::controller

#pragma once

#include "kit/controller.h"

namespace mk::controller {

// The CIS benchmark's rules for each namespace. The default ServiceAccount mounts no token unless its
// automountServiceAccountToken is set explicitly (5.1.5). A namespace without a NetworkPolicy gets one that
// admits only its own pods (5.3.2).
class NamespaceDefaults : public Controller {
 public:
  explicit NamespaceDefaults(Context& context);

 private:
  rt::Task<Result<void>> reconcile(api::Key key) override;
  rt::Task<Result<void>> disable_automount(std::string ns);
  rt::Task<Result<void>> add_network_policy(std::string ns);

  client::Informer& namespaces_;
  client::Informer& accounts_;
  client::Informer& policies_;
};

}  // namespace mk::controller

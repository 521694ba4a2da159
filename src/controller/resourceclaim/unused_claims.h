#pragma once

#include "kit/controller.h"

#include "mk/api/views/resourcev1.h"

namespace mk::controller {

// Takes pods that will not run any more off the ResourceClaims that were reserved for them. A claim that
// nobody uses then is allocated no longer, so that others get its devices; one that was made for such a pod
// goes.
class UnusedClaims : public Controller {
 public:
  explicit UnusedClaims(Context& context);

 private:
  rt::Task<Result<void>> reconcile(api::Key key) override;
  rt::Task<Result<bool>> will_run(std::string ns, api::resourcev1::ResourceClaimConsumerReference user);
  rt::Task<Result<void>> release(api::Object claim,
                                 std::vector<api::resourcev1::ResourceClaimConsumerReference> users);

  client::Informer& pods_;
  client::Informer& claims_;
};

}  // namespace mk::controller

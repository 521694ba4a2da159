#pragma once

#include "kit/controller.h"
#include "kit/defined_resources.h"
#include "kit/selector_index.h"
#include "mk/api/views/metav1.h"

namespace mk::controller {

// Keeps the status of PodDisruptionBudgets: how many of the pods they select may be evicted now. Keys are
// budgets.
class DisruptionController : public Controller {
 public:
  explicit DisruptionController(Context& context);

 private:
  struct Scale {
    std::int64_t total = 0;
    std::size_t unmanaged = 0;  // pods without a controller, whose scale nobody knows
  };

  Keys budgets_of_pod(const api::Object& before, const api::Object& after);
  rt::Task<Result<void>> reconcile(api::Key key) override;
  rt::Task<Result<Scale>> scale_of(std::vector<api::Object> pods);
  api::Object deployment_of(const std::string& ns, api::metav1::OwnerReference owner);
  rt::Task<Result<api::Object>> read_scale(api::Object pod);

  client::Informer& budgets_;
  client::Informer& pods_;
  client::Informer& sets_;
  client::Informer& deployments_;
  DefinedResources defined_;
  SelectorIndex selectors_{budgets_};
};

// An eviction marks its pod as a disruption's target before it deletes it. A mark that no deletion followed
// is taken back. Keys are pods.
class StaleDisruptionController : public Controller {
 public:
  explicit StaleDisruptionController(Context& context);

 private:
  rt::Task<Result<void>> reconcile(api::Key key) override;
  client::Informer& pods_;
};

}  // namespace mk::controller

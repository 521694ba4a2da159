#pragma once

#include "kit/controller.h"
#include "upgradeplan/channel.h"

namespace mk::controller {

// Brings nodes to another release, one after the other, as a Plan says (mk/api/upgrade_plan.h).
class UpgradePlanController : public Controller {
 public:
  explicit UpgradePlanController(Context& context);
  void start() override;

 private:
  rt::Task<> begin();
  rt::Task<Result<void>> update_definition(api::Object wanted);
  rt::Task<Result<void>> reconcile(api::Key key) override;
  void report_channel(const api::Object& plan, const Result<api::PlannedRelease>& answer);
  rt::Task<Result<void>> set_turn(api::Key node, api::Json plan);

  client::Informer plans_;
  client::Informer& nodes_;
  client::Informer& volumes_;
  upgradeplan::Channels channels_;
};

}  // namespace mk::controller

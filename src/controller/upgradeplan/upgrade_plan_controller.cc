#include "upgradeplan/upgrade_plan_controller.h"

#include "kit/objects.h"
#include "kit/own_kinds.h"
#include "mk/api/upgrade_plan.h"
#include "upgradeplan/definition.h"
#include "upgradeplan/progress.h"

namespace mk::controller {

UpgradePlanController::UpgradePlanController(Context& context_)
    : Controller(context_, "upgrade-plan-controller", 1),
      plans_(client(), context_.clock, context_.random, api::kUpgradePlans, "", client::ListOptions()),
      nodes_(watch(api::resources::kNodes, [this](const api::Object&, const api::Object&) {
        for (const auto& plan : plans_.all()) enqueue_batched(plan.key(), std::ssize(nodes_));
        return Keys();
      })) {
  woken_by(plans_, self);
}

void UpgradePlanController::start() {
  context().group.spawn("upgrade plans", begin());
}

rt::Task<> UpgradePlanController::begin() {
  co_await define_kinds(client(), clock(), read_definitions(upgradeplan::kDefinition));
  plans_.start(context().group);
  co_await plans_.wait_synced();
  Controller::start();
}

rt::Task<Result<void>> UpgradePlanController::reconcile(api::Key key) {
  const api::Object plan = plans_.get(key);
  if (!plan || plan.deleting()) co_return ok();
  const auto step = upgradeplan::next_step(plan, nodes_.all());
  for (const auto& node : step.end) MK_CO_TRY(co_await set_turn(node, nullptr));
  for (const auto& node : step.begin) {
    log().info("upgrading a node", "node", node.name, "version", plan.text_at("spec.version"));
    MK_CO_TRY(co_await set_turn(node, api::text(key.name)));
  }
  auto changed = with_condition(plan, step.complete, clock().now());
  co_return co_await write_status(api::kUpgradePlans, plan, std::move(changed));
}

rt::Task<Result<void>> UpgradePlanController::set_turn(api::Key node, api::Json plan) {
  api::Json change(api::JsonObject{});
  api::JsonObject annotations;
  annotations[api::kUpgradePlan] = std::move(plan);
  api::set(change, "metadata.annotations", std::move(annotations));
  auto done = co_await client().patch(api::resources::kNodes, node, "", client::PatchType::kMerge,
                                      std::move(change), client::WriteOptions());
  if (!done.ok() && !done.error().is(Reason::kNotFound)) co_return std::move(done).error();
  co_return ok();
}

}  // namespace mk::controller

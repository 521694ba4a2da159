#include "upgradeplan/upgrade_plan_controller.h"

#include "kit/defined_resources.h"
#include "kit/objects.h"
#include "kit/own_kinds.h"
#include "mk/api/mirror.h"
#include "mk/api/upgrade_plan.h"
#include "mk/api/volume_matching.h"
#include "mk/rt/backoff.h"
#include "upgradeplan/definition.h"
#include "upgradeplan/progress.h"

namespace mk::controller {
namespace {

constexpr int kPlanWorkers = 4;  // a slow channel holds one of them

}  // namespace

UpgradePlanController::UpgradePlanController(Context& context_)
    : Controller(context_, "upgrade-plan-controller", kPlanWorkers),
      plans_(client(), context_.clock, context_.random, api::kUpgradePlans, "", client::ListOptions()),
      nodes_(watch(api::resources::kNodes,
                   [this](const api::Object&, const api::Object&) {
                     for (const auto& plan : plans_.all()) enqueue_batched(plan.key(), std::ssize(nodes_));
                     return Keys();
                   })),
      volumes_(watch(api::volume::kVolumes,
                     [this](const api::Object& before, const api::Object& after) {
                       if (!(after ? after : before).annotation(api::mirror::kRecord).empty())
                         for (const auto& plan : plans_.all()) enqueue(plan.key());
                       return Keys();
                     })),
      channels_(context_.clock) {
  woken_by(plans_, self);
}

void UpgradePlanController::start() {
  context().group.spawn("upgrade plans", begin());
}

rt::Task<> UpgradePlanController::begin() {
  const auto definitions = read_definitions(upgradeplan::kDefinition);
  co_await define_kinds(client(), clock(), definitions);
  plans_.start(context().group);
  co_await plans_.wait_synced();
  Controller::start();
  // Plans work meanwhile, because one of them may be upgrading this cluster.
  for (rt::Backoff retry(std::chrono::seconds(1), std::chrono::minutes(5));;) {
    const auto updated = co_await update_definition(definitions.front());
    if (updated.ok()) break;
    log().warn("cannot update the definition of Plans, will retry", "error", updated.error().message());
    co_await clock().sleep_for(retry.next());
  }
}

rt::Task<Result<void>> UpgradePlanController::update_definition(api::Object wanted) {
  const auto stored = co_await client().get(kDefinitions, wanted.key());
  if (!stored.ok()) co_return stored.error();
  if (!upgradeplan::lacks_fields(*stored, wanted)) co_return ok();
  api::Json change(api::JsonObject{});
  api::set(change, "spec", *api::find(wanted.json(), "spec"));
  auto done = co_await client().patch(kDefinitions, wanted.key(), "", client::PatchType::kMerge,
                                      std::move(change), client::WriteOptions());
  if (!done.ok()) co_return std::move(done).error();
  for (const auto& plan : plans_.all()) enqueue(plan.key());
  co_return ok();
}

rt::Task<Result<void>> UpgradePlanController::reconcile(api::Key key) {
  const api::Object plan = plans_.get(key);
  if (!plan || plan.deleting()) {
    channels_.forget(key.name);
    co_return ok();
  }
  Result<api::PlannedRelease> release = api::planned_release(plan);
  if (api::follows_channel(plan)) {
    auto answer = co_await channels_.read(plan);
    enqueue_after(key, answer.next_poll);
    release = std::move(answer.release);
  }
  const api::Object resolved = upgradeplan::with_release(plan, release, clock().now());
  const auto step = upgradeplan::next_step(resolved, nodes_.all(), volumes_.all());
  // The status comes first, because a node reads the channel's release there when its turn begins.
  auto changed = with_condition(resolved, step.complete, clock().now());
  MK_CO_TRY(co_await write_status(api::kUpgradePlans, plan, std::move(changed)));
  if (api::follows_channel(plan)) report_channel(plan, release);
  for (const auto& node : step.end) MK_CO_TRY(co_await set_turn(node, nullptr));
  for (const auto& node : step.begin) {
    log().info("upgrading a node", "node", node.name, "version", api::planned_release(resolved).version);
    MK_CO_TRY(co_await set_turn(node, api::text(key.name)));
  }
  co_return ok();
}

// `plan` has the status from before this answer, so that each transition gives one event.
void UpgradePlanController::report_channel(const api::Object& plan,
                                           const Result<api::PlannedRelease>& answer) {
  const std::string before = api::planned_release(plan).version;
  const bool has_failed = upgradeplan::resolve_failure(plan).has_value();
  if (!answer.ok()) {
    if (!has_failed) event(plan, "Warning", "ResolveFailed", answer.error().message());
  } else if (api::is_newer_release(before, answer->version)) {
    event(plan, "Warning", "ChannelWentBack",
          "the channel went back from " + before + " to " + answer->version + "; no node is downgraded");
  } else if (has_failed || before != answer->version) {
    event(plan, "Normal", "Resolved", "the channel names " + answer->version);
  }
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

#include "restoring/namespace_restore.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/api/any_object.h"
#include "mk/api/editors/corev1.h"
#include "mk/api/record.h"
#include "mk/api/resource.h"
#include "mk/base/assert.h"
#include "mk/base/log.h"
#include "operations/operation_steps.h"
#include "restoring/claim_restore.h"
#include "restoring/inert_copy.h"
#include "restoring/namespace_store.h"
#include "restoring/namespace_survey.h"
#include "restoring/new_namespace.h"
#include "restoring/object_restore.h"

namespace mk::backup {
namespace {

using api::resources::kNamespaces;

const api::Gvr kNetworkPolicies{"networking.k8s.io", "v1", "networkpolicies"};

// kGone from any method: the plan has become void.
class NamespaceRestore {
 public:
  NamespaceRestore(const Run& run, Request& request, StoredPlan& stored, std::shared_ptr<SavedState> state)
      : run_(run), request_(request), stored_(stored), plan_(stored.plan), state_(std::move(state)) {}

  // Takes all steps that can be taken now. Those that stay pending wait for the data of a claim.
  rt::Task<Result<void>> carry_out() {
    MK_CO_TRY(co_await prepare_target());
    for (ObjectStep& step : plan_.steps) {
      if (step.is_pending()) MK_CO_TRY(co_await advance(step));
      prerequisites_.note(step);
      plan_.is_partial = plan_.is_partial || step.is_missing();
    }
    if (!awaited_.empty()) co_return ok();
    MK_CO_TRY(co_await attach_owners());
    MK_CO_ASSIGN(const bool is_in_use, co_await has_workloads(run_, plan_.request.target()));
    const bool is_filled = plan_.is_fresh && (is_in_use || !plan_.is_partial);
    co_return is_filled ? co_await unmark_namespace(run_, plan_.request.target()) : ok();
  }

 private:
  rt::Task<Result<void>> advance(ObjectStep& step) {
    if (request_.is_withdrawn)
      co_return Error(Reason::kGone, "the job was cancelled; repeat the command to finish it");
    // The stored plan forgets what is done, so an object that its owner deletes again does not return.
    if (step.resource != std::exchange(resource_, step.resource)) {
      run_.show(step.resource);
      MK_CO_TRY(co_await update_plan(run_, stored_));
    }
    if (std::string why = prerequisites_.why_waiting(step); !why.empty()) {
      step.end(ObjectStep::Action::kFail, std::move(why));
    } else if (!awaited_.empty() && needs_prerequisites(step) && !plan_.request.skips_checks) {
      step.why = "it waits for " + awaited_;
    } else if (const auto taken = co_await take(step); !taken.ok()) {
      step.end(ObjectStep::Action::kFail, taken.error().message());
    } else if (step.is_pending() && awaited_.empty()) {
      awaited_ = step.subject();
      plan_.message = fmt::format("it waits for {}: {}", awaited_, step.why);
    }
    co_return ok();
  }

  api::Key target_key() const { return api::Key("", plan_.request.target()); }

  rt::Task<Result<api::Object>> read_saved(std::string resource, api::Key key) {
    MK_CO_ASSIGN(api::Object out, co_await run_.blocking([state = state_, resource, key] {
      return state->find(resource, key);
    }));
    if (!out) co_return Error(Reason::kNotFound, "the backup lacks it");
    co_return out;
  }

  // The policy of an inert copy precedes every object that could run.
  rt::Task<Result<void>> prepare_target() {
    MK_CO_ASSIGN(const api::Object saved,
                 co_await read_saved(kNamespaces.qualified(), api::Key("", plan_.request.ns)));
    MK_CO_ASSIGN(api::Object present, co_await run_.find(kNamespaces, target_key()));
    const bool is_planned = plan_.target_uid.empty()
                                ? !present || present.annotation(kRestoredFrom) == origin_of(saved)
                                : present && present.uid() == plan_.target_uid;
    if (!is_planned || (present && present.deleting()))
      co_return Error(Reason::kGone, "the namespace was deleted or created since the plan was made");
    if (plan_.is_fresh && !(present && present.find_annotation(kRestoredFrom))) {
      const api::Object wanted = with_saved_settings(present, saved);
      MK_CO_ASSIGN(present, co_await (present ? run_.update(kNamespaces, wanted)
                                              : run_.create(kNamespaces, "", wanted)));
    }
    if (plan_.target_uid.empty()) {
      plan_.target_uid = present.uid();
      MK_CO_TRY(co_await update_plan(run_, stored_));
    }
    if (!plan_.is_inert) co_return ok();
    const auto isolated = co_await run_.create(kNetworkPolicies, plan_.request.target(), isolation_policy());
    co_return isolated.ok() || isolated.error().is(Reason::kAlreadyExists) ? ok()
                                                                           : Result<void>(isolated.error());
  }

  // An inert copy that returns from its own backup is still a copy of its original.
  std::string_view origin_of(const api::Object& saved) const {
    return plan_.is_inert && !plan_.request.is_copy() ? saved.annotation(kRestoredFrom) : saved.uid();
  }

  // What the owner has set since an undelete created the Namespace stays.
  api::Object with_saved_settings(const api::Object& present, const api::Object& saved) const {
    const api::corev1::Namespace old(saved);
    api::Draft<api::corev1::Namespace> out(present ? api::corev1::Namespace(present)
                                                   : api::corev1::Namespace());
    out.metadata().name().set(plan_.request.target());
    for (const auto& [key, value] : old.metadata().labels())
      if (!present || !present.find_label(key)) out.metadata().labels()[key].set(value);
    for (const auto& [key, value] : old.metadata().annotations())
      if (!present || !present.find_annotation(key)) out.metadata().annotations()[key].set(value);
    out.metadata().annotations()[kRestoredFrom].set(origin_of(saved));
    out.metadata().annotations()[kAwaitsObjects].set("true");
    if (plan_.request.is_copy())
      api::set_unless_empty(out.metadata().annotations()[kInertCopy],
                            plan_.is_inert ? std::to_string(plan_.number) : "");
    return out.finish();
  }

  rt::Task<Result<void>> take(ObjectStep& step) {
    using enum ObjectStep::Action;
    if (step.action == kLift) co_return co_await lift_isolation(step);
    if (step.action == kRestoreData) MK_CO_TRY(co_await begin_claim_data(run_, plan_, step));
    if (step.action == kAwaitData)
      co_return co_await await_claim_data(run_, plan_, step, request_.operations);
    MK_CO_ASSIGN(const api::Object saved,
                 co_await read_saved(step.resource, api::Key(plan_.request.ns, step.name)));
    if (step.action == kRebind) co_return co_await rebind_claim(run_, step, saved);
    MK_ASSERT(!plan_.is_inert || why_not_inert(step.resource, saved).empty());
    MK_CO_ASSIGN(const api::Gvr resource, co_await served_.resource_for(run_, step.resource, saved));
    if (step.is_younger && !plan_.is_inert)
      co_await run_.server.process.clock->sleep_for(std::chrono::seconds(1));
    co_return co_await restore_object(run_, plan_, step, resource, saved);
  }

  // An earlier attempt may have created an object whose owner has only come now.
  rt::Task<Result<void>> attach_owners() {
    const std::string ns = plan_.request.ns;
    MK_CO_ASSIGN(const auto resources,
                 co_await run_.blocking([state = state_, ns] { return state->resources_in(ns); }));
    const bool waits_for_all = plan_.is_partial || plan_.is_inert;
    for (const std::string& resource : in_restoring_order(resources))
      for (std::string after;;) {
        MK_CO_ASSIGN(const auto page, co_await run_.blocking([state = state_, resource, ns, after] {
          return state->page(resource, ns, after);
        }));
        if (page.empty()) break;
        after = page.back().name;
        for (const SavedState::Saved& each : page) {
          if (!each.object.ok()) continue;
          const api::Key key(plan_.request.target(), each.name);
          const auto owned =
              co_await restore_owners(run_, served_, resource, key, *each.object, waits_for_all);
          if (owned.ok()) continue;
          plan_.steps.push_back({resource, each.name, ObjectStep::Action::kFail,
                                 "it lacks its owners: " + owned.error().message()});
          plan_.is_partial = true;
        }
      }
    co_return ok();
  }

  rt::Task<Result<void>> lift_isolation(ObjectStep& step) {
    if (lacks_policy(plan_)) co_return Error(Reason::kConflict, kStaysIsolated);
    const api::Key policy(plan_.request.target(), kIsolationPolicy);
    MK_CO_TRY(client::ignore_not_found(co_await run_.server.admin.remove(kNetworkPolicies, policy, {})));
    api::Draft<api::corev1::Namespace> change;
    change.metadata().annotations()[kInertCopy].set_null();
    MK_CO_TRY(co_await run_.merge(kNamespaces, target_key(), change.patch()));
    step.action = ObjectStep::Action::kDone;
    co_return ok();
  }

  const Run& run_;
  Request& request_;
  StoredPlan& stored_;
  NamespacePlan& plan_;
  const std::shared_ptr<SavedState> state_;
  Prerequisites prerequisites_{plan_.request};
  std::string resource_;  // of the last step
  std::string awaited_;   // the first claim whose data has not arrived
  ServedResources served_;
};

bool has_pending_steps(const NamespacePlan& plan) {
  return std::ranges::any_of(plan.steps, &ObjectStep::is_pending);
}

// Nobody reads a report here, so what is missing stays in the object, and is a finding.
rt::Task<Result<void>> continue_plan(const Run& run, StoredPlan stored) {
  NamespacePlan& plan = stored.plan;
  Result<void> done = check_object_request(plan.request);
  if (plan.cluster != run.server.files.cluster_id)
    done = Error(Reason::kInvalid, "it is from before a restore of the cluster's state");
  const bool is_valid = done.ok();
  if (is_valid) {
    const auto state = co_await open_planned_backup(run, plan);
    Request unwatched;
    done = state.ok() ? co_await NamespaceRestore(run, unwatched, stored, *state).carry_out()
                      : Result<void>(state.error());
  }
  const auto missed = std::ranges::find(plan.steps, ObjectStep::Action::kFail, &ObjectStep::action);
  const bool has_ended = done.ok() ? !has_pending_steps(plan) : done.error().is(Reason::kGone);
  if (has_ended && (!done.ok() || missed == plan.steps.end())) {
    Log("node").info("the restore of a namespace has ended", "namespace", plan.request.target(), "backup",
                     plan.number, "message", done.ok() ? "" : done.error().message());
    co_return co_await remove_plan(run, stored);
  }
  if (!done.ok()) plan.message = done.error().message();
  if (has_ended) plan.message = fmt::format("{} is missing: {}", missed->subject(), missed->why);
  if (has_ended || !is_valid) plan.phase = NamespacePlan::Phase::kFailed;
  co_return co_await update_plan(run, stored);
}

}  // namespace

rt::Task<Result<api::Json>> restore_namespace(const Run& run, Request& request) {
  MK_CO_ASSIGN(ObjectRequest asked, api::record::decode<ObjectRequest>(request.body));
  MK_CO_ASSIGN(Survey survey, co_await survey_namespace(run, std::move(asked)));
  request.notes = std::move(survey.notes);
  StoredPlan stored{"", std::move(survey.plan)};
  NamespacePlan& plan = stored.plan;
  if (!request.is_dry_run) {
    if (request.is_withdrawn) co_return Error(Reason::kConflict, "the request was withdrawn");
    request.has_begun = true;
    MK_CO_ASSIGN(stored.uid, co_await store_plan(run, plan));
    const auto done = co_await NamespaceRestore(run, request, stored, survey.state).carry_out();
    // The command shows a failure, so only a plan that waits for data stays.
    const auto settled =
        co_await (done.ok() && has_pending_steps(plan) ? update_plan(run, stored) : remove_plan(run, stored));
    MK_CO_TRY(done);
    MK_CO_TRY(settled);
    if (survey.space.is_pending()) survey.space.action = ObjectStep::Action::kDone;
    (void)co_await collect_operations(run);  // The next job repeats it.
  }
  plan.steps.insert(plan.steps.begin(), survey.space);
  ObjectReport report = report_of(plan, request.is_dry_run);
  report.elsewhere = std::move(survey.elsewhere);
  report.continues = !request.is_dry_run && has_pending_steps(plan);
  co_return api::record::encode(report);
}

rt::Task<Result<void>> continue_namespace_restores(const Run& run) {
  // Another server may have the destination.
  if (run.server.options.backup_destinations.empty()) co_return ok();
  MK_CO_ASSIGN(auto plans, co_await stored_plans(run));
  Result<void> out;
  for (StoredPlan& each : plans) {
    if (each.plan.phase != NamespacePlan::Phase::kRunning) continue;
    if (auto continued = co_await continue_plan(run, std::move(each)); !continued.ok())
      out = std::move(continued);
  }
  co_return out;
}

}  // namespace mk::backup

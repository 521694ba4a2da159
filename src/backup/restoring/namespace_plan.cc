#include "restoring/namespace_plan.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "mk/api/record.h"
#include "mk/base/strings.h"
#include "mk/base/utf8.h"
#include "mk/pki/certificate.h"

namespace mk::backup {
namespace {

using Action = ObjectStep::Action;

constexpr char kPolicies[] = "networkpolicies.networking.k8s.io";

bool is_prerequisite(const ObjectStep& step) {
  const ObjectStage stage = stage_of_resource(step.resource);
  return stage <= ObjectStage::kRestrictions || stage == ObjectStage::kQuotas;
}

// A named workload also gets what it may need. A policy may restrict it as well as open it, so that stays in
// the plan, and needs its own consent.
void leave_out_unnamed(NamespacePlan& plan, std::vector<Candidate>& candidates) {
  const bool names_workload = std::ranges::any_of(
      candidates, [](const Candidate& each) { return each.is_named && each.effect == ObjectEffect::kRuns; });
  for (Candidate& each : candidates) {
    const bool is_needed =
        names_workload && is_prerequisite(each.step) &&
        (plan.is_fresh || each.effect == ObjectEffect::kNone || each.step.resource == kPolicies);
    if (each.is_named || is_needed || each.step.action == Action::kSkip) continue;
    each.step.end(Action::kSkip, "it was not named");
    plan.is_partial = true;
  }
}

// The isolation of a copy stands in for its saved policies until those are back.
ObjectStep lifting_step(const NamespacePlan& plan) {
  ObjectStep out{"namespaces", plan.request.target(), Action::kLift, "it is no longer an inert copy"};
  if (lacks_policy(plan)) out.end(Action::kMiss, kStaysIsolated);
  return out;
}

// A copy is whole without its routes and schedules, but not without one of its programs.
void leave_out_active(std::vector<Candidate>& candidates) {
  for (Candidate& each : candidates) {
    if (each.step.action == Action::kActivate) each.step.end(Action::kSkip, kObjectExists);
    if (each.step.action == Action::kSkip || each.not_inert.empty()) continue;
    const bool is_program = each.effect == ObjectEffect::kRuns && each.step.resource != "cronjobs.batch";
    each.step.end(is_program ? Action::kMiss : Action::kSkip, each.not_inert);
  }
}

// Why the owner must have seen the object in a plan, or "".
std::string why_consent_is_needed(const NamespacePlan& plan, const Candidate& each) {
  if (!each.step.is_pending() || each.step.action == Action::kActivate) return "";
  if (!each.conflict.empty() && !plan.request.skips_checks) return each.conflict;
  // The copy's own plan has listed what it left out.
  const bool was_left_out =
      plan.request.activates && plan.copied_from == plan.number && !each.not_inert.empty();
  if (plan.is_fresh || each.is_named || was_left_out || each.effect == ObjectEffect::kNone) return "";
  return each.effect == ObjectEffect::kRuns ? "it is a workload, and may have been deleted on purpose"
                                            : "it gives access or acts, and may have been deleted on purpose";
}

// The text does not depend on the objects that need no consent, so it stays valid when those are restored.
std::string consent_for(const NamespacePlan& plan, const std::vector<Candidate>& candidates) {
  constexpr std::size_t kDigestBytes = 4;
  std::string listed;
  for (const Candidate& each : candidates)
    if (!why_consent_is_needed(plan, each).empty())
      listed += fmt::format("{} {}\n", each.step.subject(), join(each.step.given_up, ","));
  if (listed.empty()) return "";
  const std::string digest = pki::sha256(fmt::format("{} {}\n{}", plan.request.target(), plan.time, listed));
  return fmt::format("{}-{}", plan.number, hex(digest.substr(0, kDigestBytes)));
}

}  // namespace

void ObjectStep::end(Action outcome, std::string reason) {
  action = outcome;
  why = std::move(reason);
}

// Creation times have whole seconds, and the name decides within one.
void keep_order_of_age(std::span<Candidate> candidates) {
  std::ranges::stable_sort(candidates, {}, &Candidate::created);
  std::string_view last;
  for (Candidate& each : candidates) {
    if (each.created.empty() || !each.step.is_pending()) continue;
    each.step.is_younger = each.step.name < last;
    last = each.step.name;
  }
}

Result<NamespacePlan> plan_objects(NamespacePlan plan, std::vector<Candidate> candidates) {
  const ObjectRequest& request = plan.request;
  if (!request.objects.empty()) leave_out_unnamed(plan, candidates);
  if (plan.is_inert) leave_out_active(candidates);
  const std::string consent = consent_for(plan, candidates);
  if (!consent.empty() && !request.plan.empty() && request.plan != consent)
    return Error(Reason::kConflict,
                 "the plan is no longer the one that --plan names. Nothing was changed; --dry-run without "
                 "--plan shows the present one");
  if (request.plan != consent) plan.consent = consent;

  // A Service that needs new addresses comes last, so that it takes none of another saved Service.
  std::ranges::stable_sort(candidates, {}, [](const Candidate& each) {
    return std::pair(stage_of_resource(each.step.resource), !each.conflict.empty());
  });
  Prerequisites prerequisites(request);
  std::size_t bytes = 0;
  for (Candidate& each : candidates) {
    ObjectStep& step = each.step;
    const auto miss_if = [&step](std::string why) {
      if (step.is_pending() && !why.empty()) step.end(Action::kMiss, std::move(why));
    };
    if (!plan.consent.empty()) miss_if(why_consent_is_needed(plan, each));
    miss_if(prerequisites.why_waiting(step));
    if (!request.skips_checks) miss_if(each.obstacle);
    if (step.is_pending()) bytes += api::to_json(api::record::encode(step)).size() + 1;
    if (bytes > kPlanBytesMax) miss_if("a plan has at most 1 MB; repeat the command");
    if (step.is_pending() && !step.given_up.empty()) step.why = each.conflict + ", so it gives that up";
    prerequisites.note(step);
    plan.is_partial = plan.is_partial || step.action == Action::kMiss;
    plan.steps.push_back(std::move(step));
  }
  if (request.activates && plan.copied_from != 0 && request.objects.empty())
    plan.steps.push_back(lifting_step(plan));
  return plan;
}

bool lacks_policy(const NamespacePlan& plan) {
  return std::ranges::any_of(
      plan.steps, [](const ObjectStep& each) { return each.resource == kPolicies && each.is_missing(); });
}

std::int64_t backup_of_consent(std::string_view consent) {
  const std::size_t dash = consent.find('-');
  return dash == std::string_view::npos ? 0 : parse_int(consent.substr(0, dash)).value_or(0);
}

void Prerequisites::note(const ObjectStep& step) {
  if (first_missing_.empty() && step.is_missing() && is_prerequisite(step)) first_missing_ = step.subject();
}

std::string Prerequisites::why_waiting(const ObjectStep& step) const {
  const bool waits = !is_waived_ && !first_missing_.empty() && needs_prerequisites(step);
  return waits ? "it waits for " + first_missing_ : "";
}

bool needs_prerequisites(const ObjectStep& step) {
  return stage_of_resource(step.resource) >= ObjectStage::kCustom ||
         step.resource == api::resources::kRoleBindings.qualified();
}

ObjectReport report_of(const NamespacePlan& plan, bool is_dry_run) {
  constexpr std::int64_t kOutcomesListed = 2000;  // of each result
  constexpr std::size_t kReasonBytes = 500;
  ObjectReport out{.number = plan.number, .time = plan.time, .plan = plan.consent, .is_inert = plan.is_inert};
  for (const ObjectStep& step : plan.steps) {
    const bool is_restored = step.action == Action::kDone || (step.is_pending() && is_dry_run);
    auto [count, result] = std::pair(&out.missing, std::string_view(kObjectMissing));
    if (is_restored) std::tie(count, result) = std::pair(&out.restored, kObjectRestored);
    if (step.action == Action::kSkip) std::tie(count, result) = std::pair(&out.skipped, kObjectSkipped);
    out.is_inconsistent = out.is_inconsistent || (is_restored && !step.volume.inconsistency.empty());
    if (++*count > kOutcomesListed) continue;
    out.items.push_back({step.resource, step.name, std::string(result),
                         std::string(utf8_head(step.why, kReasonBytes)), is_restored && step.starts});
  }
  return out;
}

}  // namespace mk::backup

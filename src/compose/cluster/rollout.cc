#include "cluster/rollout.h"

#include <fmt/core.h>

#include <algorithm>

#include "cluster/progress.h"
#include "mk/api/any_object.h"
#include "mk/api/editors/appsv1.h"
#include "mk/pki/sha256.h"

namespace mk::compose {
namespace {

using State = ServiceProgress::State;
using Steady = std::chrono::steady_clock;

class Rollout {
 public:
  explicit Rollout(const RolloutInputs& inputs) : in_(inputs) {}

  // An old pod may restart before its service's turn has come, so the Secrets wait for that turn too.
  Result<void> prepare(const Unit& unit) {
    for (const api::Object& each : unit.network) MK_TRY(in_.space.apply(each, Space::Effect::kStored));
    MK_ASSIGN(api::Object workload, with_revision(unit, Space::Effect::kDryRun));
    steps_[unit.service->name] = {&unit, unit.service, std::move(workload), find_present(unit.workload)};
    return ok();
  }

  Result<void> run() {
    for (Pause pause;; pause()) {
      MK_TRY(observe());
      bool is_done = true;
      for (const Service& service : in_.project.services) {
        Step& step = steps_.at(service.name);
        if (!step.stored && may_start(step)) MK_TRY(start(step));
        if (step.stored) MK_TRY(check(step));
        is_done &= is_settled(step);
      }
      if (is_done) return ok();
    }
  }

 private:
  struct Step {
    const Unit* unit = nullptr;
    const Service* service = nullptr;
    api::Object workload;
    api::Object before = {}, stored = {};  // `stored` is absent until the step has begun.
    ServiceProgress progress = {};
    Steady::time_point counted_from = {}, changed = {};

    bool is_changed() const { return !before || revision_of(before) != revision_of(workload); }
  };

  api::Object find_present(const api::Object& wanted) const {
    const auto found = std::ranges::find(in_.present, title_of(wanted), title_of);
    return found == in_.present.end() ? api::Object() : *found;
  }

  // Applies the Secrets. A Secret's version stands for its content, of which a digest would tell too much.
  Result<api::Object> with_revision(const Unit& unit, Space::Effect effect) const {
    pki::Sha256 digest;
    // A Job and a Deployment have their pods at the same place, so one editor serves both.
    const auto common = api::view_of<api::appsv1::Deployment>(unit.workload);
    digest.update(unit.workload.kind() == "Job" ? common.spec().json() : common.spec().template_().json());
    for (const api::Object& each : unit.secrets) {
      MK_ASSIGN(const api::Object stored, in_.space.apply(each, effect));
      digest.update(fmt::format("{} {} ", stored.uid(), stored.resource_version()));
      // A dry run gives no new version.
      if (effect == Space::Effect::kDryRun &&
          values_of_secret(stored) != values_of_secret(find_present(each)))
        digest.update("changed");
    }
    for (const auto& [name, dependency] : unit.service->dependencies)
      if (dependency.restarts) digest.update(revision_of(steps_.at(name).workload));
    // A tag may have come to mean another image.
    digest.update(in_.image_ids.at(unit.service->name));
    api::Draft<api::appsv1::Deployment> draft(common);
    draft.metadata().annotations()[kOriginAnnotation].set(in_.origin);
    draft.spec().template_().metadata().annotations()[kRevisionAnnotation].set(digest.hex().substr(0, 16));
    return draft.finish();
  }

  bool is_settled(const Step& step) const {
    if (!step.stored) return false;
    if (in_.project.is_awaited(*step.service, Dependency::Condition::kCompleted))
      return step.progress.state == State::kCompleted;
    // A program that exits at once is ready for a moment too.
    constexpr auto kProof = std::chrono::milliseconds(500);
    return step.progress.is_up() && (!step.is_changed() || Steady::now() - step.changed > kProof);
  }

  bool may_start(const Step& step) const {
    return std::ranges::all_of(step.service->dependencies, [this](const auto& each) {
      const Step& other = steps_.at(each.first);
      return other.stored && other.progress.meets(each.second.condition);
    });
  }

  // Compose starts every container that has stopped. A step that has prepared others, such as a migration, is
  // repeated only if one of those starts too.
  bool must_run_again(const Step& job) const {
    if (job.is_changed()) return true;
    if (!has_stopped(job.before)) return false;
    const bool has_prepared = progress_of(job.before, {}, {}).state == State::kCompleted &&
                              in_.project.is_awaited(*job.service, Dependency::Condition::kCompleted);
    return !has_prepared || std::ranges::any_of(steps_, [&job](const auto& each) {
      return each.second.service->dependencies.contains(job.service->name) && each.second.is_changed();
    });
  }

  Result<void> start(Step& step) {
    const bool is_job = step.workload.kind() == "Job";
    MK_ASSIGN(step.workload, with_revision(*step.unit, Space::Effect::kStored));
    // The pods of a Job cannot be changed.
    if (is_job && step.before && must_run_again(step))
      MK_TRY(in_.space.remove({std::exchange(step.before, {})}));
    MK_ASSIGN(step.stored, in_.space.put_workload(step.workload, Space::Effect::kStored));
    step.counted_from = step.changed = Steady::now();
    in_.space.access.say(fmt::format("{}: {}", step.service->name,
                                     !step.is_changed() ? "unchanged"
                                     : step.before      ? "updating"
                                                        : "starting"));
    return ok();
  }

  Result<void> observe() {
    std::map<std::string, api::Object> workloads;
    std::map<std::string, std::vector<api::Object>, std::less<>> pods;
    for (const api::Gvr& resource :
         {api::resources::kDeployments, api::resources::kJobs, api::resources::kPods}) {
      MK_ASSIGN(const auto listed, in_.space.list(resource, std::string(kServiceLabel)));
      for (const api::Object& each : listed) {
        if (is_workload(each)) workloads[title_of(each)] = each;
        if (!is_workload(each)) pods[std::string(each.label(kServiceLabel))].push_back(each);
      }
    }
    // Events explain only a delay, and there may be many.
    if (Steady::now() - events_read_ > std::chrono::seconds(1)) {
      MK_ASSIGN(events_, in_.space.list(api::resources::kEvents));
      events_read_ = Steady::now();
    }
    for (auto& [name, step] : steps_) {
      if (!step.stored) continue;
      const auto workload = workloads.find(title_of(step.stored));
      if (workload == workloads.end() || revision_of(workload->second) != revision_of(step.stored))
        return Error(Reason::kConflict, fmt::format("{} was changed or deleted by somebody else meanwhile",
                                                    title_of(step.stored)));
      record(step, progress_of(workload->second, pods[object_name(name)], events_));
    }
    return ok();
  }

  void record(Step& step, ServiceProgress progress) const {
    if (progress.state == State::kPulling || progress.is_up()) step.counted_from = Steady::now();
    if (progress.text != step.progress.text) {
      step.changed = Steady::now();
      const bool is_news = step.is_changed() || !progress.is_up();
      if (is_news && progress.state != State::kFailed && progress.state != State::kPending)
        in_.space.access.say(fmt::format("{}: {}", step.service->name, progress.text));
    }
    step.progress = std::move(progress);
  }

  Result<void> check(const Step& step) const {
    constexpr auto kObstaclePatience = std::chrono::seconds(30);
    const bool is_stuck =
        step.progress.state == State::kHindered && Steady::now() - step.changed > kObstaclePatience;
    const bool is_late =
        Steady::now() - step.counted_from > in_.timeout + std::chrono::seconds(step.service->start_seconds);
    if (step.progress.state != State::kFailed && !is_stuck && !is_late) return ok();
    std::string left_out;
    for (const auto& [name, each] : steps_)
      if (!each.stored)
        left_out += (left_out.empty() ? "\nThese services were not started or updated: " : ", ") + name;
    return Error(
        Reason::kInternalError,
        fmt::format(
            "{}: {}{}\n`kubectl -n {} logs {}` shows its output, and `mk doctor` explains problems.{}",
            step.service->name, is_late ? "the time is up; " : "", step.progress.text, in_.space.name,
            title_of(step.stored), left_out));
  }

  const RolloutInputs& in_;
  std::map<std::string, Step> steps_;  // by the name of the service
  std::vector<api::Object> events_;
  Steady::time_point events_read_ = Steady::now();
};

}  // namespace

Result<void> roll_out(const RolloutInputs& inputs, const Manifests& manifests) {
  Rollout rollout(inputs);
  for (const Unit& unit : manifests.units) MK_TRY(rollout.prepare(unit));
  return rollout.run();
}

}  // namespace mk::compose

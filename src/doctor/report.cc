#include "report.h"

#include <algorithm>

namespace mk::doctor {

void Report::enter(Finding& finding, const Subjects& alike, std::size_t cause) {
  const auto place = [&](const std::string& subject) -> const api::Object& {
    places_.try_emplace({subject, ""}, cause);
    places_.try_emplace({subject, finding.reason}, cause);
    return cluster_.find_subject(subject);
  };
  if (const api::Object& object = place(finding.about)) finding.object = cluster_.reference_to(object);
  for (const std::string& subject : alike)
    if (const api::Object& object = place(subject)) finding.alike.push_back(cluster_.reference_to(object));
}

void Report::add(Finding finding, const Suspects& suspects, const Subjects& alike) {
  if (add_consequence(finding, suspects, alike)) return;
  // Findings that one command ends have one cause.
  const bool changes = finding.advice.kind != Advice::Kind::kNextStep && !finding.advice.steps.empty() &&
                       finding.advice.steps.front().kind == AdviceStep::Kind::kCluster;
  const std::size_t cause =
      changes ? changes_.try_emplace(render(finding.advice, {}).command, causes_.size()).first->second
              : causes_.size();
  if (cause == causes_.size()) return enter(causes_.emplace_back(std::move(finding)), alike, cause);
  finding.what = "it has the same problem";
  add_consequence(std::move(finding), {{causes_[cause].about, causes_[cause].reason}}, alike);
}

void Report::add_alone(Finding finding) {
  const std::size_t cause = causes_.size();
  enter(causes_.emplace_back(std::move(finding)), {}, cause);
}

bool Report::add_consequence(Finding finding, const Suspects& suspects, const Subjects& alike) {
  for (const Suspect& suspect : suspects) {
    const auto found = places_.find({suspect.subject, suspect.reason});
    if (found == places_.end()) continue;
    const std::size_t cause = found->second;
    const auto known = places_.find({finding.about, finding.reason == "Affected" ? "" : finding.reason});
    if (known != places_.end() && known->second == cause) return true;
    finding.advice = {};
    enter(causes_[cause].consequences.emplace_back(std::move(finding)), alike, cause);
    return true;
  }
  return false;
}

std::vector<Finding> Report::finish() && {
  for (Finding& each : causes_)
    if (!each.advice.start_method) each.advice.start_method = cluster_.start_method;
  std::ranges::stable_partition(causes_,
                                [](const Finding& each) { return each.severity != Severity::kNote; });
  return std::move(causes_);
}

}  // namespace mk::doctor

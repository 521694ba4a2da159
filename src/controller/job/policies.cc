#include "job/policies.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/json/array.hpp>

namespace mk::controller::job {
namespace {

FailureAction action_of(api::Enum<batchv1::PodFailurePolicyAction> action) {
  if (action == batchv1::PodFailurePolicyAction::kIgnore) return FailureAction::kIgnore;
  if (action == batchv1::PodFailurePolicyAction::kFailIndex) return FailureAction::kFailIndex;
  if (action == batchv1::PodFailurePolicyAction::kFailJob) return FailureAction::kFailJob;
  return FailureAction::kCount;
}

// The container whose exit code the rule is about, if one matches.
corev1::ContainerStatus failed_container(batchv1::PodFailurePolicyOnExitCodesRequirement codes,
                                         corev1::Pod pod) {
  const bool among = codes.op() == batchv1::PodFailurePolicyOnExitCodesOperator::kIn;
  for (const auto containers : {pod.status().container_statuses(), pod.status().init_container_statuses()}) {
    for (const auto container : containers) {
      if (!codes.container_name().empty() && container.name() != codes.container_name()) continue;
      const auto code = container.state().terminated().exit_code();
      if (code != 0 && codes.values().contains(code) == among) return container;
    }
  }
  return {};
}

corev1::PodCondition matching_condition(batchv1::PodFailurePolicyRule rule, corev1::Pod pod) {
  for (const auto pattern : rule.on_pod_conditions()) {
    for (const auto condition : pod.status().conditions()) {
      if (condition.type() == pattern.type() &&
          condition.status() == pattern.status().value_or(corev1::ConditionStatus::kTrue))
        return condition;
    }
  }
  return {};
}

}  // namespace

FailureMatch match_failure(batchv1::Job job, const api::Object& pod) {
  FailureMatch match;
  int index = -1;
  for (const auto rule : job.spec().pod_failure_policy().rules()) {
    ++index;
    const auto where = fmt::format("{}/{}", pod.ns(), pod.name());
    if (const auto codes = rule.on_exit_codes()) {
      const auto container = failed_container(codes, pod);
      if (!container) continue;
      match.message = fmt::format(
          "Container {} for pod {} failed with exit code {} matching {} rule at index {}", container.name(),
          where, container.state().terminated().exit_code(), rule.action().text(), index);
    } else if (const auto condition = matching_condition(rule, pod)) {
      match.message = fmt::format("Pod {} has condition {} matching {} rule at index {}", where,
                                  condition.type().text(), rule.action().text(), index);
    } else {
      continue;
    }
    match.action = action_of(rule.action());
    return match;
  }
  return match;
}

std::optional<std::string> match_success(batchv1::Job job, const IndexSet& completed,
                                         std::int64_t completions) {
  int index = 0;
  for (const auto rule : job.spec().success_policy().rules()) {
    auto have = completed.count();
    auto need = rule.succeeded_count().value_or(0);
    if (rule.has_succeeded_indexes()) {
      const auto wanted = IndexSet::parse(rule.succeeded_indexes(), completions);
      have = completed.count_common(wanted);
      need = rule.succeeded_count().value_or(wanted.count());
    }
    if (have >= need && need > 0) return fmt::format("Matched rules at index {}", index);
    ++index;
  }
  return std::nullopt;
}

}  // namespace mk::controller::job

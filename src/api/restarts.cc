#include "mk/api/restarts.h"

namespace mk::api {
namespace {

bool restarts_all(corev1::ContainerRestartRule rule) {
  return rule.action() == corev1::ContainerRestartRuleAction::kRestartAllContainers;
}

}  // namespace

corev1::ContainerRestartRule restart_rule(corev1::Container container, std::int64_t exit_code) {
  return container.restart_policy_rules().find_if([exit_code](corev1::ContainerRestartRule rule) {
    const auto codes = rule.exit_codes();
    return codes.values().contains(exit_code) ==
           (codes.op() == corev1::ContainerRestartRuleOnExitCodesOperator::kIn);
  });
}

bool restarts_all_after(corev1::Container container, std::int64_t exit_code) {
  return restarts_all(restart_rule(container, exit_code));
}

bool restarts_after(corev1::Pod pod, corev1::Container container, std::int64_t exit_code) {
  if (restart_rule(container, exit_code)) return true;
  const auto own = container.restart_policy();
  const auto policy =
      own.empty() ? pod.spec().restart_policy().value_or(corev1::RestartPolicy::kAlways).text() : own.text();
  return policy == name_of(corev1::RestartPolicy::kAlways) ||
         (policy == name_of(corev1::RestartPolicy::kOnFailure) && exit_code != 0);
}

bool may_restart_all(corev1::Pod pod) {
  for (const auto containers : {pod.spec().containers(), pod.spec().init_containers()})
    for (const auto container : containers)
      if (container.restart_policy_rules().find_if(restarts_all)) return true;
  return false;
}

}  // namespace mk::api

#include "endpointslice/trigger_times.h"

#include "kit/objects.h"

namespace mk::controller::endpoints {
namespace {

constexpr char kAnnotation[] = "endpoints.kubernetes.io/last-change-trigger-time";

}  // namespace

std::string TriggerTimes::next(const api::Object& service, const std::vector<api::Object>& pods) {
  const auto [entry, is_new] = known_.try_emplace(service.key().str());
  Times now;
  std::string earliest;
  for (const auto& pod : pods) {
    const auto time = std::string(
        api::condition_of(corev1::Pod(pod).status().conditions(), corev1::PodConditionType::kReady)
            .last_transition_time());
    const auto before = entry->second.find(std::string(pod.name()));
    const bool changed = before == entry->second.end() ? !time.empty() : before->second < time;
    if (changed && (earliest.empty() || time < earliest)) earliest = time;
    now.emplace(pod.name(), time);
  }
  entry->second = std::move(now);
  return is_new ? std::string(corev1::Service(service).metadata().creation_timestamp()) : earliest;
}

api::Object with_trigger_time(const api::Object& slice, const std::string& time) {
  api::Draft<api::AnyObject> draft(slice);
  api::set_unless_empty(draft.metadata().annotations()[kAnnotation], time);
  return draft.finish();
}

}  // namespace mk::controller::endpoints

#pragma once

#include "mk/compose/project.h"

// How far a service has come, from its objects. All pure.
namespace mk::compose {

// Annotation of a pod. It differs between two runs of `up` exactly if the service must be restarted.
inline constexpr std::string_view kRevisionAnnotation = "compose.mk.io/revision";
api::corev1::PodTemplateSpec pod_of_workload(const api::Object& workload);
std::string_view revision_of(const api::Object& workload);

struct ServiceProgress {
  enum class State : std::uint8_t {
    kPulling,  // which may take any time
    kPending,
    kHindered,  // The node has reported an obstacle, which may pass.
    kCrashing,  // Its program has started, and waits for its restart.
    kRunning,   // but not ready
    kReady,
    kCompleted,
    kFailed,
  };

  State state = State::kPending;
  std::string text = "starting";

  bool meets(Dependency::Condition condition) const;
  bool is_up() const { return state == State::kReady || state == State::kCompleted; }
};

// `pods` are those of the service, and `events` those of the namespace.
ServiceProgress progress_of(const api::Object& workload, const std::vector<api::Object>& pods,
                            const std::vector<api::Object>& events);
// The Job has succeeded, has failed, or was suspended by a restore.
bool has_stopped(const api::Object& job);

}  // namespace mk::compose

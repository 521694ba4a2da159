#pragma once

#include <span>
#include <vector>

#include "mk/api/object.h"
#include "mk/api/types.h"
#include "mk/api/views/corev1.h"
#include "mk/runtime/reference.h"

// The objects that name images.
namespace mk::registry {

struct WorkloadKind {
  const char* name;
  api::Gvr resource;
  // The result is absent if the object will start no more containers.
  api::corev1::PodTemplateSpec (*pod_template)(const api::Object&);
};

// Owners come first, so that a message names what the user has written. The ReplicaSets and revisions that
// remain are those to which `kubectl rollout undo` returns.
std::span<const WorkloadKind> workload_kinds();

Result<std::vector<runtime::Reference>> images_of(const WorkloadKind& kind, const api::Object& workload);

}  // namespace mk::registry

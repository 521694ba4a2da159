#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "mk/api/views/corev1.h"

namespace mk::api {

struct PodReference {
  // "serviceaccount", "secret", "configmap", "persistentvolumeclaim" or "resourceclaim"
  std::string_view kind;
  std::string name;  // empty if the spec leaves it open, as for a claim from a template
};

// The objects of its namespace that a pod's spec names, and that its node must therefore read.
std::vector<PodReference> references_of(corev1::Pod pod);
// The Secrets and ConfigMaps that a container's variables come from.
std::vector<PodReference> references_of(corev1::Container container);

// What a static pod or its mirror pod uses although it must not, such as "secrets". Empty if there is none.
std::string forbidden_in_static_pod(corev1::Pod pod);

}  // namespace mk::api

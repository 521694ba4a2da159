#pragma once

#include <string>
#include <string_view>

#include "mk/base/metrics.h"
#include "mk/rt/clock.h"
#include "view/pod_view.h"

namespace mk::kubelet {

// A volume of a pod was set up, or could not be: storage_operation_duration_seconds. `plugin`: as
// volume_plugin has it.
void measure_mount(MetricSet& metrics, std::string_view plugin, rt::Duration took, bool done);

// "kubernetes.io/configmap" of a volume in a pod's spec.
std::string volume_plugin(corev1::Volume volume);

}  // namespace mk::kubelet

#pragma once

#include <map>
#include <string>

#include "view/pod_view.h"

namespace mk::kubelet {

// The annotations of a container from which shut_down_pods() learns how to stop it.
std::map<std::string, std::string> shutdown_annotations(corev1::Pod pod, corev1::Container container,
                                                        const std::string& pod_ip);

}  // namespace mk::kubelet

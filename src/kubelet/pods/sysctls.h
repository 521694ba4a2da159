#pragma once

#include <optional>
#include <string>
#include <vector>

#include "status/pod_status.h"

namespace mk::kubelet {

// The name with dots between its parts: "net/ipv4/conf/eth0.1/forwarding" is
// "net.ipv4.conf.eth0/1.forwarding".
std::string sysctl_name(std::string_view written);

// Why a pod's sysctls keep it off this node; nullopt: they do not. Kubernetes' safe ones are for everybody,
// others for whom the node's owner trusts: `unsafe` has their names, or what they begin with ("net.core.*").
// Pure.
std::optional<ReasonMessage> refuse_sysctls(corev1::Pod pod, const std::vector<std::string>& unsafe);

}  // namespace mk::kubelet

#pragma once

#include "mk/api/views/corev1.h"

// What follows when a container of a pod ends: kubelet and API server must agree about it. All pure.
namespace mk::api {

// The first of the container's own rules that matches the exit code; absent if there is none.
corev1::ContainerRestartRule restart_rule(corev1::Container container, std::int64_t exit_code);

// Does this exit code make all containers of the pod start again?
bool restarts_all_after(corev1::Container container, std::int64_t exit_code);

// Does a regular container start again, by its rules, its own policy, or that of the pod?
bool restarts_after(corev1::Pod pod, corev1::Container container, std::int64_t exit_code);

// Has some container a rule that starts all of the pod again?
bool may_restart_all(corev1::Pod pod);

}  // namespace mk::api

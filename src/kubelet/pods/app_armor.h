#pragma once

#include <optional>
#include <string>

#include "mk/rt/blocking.h"
#include "status/pod_status.h"

namespace mk::kubelet {

// Can this machine's kernel confine programs? Looked at once.
bool host_has_app_armor();

// What a pod asks for one of its containers, by field or by the older annotation: "" nothing, "Unconfined",
// "RuntimeDefault" or "Localhost:<name of the profile>". Pure.
std::string asked_app_armor(corev1::Pod pod, corev1::Container container);

// Why a pod cannot run on a node whose kernel has AppArmor or not; nullopt: it can. Pure.
std::optional<ReasonMessage> refuse_app_armor(corev1::Pod pod, bool host_has_it);

// The name of the profile that the container starts under, "" for none. An unprivileged container that
// names none, or RuntimeDefault, gets mk's own, which this loads. The node's operator loads all others.
rt::Task<Result<std::string>> app_armor_profile(rt::BlockingPool& pool, std::string asked, bool privileged);

}  // namespace mk::kubelet

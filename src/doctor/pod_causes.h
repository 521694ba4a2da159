#pragma once

#include "advice.h"
#include "events.h"

// Why a pod is in the state that pods.cc has found.
namespace mk::doctor {

struct PodCase {
  const Cluster& cluster;
  const Events &warnings, &kills;
  const Object& object;
  corev1::ContainerStatus status = {};  // of the container that fails, if one does

  corev1::Pod pod() const { return object; }
  corev1::Container container() const { return container_of(object, status.name()); }
  std::string name() const { return "container " + std::string(status.name()); }
};

// A container that has ended with an error; absent if there is none.
corev1::ContainerStatus failed_container(corev1::Pod pod);

Explanation explain_failed_pull(const PodCase& pod);
// `message` is the kubelet's, about the container's configuration, a volume or the sandbox.
Explanation explain_no_start(const PodCase& pod, std::string_view message);
// nullopt unless a subPath names a key that its ConfigMap or Secret lacks.
std::optional<Explanation> explain_sub_paths(const PodCase& pod);
Explanation explain_exit(const PodCase& pod);
Explanation explain_not_ready(const PodCase& pod);
// nullopt unless the kubelet has killed the container because of a probe.
std::optional<Explanation> explain_probe_kill(const PodCase& pod, corev1::ContainerStateTerminated ended);
// nullopt if only the pods that run at present may be in the way.
std::optional<Explanation> explain_no_suitable_node(const PodCase& pod);
Explanation explain_unschedulable(const PodCase& pod, std::string_view message);

// The most telling of the container's last lines; "" until the log has been read.
std::string_view telling_log_line(const PodCase& pod);
// That line as the output. `what` is empty, or "; " and the setting that bears on the line.
Explanation quote_log(const PodCase& pod);

// These are empty, or "; " and a cause of the errors that a program reports about a connection or a password.
std::string egress_policy_behind(const PodCase& pod, bool is_of_dns);
std::string secret_behind(const PodCase& pod);

}  // namespace mk::doctor

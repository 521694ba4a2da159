#include "pods/admission.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/api/node_selector.h"
#include "mk/api/views/corev1.h"
#include "mk/base/saturating.h"
#include "view/static_pod.h"

namespace mk::kubelet {

namespace {

struct HostPort {
  std::int64_t port;
  std::string_view ip, protocol;
  bool clashes(const HostPort& other) const {
    const auto any = [](std::string_view address) {
      return address.empty() || address == "0.0.0.0" || address == "::";
    };
    return port == other.port && protocol == other.protocol && (any(ip) || any(other.ip) || ip == other.ip);
  }
};

std::vector<HostPort> host_ports(corev1::Pod pod) {
  std::vector<HostPort> ports;
  for (const auto containers : {pod.spec().containers(), pod.spec().init_containers()}) {
    for (const auto container : containers) {
      for (const auto port : container.ports()) {
        const auto number = port.host_port();
        if (number > 0)
          ports.push_back({number, port.host_ip(), port.protocol().value_or(corev1::Protocol::kTcp).text()});
      }
    }
  }
  return ports;
}

bool ports_taken(corev1::Pod pod, const std::vector<api::Object>& others) {
  const auto wanted = host_ports(pod);
  if (wanted.empty()) return false;
  return std::any_of(others.begin(), others.end(), [&wanted](corev1::Pod other) {
    const auto taken = host_ports(other);
    return std::any_of(taken.begin(), taken.end(), [&wanted](const HostPort& port) {
      return std::any_of(wanted.begin(), wanted.end(),
                         [&port](const HostPort& want) { return want.clashes(port); });
    });
  });
}

bool has_untolerated_no_execute_taint(corev1::Pod pod, corev1::Node node) {
  const auto tolerations = pod.spec().tolerations();
  for (const auto taint : node.spec().taints())
    if (taint.effect() == corev1::TaintEffect::kNoExecute &&
        !tolerations.find_if(
            [taint](corev1::Toleration toleration) { return api::tolerates(toleration, taint); }))
      return true;
  return false;
}

}  // namespace

bool matches_node(corev1::Pod pod, corev1::Node node) {
  const auto labels = node.metadata().labels();
  for (const auto& [key, value] : pod.spec().node_selector())
    if (!labels.contains(key) || labels[key] != value) return false;
  const auto required =
      pod.spec().affinity().node_affinity().required_during_scheduling_ignored_during_execution();
  if (!required) return true;
  const std::string name(node.metadata().name());
  return api::any_term_matches(api::parse_node_terms(required), api::to_json_object(labels), name);
}

std::optional<ReasonMessage> admit(corev1::Pod pod, const std::vector<api::Object>& others,
                                   const NodeCapacity& node, corev1::Node node_object) {
  if (pod.spec().os().name().value_or(corev1::OSName::kLinux) != corev1::OSName::kLinux)
    return ReasonMessage{"PodOSNotSupported", "Failed to admit pod as the OS field doesn't match node OS"};
  if (!matches_node(pod, node_object))
    return ReasonMessage{
        "NodeAffinity",
        "Pod was rejected: Predicate NodeAffinity failed: node(s) didn't match Pod's node affinity/selector"};
  if (ports_taken(pod, others))
    return ReasonMessage{
        "NodePorts",
        "Pod was rejected: Predicate NodePorts failed: node(s) didn't have free ports for the "
        "requested pod ports"};
  if (!is_static(pod) && has_untolerated_no_execute_taint(pod, node_object))
    return ReasonMessage{"TaintToleration",
                         "Pod was rejected: Predicate TaintToleration failed: node(s) had taints that the "
                         "pod didn't tolerate"};
  if (static_cast<std::int64_t>(others.size()) >= node.pods)
    return ReasonMessage{
        "OutOfpods",
        fmt::format(
            "Pod was rejected: Node didn't have enough resource: pods, requested: 1, used: {}, capacity: {}",
            others.size(), node.pods)};
  for (const auto& [name, capacity] : {std::pair<std::string_view, std::int64_t>{"cpu", node.cpu_milli},
                                       {"memory", node.memory},
                                       {"ephemeral-storage", node.ephemeral_storage}}) {
    const auto wanted = pod_request(pod, name);
    if (wanted == 0) continue;
    std::int64_t used = 0;
    for (const auto& other : others) used = saturating_add(used, pod_request(other, name));
    if (saturating_add(used, wanted) > capacity)
      return ReasonMessage{
          fmt::format("OutOf{}", name),
          fmt::format(
              "Pod was rejected: Node didn't have enough resource: {}, requested: {}, used: {}, capacity: {}",
              name, wanted, used, capacity)};
  }
  return std::nullopt;
}

}  // namespace mk::kubelet

#include "context/events.h"

#include <fmt/core.h>

#include "mk/api/editors/corev1.h"

namespace mk::kubelet {

EventRecorder::EventRecorder(client::Client& client, rt::Clock& clock, std::string node_name)
    : client_(client), clock_(clock), node_name_(std::move(node_name)) {}

// Without limits, because the failures of a probe would crowd out the events about the restart that follows,
// and the output of a hook may be long.
void EventRecorder::start(rt::Group& group) {
  recorder_.emplace(client_, clock_, group, "kubelet", node_name_, client::EventRecorder::Limits::kNone);
}

void EventRecorder::pod(corev1::Pod pod, std::string_view type, std::string_view reason, std::string message,
                        std::string_view container) {
  if (!recorder_) return;
  api::Draft<corev1::ObjectReference> involved;
  involved.kind().set(corev1::Pod::kKind);
  involved.api_version().set(corev1::Pod::kApiVersion);
  involved.ns().set(pod.metadata().ns());
  involved.name().set(pod.metadata().name());
  involved.uid().set(pod.metadata().uid());
  involved.resource_version().set(pod.metadata().resource_version());
  for (const auto& candidate : all_containers(pod)) {
    if (container.empty() || candidate.name() != container) continue;
    const char* list = candidate.kind == ContainerKind::kRegular     ? "containers"
                       : candidate.kind == ContainerKind::kEphemeral ? "ephemeralContainers"
                                                                     : "initContainers";
    involved.field_path().set(fmt::format("spec.{}{{{}}}", list, container));
  }
  recorder_->record(involved.patch(), std::string(type), std::string(reason), std::move(message));
}

void EventRecorder::node(std::string_view type, std::string_view reason, std::string message) {
  if (!recorder_) return;
  api::Draft<corev1::ObjectReference> involved;
  involved.kind().set(corev1::Node::kKind);
  involved.name().set(node_name_);
  involved.uid().set(node_name_);
  recorder_->record(involved.patch(), std::string(type), std::string(reason), std::move(message));
}

}  // namespace mk::kubelet

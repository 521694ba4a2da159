#include "view/static_pod.h"

#include "view/owned.h"

namespace mk::kubelet {

api::Object make_mirror(corev1::Pod static_pod, corev1::Node node) {
  const auto own = static_pod.metadata();
  api::Draft out(static_pod);
  out.status().erase();
  const auto metadata = out.metadata();
  metadata.erase();
  metadata.name().set(own.name());
  metadata.ns().set(own.ns());
  metadata.labels().set(own.labels());
  metadata.annotations().set(own.annotations());
  metadata.annotations()[kConfigMirror].set(own.annotations()[kConfigHash]);
  const auto owner = metadata.owner_references().append();
  set_owner(owner, "Node", node.metadata().name(), node.metadata().uid());
  owner.controller().set(true);
  return out.finish();
}

bool is_static(corev1::Pod pod) {
  // Any user can write the annotation, but only a pod from a file has no resource version.
  return pod.metadata().annotations()[kConfigSource] == "file" && !is_mirror(pod) &&
         pod.metadata().resource_version().empty();
}

bool is_mirror(corev1::Pod pod) {
  return pod.metadata().annotations().contains(kConfigMirror);
}

bool is_critical(corev1::Pod pod) {
  return is_static(pod) || is_mirror(pod) || pod.spec().priority().value_or(0) >= kClusterCritical;
}

bool shows(corev1::Pod mirror, corev1::Pod static_pod) {
  return is_mirror(mirror) &&
         mirror.metadata().annotations()[kConfigMirror] == static_pod.metadata().annotations()[kConfigHash];
}

api::Object with_past(corev1::Pod static_pod, corev1::Pod mirror) {
  api::Draft out(static_pod);
  if (!shows(mirror, static_pod)) return out.finish();
  if (const auto past = mirror.status().container_statuses()) out.status().container_statuses().set(past);
  if (const auto past = mirror.status().init_container_statuses())
    out.status().init_container_statuses().set(past);
  return out.finish();
}

api::Object deleted_at(corev1::Pod static_pod, rt::WallTime now) {
  const auto grace = static_pod.spec().termination_grace_period_seconds().value_or(30);
  api::Draft out(static_pod);
  out.metadata().deletion_grace_period_seconds().set(grace);
  out.metadata().deletion_timestamp().set(rt::format_time(now + bounded_seconds(grace)));
  return out.finish();
}

}  // namespace mk::kubelet

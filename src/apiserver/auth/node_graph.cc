#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "auth/node_authorizer.h"
#include "mk/api/node_annotations.h"
#include "mk/api/pod_references.h"

namespace mk::apiserver {
namespace {

std::set<std::string> references(api::corev1::Pod pod) {
  std::set<std::string> keys;
  const auto add = [&](std::string_view kind, std::string_view name) {
    if (!name.empty()) keys.insert(fmt::format("{}/{}/{}", kind, pod.metadata().ns(), name));
  };
  add("pod", pod.metadata().name());
  // A mirror pod is made by the node itself: what it claims to need proves nothing. Admission takes a pod
  // with an empty annotation for a mirror pod too.
  if (pod.metadata().annotations().contains(api::kMirrorAnnotation)) return keys;
  for (const auto& each : api::references_of(pod)) add(each.kind, each.name);
  for (const auto status : pod.status().resource_claim_statuses())
    add("resourceclaim", status.resource_claim_name());
  add("resourceclaim", pod.status().extended_resource_claim_status().resource_claim_name());
  return keys;
}

// Secrets of a persistent volume's driver: "ns/name".
std::set<std::string> volume_secrets(api::corev1::PersistentVolumeSpec spec) {
  std::set<std::string> out;
  const std::string_view claim_ns = spec.claim_ref().ns();
  const auto add = [&](auto secret) {
    if (!secret.name().empty())
      out.insert(fmt::format("{}/{}", secret.ns().empty() ? claim_ns : secret.ns(), secret.name()));
  };
  for (const auto secret : {spec.csi().node_publish_secret_ref(), spec.csi().node_stage_secret_ref(),
                            spec.csi().node_expand_secret_ref(), spec.cephfs().secret_ref(),
                            spec.cinder().secret_ref(), spec.flex_volume().secret_ref(),
                            spec.iscsi().secret_ref(), spec.rbd().secret_ref(), spec.scale_io().secret_ref()})
    add(secret);
  add(spec.storageos().secret_ref());
  if (const auto azure = spec.azure_file(); !azure.secret_name().empty())
    out.insert(fmt::format("{}/{}", azure.has_secret_namespace() ? azure.secret_namespace() : claim_ns,
                           azure.secret_name()));
  return out;
}

}  // namespace

void NodeGraph::change_pod(const api::Object& before, const api::Object& after) {
  // references() reads only these fields, and most changes are to the rest of the status.
  const auto read = [](api::corev1::Pod pod) {
    return std::tuple(pod.spec().json(), pod.metadata().annotations().json(),
                      pod.status().resource_claim_statuses().json(),
                      pod.status().extended_resource_claim_status().json());
  };
  if (read(before) == read(after)) return;
  if (before) count_pod(before, -1);
  if (after) count_pod(after, +1);
}

void NodeGraph::count_pod(const api::Object& pod, int change) {
  const std::string node(api::corev1::Pod(pod).spec().node_name());
  if (node.empty()) return;
  Counts& counts = nodes_[node];
  for (const auto& key : references(pod)) {
    if ((counts[key] += change) <= 0) counts.erase(key);
  }
  if (counts.empty()) nodes_.erase(node);
}

void NodeGraph::change_volume(const api::Object& before, const api::Object& after) {
  if (before) count_volume(before, false);
  if (after) count_volume(after, true);
}

void NodeGraph::count_volume(const api::Object& volume, bool add) {
  const auto spec = api::corev1::PersistentVolume(volume).spec();
  const std::string name(volume.name());
  if (spec.claim_ref().name().empty()) return;
  if (add) {
    volume_claims_[name] = fmt::format("{}/{}", spec.claim_ref().ns(), spec.claim_ref().name());
  } else {
    volume_claims_.erase(name);
  }
  for (const auto& secret : volume_secrets(spec)) {
    auto& volumes = secret_volumes_[secret];
    std::erase(volumes, name);
    if (add) volumes.push_back(name);
    if (volumes.empty()) secret_volumes_.erase(secret);
  }
}

bool NodeGraph::needs(const std::string& node, std::string_view kind, std::string_view ns,
                      std::string_view name) const {
  const auto counts = nodes_.find(node);
  return counts != nodes_.end() && counts->second.count(fmt::format("{}/{}/{}", kind, ns, name)) != 0;
}

bool NodeGraph::needs_volume(const std::string& node, std::string_view volume) const {
  const auto claim = volume_claims_.find(std::string(volume));
  const auto counts = nodes_.find(node);
  return claim != volume_claims_.end() && counts != nodes_.end() &&
         counts->second.count("persistentvolumeclaim/" + claim->second) != 0;
}

bool NodeGraph::needs_volume_secret(const std::string& node, std::string_view ns,
                                    std::string_view name) const {
  const auto volumes = secret_volumes_.find(fmt::format("{}/{}", ns, name));
  return volumes != secret_volumes_.end() &&
         std::any_of(volumes->second.begin(), volumes->second.end(),
                     [&](const std::string& volume) { return needs_volume(node, volume); });
}

}  // namespace mk::apiserver

#include "offline/start_rule.h"

#include <algorithm>

#include "mk/api/any_object.h"
#include "mk/api/node_selector.h"
#include "mk/api/pods.h"
#include "mk/api/silent_node.h"
#include "mk/api/volume_matching.h"

namespace mk::node::offline {
namespace {

namespace corev1 = api::corev1;

// As in the taint eviction controller, the first matching toleration decides.
bool is_never_evicted(const api::Object& pod, const api::Object& node) {
  if (node.label(api::kReplacePodsAfter) == api::kNeverReplace) return true;
  const auto tolerates_forever = [&pod](const char* key) {
    const api::Object taint(api::Json(api::JsonObject{{"key", key}, {"effect", "NoExecute"}}));
    for (const auto toleration : corev1::Pod(pod).spec().tolerations())
      if (api::tolerates(toleration, api::view_of<corev1::Taint>(taint)))
        return !toleration.toleration_seconds();
    return false;
  };
  return tolerates_forever("node.kubernetes.io/unreachable") &&
         tolerates_forever("node.kubernetes.io/not-ready");
}

bool is_pinned_to_one_node(const api::Object& volume) {
  const auto terms = corev1::PersistentVolume(volume).spec().node_affinity().required().node_selector_terms();
  if (terms.size() != 1) return false;
  const auto term = *terms.begin();
  const auto names_one = [](auto requirements, std::string_view key) {
    return std::ranges::any_of(requirements, [key](auto each) {
      return each.key() == key && each.op() == corev1::NodeSelectorOperator::kIn && each.values().size() == 1;
    });
  };
  return names_one(term.match_expressions(), "kubernetes.io/hostname") ||
         names_one(term.match_fields(), "metadata.name");
}

bool is_shared(const api::Object& volume) {
  return std::ranges::none_of(corev1::PersistentVolume(volume).spec().access_modes(),
                              [](auto mode) { return mode.text().starts_with("ReadWriteOnce"); });
}

}  // namespace

bool is_stateful(const api::Object& pod) {
  return api::controller_of(api::metadata_of(pod)).kind() == "StatefulSet" ||
         std::ranges::any_of(corev1::Pod(pod).spec().volumes(), [](auto volume) {
           return volume.persistent_volume_claim() || volume.ephemeral();
         });
}

bool runs_once(const api::Object& pod) {
  return corev1::Pod(pod).spec().restart_policy() == corev1::RestartPolicy::kNever;
}

std::string reason_to_wait(const api::Object& pod, const api::Object& node, const VolumeOfClaim& volume_of) {
  const auto spec = corev1::Pod(pod).spec();
  if (runs_once(pod)) return "it may already have run, and must run only once";
  if (is_never_evicted(pod, node)) return "";
  bool pinned = false;
  for (const auto source : spec.volumes()) {
    const std::string claim = api::volume::claim_of_volume(pod.name(), source);
    if (claim.empty()) continue;
    const api::Object volume = volume_of(claim);
    if (volume && is_pinned_to_one_node(volume))
      pinned |= !source.ephemeral();  // a replacement gets a new ephemeral volume
    else if (!volume || !is_shared(volume))
      return "another node may use the volume of its claim " + claim;
  }
  if (api::controller_of(api::metadata_of(pod)).kind() == "StatefulSet" && !pinned)
    return "its StatefulSet may have replaced it on another node";
  return "";
}

}  // namespace mk::node::offline

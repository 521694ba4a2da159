#include "offline/start_rule.h"

#include <algorithm>

#include "mk/api/any_object.h"
#include "mk/api/node_selector.h"
#include "mk/api/pods.h"
#include "mk/api/silent_node.h"
#include "mk/api/volume_matching.h"

namespace mk::node::offline {
namespace {

// As in the taint eviction controller, the first matching toleration decides.
bool is_never_evicted(const api::Object& pod, const api::Object& node) {
  if (node.label(api::kReplacePodsAfter) == api::kNeverReplace) return true;
  const auto tolerates_forever = [&pod](const char* key) {
    const api::Json taint = api::JsonObject{{"key", key}, {"effect", "NoExecute"}};
    for (const api::Json& toleration : api::list(pod.json(), "spec.tolerations"))
      if (api::tolerates(toleration, taint)) return api::find(toleration, "tolerationSeconds") == nullptr;
    return false;
  };
  return tolerates_forever("node.kubernetes.io/unreachable") &&
         tolerates_forever("node.kubernetes.io/not-ready");
}

bool is_pinned_to_one_node(const api::Object& volume) {
  const auto& terms = api::list(volume.json(), "spec.nodeAffinity.required.nodeSelectorTerms");
  if (terms.size() != 1) return false;
  for (const auto& [list, key] :
       {std::pair("matchExpressions", "kubernetes.io/hostname"), std::pair("matchFields", "metadata.name")})
    for (const api::Json& each : api::list(terms.front(), list))
      if (api::str(each, "key") == key && api::str(each, "operator") == "In" &&
          api::list(each, "values").size() == 1)
        return true;
  return false;
}

bool is_shared(const api::Object& volume) {
  const auto modes = api::strings(volume.json(), "spec.accessModes");
  return std::none_of(modes.begin(), modes.end(),
                      [](const auto& mode) { return mode.starts_with("ReadWriteOnce"); });
}

}  // namespace

bool is_stateful(const api::Object& pod) {
  return api::controller_of(api::metadata_of(pod)).kind() == "StatefulSet" ||
         std::ranges::any_of(api::corev1::Pod(pod).spec().volumes(), [](auto volume) {
           return volume.persistent_volume_claim() || volume.ephemeral();
         });
}

std::string reason_to_wait(const api::Object& pod, const api::Object& node, const VolumeOfClaim& volume_of) {
  if (pod.text_at("spec.restartPolicy") == "Never") return "it may already have run, and must run only once";
  if (is_never_evicted(pod, node)) return "";
  bool pinned = false;
  for (const api::Json& source : api::list(pod.json(), "spec.volumes")) {
    const std::string claim = api::volume::claim_of_volume(pod.name(), source);
    if (claim.empty()) continue;
    const api::Object volume = volume_of(claim);
    if (volume && is_pinned_to_one_node(volume))
      pinned |= api::find(source, "ephemeral") == nullptr;  // a replacement gets a new ephemeral volume
    else if (!volume || !is_shared(volume))
      return "another node may use the volume of its claim " + claim;
  }
  if (api::controller_of(api::metadata_of(pod)).kind() == "StatefulSet" && !pinned)
    return "its StatefulSet may have replaced it on another node";
  return "";
}

}  // namespace mk::node::offline

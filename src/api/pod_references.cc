#include "mk/api/pod_references.h"

#include "mk/api/volume_matching.h"

namespace mk::api {
namespace {

using References = std::vector<PodReference>;

void add(References& out, std::string_view kind, auto reference) {
  if (reference) out.push_back({kind, std::string(reference.name())});
}

// `container` is a Container or an EphemeralContainer.
void add_container(References& out, auto container) {
  for (const auto source : container.env_from()) {
    add(out, "secret", source.secret_ref());
    add(out, "configmap", source.config_map_ref());
  }
  for (const auto variable : container.env()) {
    add(out, "secret", variable.value_from().secret_key_ref());
    add(out, "configmap", variable.value_from().config_map_key_ref());
  }
}

void add_volume(References& out, std::string_view pod, corev1::Volume volume) {
  if (volume.secret()) out.push_back({"secret", std::string(volume.secret().secret_name())});
  if (volume.azure_file()) out.push_back({"secret", std::string(volume.azure_file().secret_name())});
  for (const auto secret :
       {volume.csi().node_publish_secret_ref(), volume.flex_volume().secret_ref(),
        volume.cephfs().secret_ref(), volume.cinder().secret_ref(), volume.rbd().secret_ref(),
        volume.scale_io().secret_ref(), volume.iscsi().secret_ref(), volume.storageos().secret_ref()})
    add(out, "secret", secret);
  add(out, "configmap", volume.config_map());
  if (volume.persistent_volume_claim() || volume.ephemeral())
    out.push_back({"persistentvolumeclaim", volume::claim_of_volume(pod, volume)});
  for (const auto source : volume.projected().sources()) {
    add(out, "secret", source.secret());
    add(out, "configmap", source.config_map());
  }
}

}  // namespace

References references_of(corev1::Pod pod) {
  References out;
  const auto spec = pod.spec();
  if (const auto name = spec.service_account_name(); !name.empty())
    out.push_back({"serviceaccount", std::string(name)});
  for (const auto secret : spec.image_pull_secrets()) add(out, "secret", secret);
  for (const auto container : spec.containers()) add_container(out, container);
  for (const auto container : spec.init_containers()) add_container(out, container);
  for (const auto container : spec.ephemeral_containers()) add_container(out, container);
  for (const auto volume : spec.volumes()) add_volume(out, pod.metadata().name(), volume);
  for (const auto claim : spec.resource_claims())
    out.push_back({"resourceclaim", std::string(claim.resource_claim_name())});
  return out;
}

References references_of(corev1::Container container) {
  References out;
  add_container(out, container);
  return out;
}

std::string forbidden_in_static_pod(corev1::Pod pod) {
  if (!pod.spec().service_account().empty()) return "serviceaccounts";  // a manifest may have the old field
  if (const auto all = references_of(pod); !all.empty()) return std::string(all.front().kind) + "s";
  for (const auto volume : pod.spec().volumes())
    if (volume.projected()) return "projected volumes";
  return "";
}

}  // namespace mk::api

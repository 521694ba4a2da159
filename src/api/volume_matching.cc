#include "mk/api/volume_matching.h"

#include <algorithm>

#include "mk/api/any_object.h"
#include "mk/api/quantity.h"
#include "mk/api/selector.h"

namespace mk::api::volume {

namespace {

Quantity capacity_of(corev1::PersistentVolume volume) {
  return volume.spec().capacity()["storage"].value_or(Quantity());
}

bool selected(const Object& claim, const Object& volume) {
  const auto selector = corev1::PersistentVolumeClaim(claim).spec().selector();
  if (!selector) return true;
  const auto parsed = LabelSelector::from_view(selector);
  return parsed.ok() && parsed->matches(volume);
}

}  // namespace

std::string class_of(const Object& object) {
  constexpr std::string_view kOld = "volume.beta.kubernetes.io/storage-class";
  if (const auto old = object.find_annotation(kOld)) return std::string(*old);
  return std::string(
      view_of<corev1::PersistentVolume>(object).spec().storage_class_name());  // of a claim too
}

bool is_default_class(const Object& storage_class) {
  return storage_class.annotation("storageclass.kubernetes.io/is-default-class") == "true" ||
         storage_class.annotation("storageclass.beta.kubernetes.io/is-default-class") == "true";
}

Object default_class(const std::vector<Object>& classes) {
  Object found;
  for (const auto& one : classes) {
    if (!is_default_class(one)) continue;
    const auto older = [](const Object& a, const Object& b) {
      const auto x = metadata_of(a).creation_timestamp(), y = metadata_of(b).creation_timestamp();
      return x != y ? x < y : a.name() > b.name();
    };
    if (!found || older(found, one)) found = one;
  }
  return found;
}

bool refers_to(const Object& volume, const Object& claim) {
  const auto ref = corev1::PersistentVolume(volume).spec().claim_ref();
  if (!ref || ref.name() != claim.name() || ref.ns() != claim.ns()) return false;
  const auto uid = ref.uid();
  return uid.empty() || uid == claim.uid();
}

std::string reserved_for(const Object& volume) {
  const auto ref = corev1::PersistentVolume(volume).spec().claim_ref();
  if (!ref) return "";
  return std::string(ref.ns()) + "/" + std::string(ref.name());
}

bool has_same_mode(const Object& claim, const Object& volume) {
  constexpr auto kDefault = corev1::PersistentVolumeMode::kFilesystem;
  return corev1::PersistentVolumeClaim(claim).spec().volume_mode().value_or(kDefault).text() ==
         corev1::PersistentVolume(volume).spec().volume_mode().value_or(kDefault).text();
}

namespace {

// `any_class`: whoever reserved the volume has decided about that.
std::string misfit(const Object& claim, const Object& volume, bool any_class) {
  if (capacity_of(volume) <
      corev1::PersistentVolumeClaim(claim).spec().resources().requests()["storage"].value_or(Quantity()))
    return "requested PV is too small";
  if (!any_class && class_of(claim) != class_of(volume)) return "storageClassName does not match";
  if (!has_same_mode(claim, volume)) return "incompatible volumeMode";
  const auto offered = corev1::PersistentVolume(volume).spec().access_modes();
  for (const auto mode : corev1::PersistentVolumeClaim(claim).spec().access_modes()) {
    if (!offered.contains(mode)) return "incompatible accessMode";
  }
  if (corev1::PersistentVolumeClaim(claim).spec().volume_attributes_class_name() !=
      corev1::PersistentVolume(volume).spec().volume_attributes_class_name())
    return "volumeAttributesClassName does not match";
  return "";
}

}  // namespace

std::string mismatch(const Object& claim, const Object& volume) {
  return misfit(claim, volume, false);
}

std::vector<Object> candidates(const Object& claim, const std::vector<Object>& volumes) {
  std::vector<std::pair<Quantity, Object>> free;
  for (const auto& volume : volumes) {
    const bool reserved = !reserved_for(volume).empty();
    if (volume.deleting() || (reserved && !refers_to(volume, claim)) ||
        !misfit(claim, volume, reserved).empty())
      continue;
    if (reserved) return {volume};
    if (corev1::PersistentVolume(volume).status().phase() != corev1::PersistentVolumePhase::kAvailable ||
        !selected(claim, volume))
      continue;
    free.emplace_back(capacity_of(volume), volume);
  }
  std::stable_sort(free.begin(), free.end(), [](const auto& a, const auto& b) { return a.first < b.first; });
  std::vector<Object> out;
  for (auto& [size, volume] : free) out.push_back(std::move(volume));
  return out;
}

Object choose(const Object& claim, const std::vector<Object>& volumes, bool reserved_only) {
  const auto found = candidates(claim, volumes);
  if (found.empty()) return {};
  const bool reserved = !reserved_for(found.front()).empty();
  return reserved || !reserved_only ? found.front() : Object();
}

bool fully_bound(const Object& claim) {
  return !corev1::PersistentVolumeClaim(claim).spec().volume_name().empty() &&
         corev1::PersistentVolumeClaim(claim).metadata().annotations().contains(kBindCompleted);
}

void set_claim_reference(Editor<corev1::ObjectReference> reference, const Object& claim) {
  reference.erase();
  reference.api_version().set(corev1::PersistentVolumeClaim::kApiVersion);
  reference.kind().set(corev1::PersistentVolumeClaim::kKind);
  reference.ns().set(claim.ns());
  reference.name().set(claim.name());
  reference.uid().set(claim.uid());
  reference.resource_version().set(claim.resource_version());
}

void require_hosts(Editor<corev1::VolumeNodeAffinity> affinity, const std::vector<std::string>& hosts) {
  const auto terms = affinity.required().node_selector_terms();
  terms.clear();
  const auto expression = terms.append().match_expressions().append();
  expression.key().set("kubernetes.io/hostname");
  expression.op().set(corev1::NodeSelectorOperator::kIn);
  for (const std::string& host : hosts) expression.values().append().set(host);
}

std::string claim_of_volume(std::string_view pod, corev1::Volume volume) {
  if (const auto name = volume.persistent_volume_claim().claim_name(); !name.empty())
    return std::string(name);
  return volume.ephemeral() ? std::string(pod) + "-" + std::string(volume.name()) : "";
}

}  // namespace mk::api::volume

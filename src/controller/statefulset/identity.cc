#include "statefulset/identity.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <set>

#include "kit/objects.h"
#include "mk/base/strings.h"

namespace mk::controller::statefulset {
namespace {

const api::Gvk kPodKind{"", "v1", "Pod"};

std::string claim_name(const api::Object& set, corev1::PersistentVolumeClaim claim_template,
                       std::int64_t ordinal) {
  return fmt::format("{}-{}-{}", claim_template.metadata().name(), set.name(), ordinal);
}

// The template's own volumes, but where a claim of the same name takes their place.
void set_volumes(api::Editor<api::List<corev1::Volume>> volumes, const api::Object& set, corev1::PodSpec spec,
                 std::int64_t ordinal) {
  volumes.erase();
  std::set<std::string_view> taken;
  for (const auto claim : appsv1::StatefulSet(set).spec().volume_claim_templates()) {
    taken.insert(claim.metadata().name());
    const auto volume = volumes.append();
    volume.name().set(claim.metadata().name());
    volume.persistent_volume_claim().claim_name().set(claim_name(set, claim, ordinal));
  }
  for (const auto own : spec.volumes()) {
    if (!taken.contains(own.name())) volumes.append().set(own);
  }
}

void add_identity(api::Editor<corev1::Pod> pod, const api::Object& set, std::int64_t ordinal) {
  pod.metadata().labels()[kPodName].set(pod_name(set, ordinal));
  pod.metadata().labels()[kPodIndex].set(fmt::to_string(ordinal));
}

}  // namespace

std::string pod_name(const api::Object& set, std::int64_t ordinal) {
  return fmt::format("{}-{}", set.name(), ordinal);
}

std::optional<std::int64_t> ordinal_of(const api::Object& set, const api::Object& pod) {
  const auto name = pod.name();
  const auto hyphen = name.rfind('-');
  if (hyphen == std::string_view::npos || name.substr(0, hyphen) != set.name()) return std::nullopt;
  const auto ordinal = parse_int(name.substr(hyphen + 1));
  return ordinal && pod_name(set, *ordinal) == name ? ordinal : std::nullopt;
}

api::Object make_pod(const api::Object& set, corev1::PodTemplateSpec pod_template, std::int64_t ordinal,
                     std::string_view revision) {
  api::Draft<corev1::Pod> pod;
  fill_from_template(pod, pod_template, set, kSetKind);
  const auto name = pod_name(set, ordinal);
  pod.metadata().name().set(name);
  add_identity(pod, set, ordinal);
  pod.metadata().labels()[kRevision].set(revision);
  pod.spec().hostname().set(name);
  if (const auto service = appsv1::StatefulSet(set).spec().service_name(); !service.empty())
    pod.spec().subdomain().set(service);
  set_volumes(pod.spec().volumes(), set, pod_template.spec(), ordinal);
  return pod.finish();
}

api::Object with_identity(const api::Object& set, const api::Object& pod, std::int64_t ordinal) {
  if (pod.label(kPodName) == pod.name() && pod.label(kPodIndex) == fmt::to_string(ordinal)) return {};
  api::Draft<corev1::Pod> wanted(pod);
  add_identity(wanted, set, ordinal);
  return wanted.finish();
}

api::Key claim_key(const api::Object& set, corev1::PersistentVolumeClaim claim_template,
                   std::int64_t ordinal) {
  return {std::string(set.ns()), claim_name(set, claim_template, ordinal)};
}

api::Object make_claim(const api::Object& set, corev1::PersistentVolumeClaim claim_template,
                       std::int64_t ordinal) {
  api::Draft<corev1::PersistentVolumeClaim> claim(claim_template);
  claim.set_kind();
  claim.metadata().name().set(claim_name(set, claim_template, ordinal));
  claim.metadata().ns().set(set.ns());
  for (const auto& [key, value] : appsv1::StatefulSet(set).spec().selector().match_labels())
    claim.metadata().labels()[key].set(value);
  claim.status().erase();
  return claim.finish();
}

api::Object with_retention(const api::Object& set, const api::Object& pod, bool condemned,
                           const api::Object& claim) {
  constexpr auto kDelete = appsv1::PersistentVolumeClaimRetentionPolicyType::kDelete;
  const auto policy = appsv1::StatefulSet(set).spec().persistent_volume_claim_retention_policy();
  const bool to_pod = pod && condemned && policy.when_scaled() == kDelete;
  const bool to_set = !to_pod && policy.when_deleted() == kDelete;
  api::Draft<corev1::PersistentVolumeClaim> draft(claim);
  bool has_pod = false, has_set = false, foreign_controller = false;
  draft.metadata().owner_references().for_each([&](metav1::OwnerReference reference, auto editor) {
    const bool is_set = reference.uid() == set.uid();
    // Also what an earlier pod of this name left behind.
    const bool is_pod = reference.kind() == "Pod" && pod && reference.name() == pod.name();
    const bool is_this_pod = is_pod && reference.uid() == pod.uid();
    const bool ours = is_set || is_pod;
    foreign_controller = foreign_controller || (!ours && reference.controller().is_true());
    if ((is_set && !to_set) || (is_pod && !(to_pod && is_this_pod))) return editor.erase();
    has_set = has_set || is_set;
    has_pod = has_pod || is_this_pod;
    if (ours) editor.controller().set(true);
  });
  if (foreign_controller) return {};
  if (to_set && !has_set) add_controller(draft.metadata(), set, kSetKind);
  if (to_pod && !has_pod) add_controller(draft.metadata(), pod, kPodKind);
  api::Object changed = draft.finish();
  if (api::metadata_of(changed).owner_references() == api::metadata_of(claim).owner_references()) return {};
  return changed;
}

bool awaits_collection(const api::Object& set, std::int64_t ordinal, const api::Object& claim) {
  if (appsv1::StatefulSet(set).spec().persistent_volume_claim_retention_policy().when_scaled() !=
      appsv1::PersistentVolumeClaimRetentionPolicyType::kDelete)
    return false;
  const auto owners = corev1::PersistentVolumeClaim(claim).metadata().owner_references();
  return std::any_of(owners.begin(), owners.end(), [name = pod_name(set, ordinal)](auto owner) {
    return owner.kind() == "Pod" && owner.name() == name;
  });
}

}  // namespace mk::controller::statefulset

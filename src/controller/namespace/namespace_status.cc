#include "namespace/namespace_status.h"

#include <fmt/format.h>

#include <boost/json/array.hpp>

#include "kit/objects.h"
#include "mk/base/strings.h"

namespace mk::controller::nslifecycle {
namespace {

Condition discovery_failure(const Remains& remains) {
  constexpr const char* kType = "NamespaceDeletionDiscoveryFailure";
  if (remains.discovery_failure.empty())
    return Condition(kType, "False", "ResourcesDiscovered", "All resources successfully discovered");
  return Condition(kType, "True", "DiscoveryFailed",
                   "Discovery failed for some groups: " + remains.discovery_failure);
}

Condition content_remaining(const Remains& remains) {
  if (remains.instances.empty()) {
    return Condition("NamespaceContentRemaining", "False", "ContentRemoved",
                     "All content successfully removed");
  }
  std::vector<std::string> parts;
  for (const auto& [resource, count] : remains.instances) {
    parts.push_back(fmt::format("{} has {} resource instances", resource, count));
  }
  return Condition("NamespaceContentRemaining", "True", "SomeResourcesRemain",
                   "Some resources are remaining: " + join(parts, ", "));
}

Condition finalizers_remaining(const Remains& remains) {
  if (remains.finalizers.empty()) {
    return Condition("NamespaceFinalizersRemaining", "False", "ContentHasNoFinalizers",
                     "All content-preserving finalizers finished");
  }
  std::vector<std::string> parts;
  for (const auto& [finalizer, count] : remains.finalizers) {
    parts.push_back(fmt::format("{} in {} resource instances", finalizer, count));
  }
  return Condition("NamespaceFinalizersRemaining", "True", "SomeFinalizersRemain",
                   "Some content in the namespace has finalizers remaining: " + join(parts, ", "));
}

Condition content_failure(const Remains& remains) {
  auto failures = remains.failures;
  if (remains.pods_blocked)
    failures.push_back("unexpected items still remain in namespace for gvr: /v1, Resource=pods");
  if (failures.empty()) {
    return Condition("NamespaceDeletionContentFailure", "False", "ContentDeleted",
                     "All content successfully deleted, may be waiting on finalization");
  }
  return Condition("NamespaceDeletionContentFailure", "True", "ContentDeletionFailed",
                   fmt::format("Failed to delete all resource types, {} remaining: {}", failures.size(),
                               join(failures, ", ")));
}

}  // namespace

api::Object with_conditions(corev1::Namespace ns, const Remains& remains, rt::WallTime now) {
  const Condition parsing("NamespaceDeletionGroupVersionParsingFailure", "False", "ParsedGroupVersions",
                          "All legacy kube types successfully parsed");
  api::Draft<corev1::Namespace> draft(ns);
  bool changed = false;
  for (const auto& condition : {discovery_failure(remains), parsing, content_failure(remains),
                                content_remaining(remains), finalizers_remaining(remains)}) {
    changed = set_condition(draft.status().conditions(), condition, now) || changed;
  }
  return changed ? draft.finish() : api::Object();
}

bool has_finalizer(corev1::Namespace ns) {
  return ns.spec().finalizers().contains(corev1::FinalizerName::kKubernetes);
}

api::Object without_finalizer(corev1::Namespace ns) {
  api::Draft<corev1::Namespace> draft(ns);
  api::erase_elements(draft.spec().finalizers(),
                      [](auto name) { return name == corev1::FinalizerName::kKubernetes; });
  return draft.finish();
}

}  // namespace mk::controller::nslifecycle

#pragma once

#include <map>
#include <string>
#include <vector>

#include "kit/objects.h"
#include "mk/rt/clock.h"

// What is known of the contents of a namespace that is being deleted, and how its conditions say it. Pure.
namespace mk::controller::nslifecycle {

struct Remains {
  std::map<std::string, int> instances;   // by resource ("pods", "deployments.apps")
  std::map<std::string, int> finalizers;  // instances that carry each
  std::vector<std::string> failures;      // of deleting or listing
  std::string discovery_failure;          // why some resources are not known
  bool pods_blocked = false;  // pods stay although nothing terminates any more: a finalizer holds them

  bool any() const { return !instances.empty() || !failures.empty() || !discovery_failure.empty(); }
};

// The namespace with the five NamespaceDeletion... conditions; foreign ones stay where they are. Empty if it
// has them already.
api::Object with_conditions(corev1::Namespace ns, const Remains& remains, rt::WallTime now);

// The namespace without the finalizer "kubernetes" in spec.finalizers.
api::Object without_finalizer(corev1::Namespace ns);
bool has_finalizer(corev1::Namespace ns);

}  // namespace mk::controller::nslifecycle

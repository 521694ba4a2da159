#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "mk/runtime/runtime.h"
#include "names/kubelet.h"

namespace mk::kubelet {

// An index of a snapshot, for work that looks up each of a pod's containers. The snapshot must outlive it.
class ContainersByName {
 public:
  explicit ContainersByName(const PodSnapshot* snapshot);  // nullptr: there are no containers

  std::span<const ContainerStatus* const> named(std::string_view name) const;
  // The newest container of a name (highest attempt), nullptr when there is none; optionally of one sandbox
  // only.
  const ContainerStatus* latest(std::string_view name, std::string_view sandbox_id = {}) const;

 private:
  std::vector<const ContainerStatus*> sorted_;
};

// For a single lookup.
inline const ContainerStatus* latest(const PodSnapshot& snapshot, std::string_view name) {
  return ContainersByName(&snapshot).latest(name);
}
bool ended(const ContainerStatus& status);

}  // namespace mk::kubelet

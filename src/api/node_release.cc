#include "mk/api/node_release.h"

#include "mk/api/views/corev1.h"

namespace mk::api {

Release node_release(const Object& node) {
  const Release release = release_of(corev1::Node(node).status().node_info().kubelet_version());
  // Only this annotation tells the two builds of one version apart.
  const bool is_second_build = release == Release::kMk1 && !node.annotation(kManagedAttachDetach).empty();
  return is_second_build ? Release::kMk1SecondBuild : release;
}

}  // namespace mk::api

#include "attachdetach/multi_attach.h"

#include <fmt/core.h>

#include <algorithm>

#include "kit/objects.h"
#include "mk/base/strings.h"

namespace mk::controller {

bool allows_multi_attach(const api::Object& volume) {
  const auto modes = corev1::PersistentVolume(volume).spec().access_modes();
  return modes.empty() || modes.contains(corev1::PersistentVolumeAccessMode::kReadWriteMany) ||
         modes.contains(corev1::PersistentVolumeAccessMode::kReadOnlyMany);
}

std::string multi_attach_message(const api::Object& volume, const api::Object& pod,
                                 const std::vector<api::Object>& holders) {
  const std::string start =
      fmt::format("Multi-Attach error for volume \"{}\" Volume is already ", volume.name());
  if (holders.empty()) return start + "exclusively attached to one node and can't be attached to another";
  std::vector<std::string> names, parts;
  for (const auto& holder : holders)
    if (holder.ns() == pod.ns()) names.emplace_back(holder.name());
  std::sort(names.begin(), names.end());
  if (!names.empty()) parts.push_back("pod(s) " + join(names, ", "));
  if (names.size() < holders.size())
    parts.push_back(fmt::format("{} pod(s) in different namespaces", holders.size() - names.size()));
  return start + "used by " + join(parts, " and ");
}

}  // namespace mk::controller

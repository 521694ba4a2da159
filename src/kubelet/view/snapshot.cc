#include "view/snapshot.h"

#include <algorithm>

namespace mk::kubelet {

namespace {
constexpr auto kNameOfStatus = [](const ContainerStatus* status) { return std::string_view(status->name); };
}

bool ended(const ContainerStatus& status) {
  return status.state == ContainerState::kExited || status.state == ContainerState::kUnknown;
}

ContainersByName::ContainersByName(const PodSnapshot* snapshot) {
  if (snapshot == nullptr) return;
  sorted_.reserve(snapshot->containers.size());
  for (const auto& status : snapshot->containers) sorted_.push_back(&status);
  std::ranges::stable_sort(sorted_, {}, kNameOfStatus);
}

std::span<const ContainerStatus* const> ContainersByName::named(std::string_view name) const {
  return {std::ranges::lower_bound(sorted_, name, {}, kNameOfStatus),
          std::ranges::upper_bound(sorted_, name, {}, kNameOfStatus)};
}

const ContainerStatus* ContainersByName::latest(std::string_view name, std::string_view sandbox_id) const {
  const ContainerStatus* out = nullptr;
  for (const auto* status : named(name)) {
    if (!sandbox_id.empty() && status->sandbox_id != sandbox_id) continue;
    if (out == nullptr || status->attempt > out->attempt) out = status;
  }
  return out;
}

}  // namespace mk::kubelet

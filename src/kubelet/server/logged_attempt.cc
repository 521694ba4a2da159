#include "server/logged_attempt.h"

#include <fmt/core.h>

namespace mk::kubelet {

Result<std::uint32_t> logged_attempt(corev1::ContainerStatus container_status, std::string_view pod_name,
                                     bool previous) {
  const auto count = static_cast<std::uint32_t>(container_status.restart_count());
  const auto id = container_status.container_id();
  const auto last_id = container_status.last_state().terminated().container_id();
  const bool waits = static_cast<bool>(container_status.state().waiting());
  if (!previous && !waits && !id.empty()) return count;
  // Until the next run is created, restartCount is the number of the run in lastState.
  if (!last_id.empty() && (id.empty() || id == last_id)) return count;
  if (!last_id.empty() && count > 0) return count - 1;
  const std::string subject =
      fmt::format("container \"{}\" in pod \"{}\"", container_status.name(), pod_name);
  if (previous) return Error(Reason::kBadRequest, "previous terminated " + subject + " not found");
  if (!waits) return Error(Reason::kBadRequest, subject + " is terminated");
  std::string_view reason = container_status.state().waiting().reason();
  if (reason == "ErrImagePull") reason = "image can't be pulled";
  if (reason == "ImagePullBackOff") reason = "trying and failing to pull image";
  return Error(Reason::kBadRequest, fmt::format("{} is waiting to start: {}", subject, reason));
}

}  // namespace mk::kubelet

#include "server/logged_attempt.h"

#include <fmt/core.h>

namespace mk::kubelet {

Result<std::uint32_t> logged_attempt(const Json& container_status, std::string_view pod_name, bool previous) {
  const auto count = static_cast<std::uint32_t>(api::num(container_status, "restartCount"));
  const auto id = api::str(container_status, "containerID");
  const auto last_id = api::str(container_status, "lastState.terminated.containerID");
  const bool waits = api::find(container_status, "state.waiting") != nullptr;
  if (!previous && !waits && !id.empty()) return count;
  // Until the next run is created, restartCount is the number of the run in lastState.
  if (!last_id.empty() && (id.empty() || id == last_id)) return count;
  if (!last_id.empty() && count > 0) return count - 1;
  const std::string subject =
      fmt::format("container \"{}\" in pod \"{}\"", api::str(container_status, "name"), pod_name);
  if (previous) return Error(Reason::kBadRequest, "previous terminated " + subject + " not found");
  if (!waits) return Error(Reason::kBadRequest, subject + " is terminated");
  std::string_view reason = api::str(container_status, "state.waiting.reason");
  if (reason == "ErrImagePull") reason = "image can't be pulled";
  if (reason == "ImagePullBackOff") reason = "trying and failing to pull image";
  return Error(Reason::kBadRequest, fmt::format("{} is waiting to start: {}", subject, reason));
}

}  // namespace mk::kubelet

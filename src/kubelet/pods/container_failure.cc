#include "pods/container_failure.h"

#include <fmt/format.h>

#include <csignal>

namespace mk::kubelet {

std::optional<std::string> failure_of(const ContainerStatus& status, const ContainerRun& run, bool is_adopted,
                                      bool must_keep_running) {
  constexpr int kSignalled = 128;
  if (!run.failure.empty()) return run.failure;
  if (status.oom_killed && status.exit_code != 0) return "was killed for lack of memory";
  if (run.was_stopped) return std::nullopt;
  if (status.state == ContainerState::kUnknown) return "was lost, and its exit code is unknown";
  // An earlier mk, or `mk stop-pods`, may have sent these signals.
  const bool may_be_stopped =
      status.exit_code == kSignalled + SIGTERM || status.exit_code == kSignalled + SIGKILL;
  const bool has_succeeded = status.exit_code == 0 && (is_adopted || !must_keep_running);
  if (has_succeeded || (is_adopted && may_be_stopped)) return std::nullopt;
  if (status.signal != 0) return fmt::format("was killed by signal {}", status.signal);
  return fmt::format("exited with code {}", status.exit_code);
}

}  // namespace mk::kubelet

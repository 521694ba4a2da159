#pragma once

#include "commands/write.h"

namespace mk::kubectl {

struct EvictionOptions {
  std::string timeout = "0s";
  std::int64_t grace_period = -1;
  std::int64_t skip_wait_seconds = 0;  // Pods whose deletion is overdue by more than this are left alone.
  bool disable_eviction = false;

  bool is_overdue(const api::Json& pod) const;
};

// Evicts all pods and waits until they are gone. A pod that a disruption budget protects does not delay the
// others. The error names every pod that stayed.
Result<void> evict_pods(Invocation& call, Session& session, const std::vector<api::Json>& pods,
                        const EvictionOptions& options, const WriteFlags& flags);

}  // namespace mk::kubectl

#pragma once

#include "context.h"
#include "disk_watch.h"
#include "state/tracker.h"

namespace mk::alerts {

struct Examined {
  Survey survey;
  std::optional<DiskWatch::Nodes> nodes;
};

// Examines the cluster as `mk doctor` does on a server. An examination that fails or takes too long has that
// as its only finding.
rt::Task<Examined> examine_site(Context& context);

}  // namespace mk::alerts

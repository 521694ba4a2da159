#pragma once

#include <string>
#include <vector>

#include "mk/base/result.h"
#include "mk/instance/data_directory.h"
#include "mk/quorum/links.h"

namespace mk::instance {

// Below <data-dir>/server. Servers that join get a copy, and so do snapshots.
inline constexpr const char* kReplacedClusters = "replaced-clusters.json";

// What resets and restores have left behind of a cluster that had several servers. The newest are last.
struct ReplacedClusters {
  std::vector<std::string> ids;
  std::vector<quorum::Peer> members;

  // Keeps the newest 32 of each.
  void add(const ReplacedClusters& newer);
};

// Empty if the file is missing or damaged.
ReplacedClusters read_replaced_clusters(const DataDirectory& paths);
Result<void> write_replaced_clusters(const DataDirectory& paths, const ReplacedClusters& replaced);

}  // namespace mk::instance

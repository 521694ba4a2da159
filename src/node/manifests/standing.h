#pragma once

#include <string>
#include <vector>

#include "manifests/manifest.h"
#include "mk/client/client.h"

namespace mk::node {

// What `mk status` shows of a set.
struct SetStanding {
  std::string origin = {}, revision = {};
  bool is_applied = false;
  std::string problem = {};  // why it is not applied
  std::vector<std::string> other_files = {};
  std::vector<std::string> unready = {};  // "Deployment shop/web"

  bool is_healthy() const { return is_applied && unready.empty(); }
  api::JsonObject json() const;
};

// The workloads of the set whose rollouts count, in the form of a record.
std::vector<std::string> workloads_of(const ManifestSet& set);
// Those that are missing, are not rolled out, cannot start, or have failed.
rt::Task<std::vector<std::string>> unready_workloads(client::Client& admin,
                                                     std::vector<std::string> workloads);

}  // namespace mk::node

#pragma once

#include <set>
#include <string>
#include <vector>

#include "cluster/targets.h"

namespace mk::kubectl {

// --prune of apply and diff: finds what was applied once, and is not among the present manifests.
class Pruning {
 public:
  // Notes an object of the manifests, as the server has it.
  void keep(const api::Json& object);
  // `kinds`: "GROUP/VERSION/KIND" of --prune-allowlist; empty: kubectl's default list.
  Result<std::vector<Found>> find(Session& session, std::vector<std::string> kinds,
                                  const Selectors& selectors) const;

 private:
  std::set<std::string> uids_, namespaces_;
};

}  // namespace mk::kubectl

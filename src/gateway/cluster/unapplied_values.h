#pragma once

#include <set>
#include <string>
#include <vector>

#include "cluster/entry_points.h"

// What follows from the values of Traefik's chart that the gateway does not apply. Pure.
namespace mk::gateway {

struct UnappliedValues {
  // Paths. Only the values on a list are harmless or lost, and every other one closes a port.
  std::vector<std::string> harmless;
  std::vector<std::string> lost;     // a feature is missing, but no client gains access
  std::vector<std::string> closing;  // they may restrict access
  std::set<std::string> closed;      // entry points by name
  bool closes_all = false;
  bool closes_service = false;  // to clients outside the cluster
};

UnappliedValues judge_unapplied_values(const ChartValues& values);

// Lists paths for a finding, which has a bounded length. A long list names only the first two parts of each
// path, and counts those that still do not fit.
std::string list_paths(const std::vector<std::string>& paths);

}  // namespace mk::gateway

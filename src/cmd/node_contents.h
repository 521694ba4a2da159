#pragma once

#include <string>
#include <vector>

#include "mk/api/places.h"

// What the cluster would lose with one node. All pure.
namespace mk::cmd {

struct NodeContents {
  std::string name;
  std::vector<api::Object> nodes, volumes;  // of the whole cluster
  std::vector<api::Object> pods;            // of this node
  api::places::Site site = api::places::Site();

  bool has_pods_to_evict() const;
};

struct SoleCopy {
  std::string what;
  std::string rescue;    // what to do while the node runs
  std::string recovery;  // what to do once it is gone; "": nothing helps
  bool is_empty_dir = false;
};

// The data and the pods that exist only on the node.
std::vector<SoleCopy> sole_copies(const NodeContents& node);

}  // namespace mk::cmd

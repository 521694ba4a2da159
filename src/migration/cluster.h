#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "at_rest.h"
#include "expectations.h"
#include "k3s_store.h"
#include "review.h"

namespace mk::migration {

// The objects of a k3s as mk stores them, and what the plan says about them.
struct Cluster {
  std::vector<store::Change> changes;  // in the order of their revisions
  std::set<std::string> nodes;
  std::set<std::string> components;                     // of k3s' own, that mk brings itself
  std::set<std::string> served_names;                   // by which kubeconfigs may reach the API
  api::JsonArray pods;                                  // of this node, including those that are left out
  std::map<std::string, std::string> runtime_handlers;  // by RuntimeClass
  api::Json local_path_config;                          // config.json of that ConfigMap
  bool api_has_ipv6 = false;                            // the family of the Service default/kubernetes
  Remarks remarks;
  Expectations expected;

  // Each key of the old datastore is in one of these counts, and has a line in `keys`.
  std::size_t converted = 0, replaced = 0, internal = 0, lost = 0;
  std::string keys;

  // Adds an object that the old datastore did not have.
  void create(K3sObject object);
};

struct ClusterOptions {
  std::string root, node;  // this machine's root directory and node name
  std::string acme_file;   // "": it is searched in Traefik's volumes
  bool keep_traefik = false;
};

// Reads everything twice. The error names the object that cannot be read.
Result<Cluster> read_cluster(K3sStore& from, const AtRest& at_rest, const ClusterOptions& options = {});

}  // namespace mk::migration

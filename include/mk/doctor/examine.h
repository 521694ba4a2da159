#pragma once

#include <functional>

#include "mk/doctor/cluster.h"
#include "mk/rt/blocking.h"

namespace mk::doctor {

// One finding for each cause, with what follows from it below it.
std::vector<Finding> examine(const Cluster& cluster);

// What examine() has judged, and what it has not: "pods", "the pod network of van-2 (no result yet)".
struct Scope {
  std::vector<std::string> checked, unchecked;
};
Scope scope_of(const Cluster& cluster);

// Reads a cluster through its API, and examines it.
class Examination {
 public:
  // Returns the body of a GET request, or the error that the answer describes.
  using Get = std::function<rt::Task<Result<std::string>>(std::string path, std::string accept)>;

  // `pool` parses and examines. Lists that are forbidden for the whole cluster are read in `ns`.
  Examination(Get get, rt::Clock& clock, rt::BlockingPool& pool, std::string ns = "");
  // Parses and examines on the caller's thread, because a sandbox cannot start another.
  // It has up to `requests_at_once` lists in flight, which saves round trips to a distant server.
  Examination(Get get, rt::Clock& clock, std::string ns = "", std::size_t requests_at_once = 1);

  // An error is also recorded in the cluster, which can still be examined.
  rt::Task<Result<void>> read();
  rt::Task<std::vector<Finding>> findings();
  // What `mk status` and the console's first page show (docs/remote-access.md). It follows findings().
  rt::Task<api::Json> overview(const std::vector<Finding>& findings);
  // connections_of() for a pod of the examination's namespace. It follows read().
  rt::Task<api::Json> connections(std::string pod);
  Cluster& cluster() { return *cluster_; }

 private:
  rt::Task<Result<std::string>> get_briefly(std::string path, std::string accept);
  rt::Task<Result<std::string>> get_list(const Collection& collection, std::string ns);
  rt::Task<Result<void>> read_list(Collection collection);
  rt::Task<> read_optional_list(Collection collection);
  rt::Task<> read_other_kinds();
  rt::Task<> read_nodes();
  rt::Task<> read_node(std::string name, std::map<std::string, std::set<std::string>>& nodes_by_error);
  rt::Task<> read_detail(std::string path);
  rt::Task<> read_part(std::string name, std::string path, api::Json& overview);

  const Get get_;
  rt::Clock& clock_;
  rt::BlockingPool* const pool_ = nullptr;
  const std::string ns_;
  const std::size_t requests_at_once_ = 1;
  const std::shared_ptr<Cluster> cluster_;  // work in the pool outlives a cancelled task
};

}  // namespace mk::doctor

#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "mk/apiserver/node_names.h"
#include "mk/client/informer.h"
#include "mk/doctor/doctor.h"
#include "server_group.h"

namespace mk::membership {

// Makes `kubectl delete node` free the node's name and remove its server from the cluster. A missing Node
// alone proves nothing, so the leader first records in the name's claim that the Node has existed. When the
// Nodes of several running servers are deleted together, only the first server is removed.
class DeletedNodes {
 public:
  // `group` must stop before this object is destroyed.
  DeletedNodes(instance::Process& process, client::Client& admin, ServerGroup& servers, std::string own_name,
               rt::Group& group);

  // For `mk doctor`: the servers that wait for `mk node remove`.
  std::vector<Finding> findings() const;

 private:
  struct Pending {
    std::optional<rt::MonoTime> deleted_at, unreachable_since;
    bool reported = false;
  };
  enum class Progress { kDone, kLater };

  void note_deletion(const std::string& name);
  rt::Task<> run();
  rt::Task<Result<Progress>> reconcile(std::string name, Pending& pending);
  Result<void> check_removal(std::uint64_t server, Pending& pending) const;

  rt::Clock& clock_;
  client::Client& admin_;
  ServerGroup& servers_;
  std::string own_name_;
  client::Informer nodes_, claims_;
  std::map<std::string, Pending> pending_;  // by node name
  // Every server keeps these two, because the first removal may be the leader's.
  std::optional<rt::MonoTime> running_deleted_at_;  // when the Node of a running server was last deleted
  std::set<std::string> deleted_together_;          // the names of the further Nodes
  rt::Event changed_;
  std::uint64_t changes_ = 0;
};

}  // namespace mk::membership

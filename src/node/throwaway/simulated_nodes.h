#pragma once

#include <map>
#include <set>

#include "mk/base/ip.h"
#include "mk/client/informer.h"
#include "throwaway/simulated_status.h"

namespace mk::node {

// Acts as the kubelets of `mk run --nodes`, without containers. It has no setting of `mk server`, and its
// client is in-process, so its Nodes exist only in a throwaway cluster.
class SimulatedNodes {
 public:
  SimulatedNodes(client::Client& admin, rt::Clock& clock, rt::Random& random);

  // Returns when the cluster accepts pods, and the nodes can be scheduled. `count` may be 0.
  rt::Task<Result<void>> start(rt::Group& group, IpRange cluster_cidr, int count);

 private:
  struct Member {
    SimulatedNode node;
    IpRange pod_range;
    std::map<std::string, int> hosts;  // the last byte of each pod's address, by the pod's uid
  };

  rt::Task<bool> is_usable();
  rt::Task<> renew_leases();
  rt::Task<> run();
  rt::Task<Result<void>> update_pod(api::Object pod);
  rt::Task<Result<void>> release_volume(api::Object volume);
  void see_pod(const api::Object& before, const api::Object& after);
  static std::string address_for(Member& member, const api::Object& pod);

  client::Client& admin_;
  rt::Clock& clock_;
  client::Informer pods_, volumes_;
  std::map<std::string, Member, std::less<>> members_;
  std::set<api::Key> due_;  // of pods, and of volumes, which have no namespace
  rt::Event news_;
};

}  // namespace mk::node

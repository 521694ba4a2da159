#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "devices/allocator.h"
#include "devices/extended.h"
#include "framework/framework.h"
#include "mk/api/resource_claims.h"
#include "mk/client/informer.h"
#include "mk/rt/event.h"
#include "mk/rt/group.h"

namespace mk::scheduler {

// What a pod's ResourceClaims mean for where it may run.
struct PodDevices {
  std::vector<std::vector<NodeTerm>>
      allocated;                  // where claims that have their devices can be used; {}: anywhere
  std::vector<api::Object> open;  // claims that have none yet
  api::Object pod;
  std::map<std::string, std::string> extended;  // resources that it asks for and a DeviceClass stands for
  // Only where there is something to allocate; shared by the copies of a cycle's state.
  std::shared_ptr<const DevicePools> pools;
  std::shared_ptr<const TakenDevices> taken;
};

// What a claim gets.
struct ClaimedDevices {
  std::string claim_uid;  // "": it is still to be made
  api::Object allocation;
  ExtendedClaim extended;  // only where it is to be made

  resourcev1::AllocationResult result() const {
    return api::view_of<resourcev1::AllocationResult>(allocation);
  }
};

// ResourceClaims, ResourceSlices and DeviceClasses as the watches show them, with what has been promised to
// pods since and is not written yet: no device is given away twice.
class DeviceBook {
 public:
  DeviceBook(client::Client& client, rt::Clock& clock, rt::Random& random);

  void on_change(std::function<void()> changed) { changed_ = std::move(changed); }
  void start(rt::Group& group);
  rt::Task<> wait_synced();

  // Why the pod cannot run anywhere; success fills `out`.
  Status read(const PodInfo& pod, PodDevices& out) const;
  // For each open claim, and for one more where the node has not all extended resources by itself.
  Status choose(const PodDevices& devices, const NodeInfo& node, std::vector<ClaimedDevices>& out);
  // Does a DeviceClass stand for the resource?
  bool stands_for(const std::string& resource) const {
    return !class_for_resource(classes_.all(), resource).empty();
  }

  void promise(const PodInfo& pod, std::vector<ClaimedDevices> devices);
  bool promised(const std::string& uid) const;
  void release(const std::string& uid);
  // Writes the pod's promises, reserves all its claims for it, and waits until the watch shows that.
  rt::Task<Result<void>> carry_out(PodPtr pod);
  // Removes a pod that was not bound from the users of its claims.
  rt::Task<> leave_claims(PodPtr pod);
  // Returns a claim that restricts the pod's nodes and has no other user, or an empty object.
  api::Object stuck_claim(const PodInfo& pod) const;
  // Deallocates that claim.
  rt::Task<> free_claim(PodPtr pod);

 private:
  struct Promise {
    std::string pod;
    ClaimedDevices devices;
    bool writing = false, released = false;
  };
  rt::Task<Result<void>> bind(PodPtr pod, api::Key key, api::Object allocation);
  rt::Task<Result<void>> bind_promised(PodPtr pod, api::Key key, std::string promise);
  rt::Task<Result<void>> make_extended(PodPtr pod);
  rt::Task<Result<void>> tell_pod(PodPtr pod, std::string claim, api::Object status);
  rt::Task<Result<void>> write(const PodInfo& pod, api::Object claim, const api::Object& allocation);
  rt::Task<> wait_shown(api::Key key, std::string pod_uid);
  rt::Task<Result<void>> wait_attached(api::Key key, std::string pod_uid);
  void forget(const std::string& claim_uid);

  client::Client& client_;
  rt::Clock& clock_;
  client::Informer claims_, slices_, classes_, taint_rules_;
  DeviceSelectors selectors_;
  std::map<std::string, Promise> promises_;  // by uid of the claim
  std::set<std::string> reserving_pods_;     // uids, from promise() to release()
  std::function<void()> changed_;
  rt::Event event_;
};

}  // namespace mk::scheduler

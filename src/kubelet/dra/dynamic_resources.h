#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "context/context.h"
#include "dra/claim_state.h"
#include "dra/device_health.h"
#include "dra/dra_drivers.h"

namespace mk::kubelet {

// ResourceClaims of this node's pods: their drivers prepare them before a pod's first container starts, and
// take that back after the last one has ended. Which claims a driver may have prepared is on the disk before
// it is asked, so that any later life of the kubelet can take it back; all calls are idempotent.
class DynamicResources {
 public:
  // `health_changed`: pods' statuses have something new to say.
  DynamicResources(Context& context, PluginRegistry& registry, std::function<void()> health_changed);

  // Reads what an earlier life has prepared; before the registry's start().
  void start(rt::Group& group);
  // From now on claims of pods that are not known (by uid) are taken back.
  void take_back_unless(rt::Group& group, std::function<bool(const std::string& uid)> known);

  rt::Task<Result<void>> prepare(api::Object pod);
  rt::Task<Result<void>> unprepare(std::string pod_uid);  // fine when there is nothing to take back

  // Names of CDI devices for a container, once its pod is prepared.
  Result<std::vector<std::string>> cdi_devices(const api::Object& pod, corev1::Container container) const;
  // The claims that a container uses; those that are prepared.
  std::vector<const ClaimState*> claims(const api::Object& pod, corev1::Container container) const;
  // For its status (allocatedResourcesStatus): each claim or request with the health of its devices.
  std::vector<Owned<corev1::ResourceStatus>> health(const api::Object& pod,
                                                    corev1::Container container) const;

 private:
  struct Hold;
  struct Request {
    ClaimState claim;
    std::string key;
  };
  rt::Task<Result<std::vector<Request>>> read_claims(api::Object pod);
  rt::Task<Result<void>> prepare_claims(api::Object pod);
  rt::Task<Result<void>> ask(std::string driver, bool prepare, std::vector<std::string> keys);
  Result<void> read_answer(const std::string& driver, bool prepare, const std::vector<std::string>& keys,
                           const std::string& answer);
  rt::Task<Result<void>> ask_all(bool prepare, std::vector<std::string> keys);
  rt::Task<Result<void>> save();
  rt::Task<> take_back(std::function<bool(const std::string& uid)> known);
  std::string path() const { return context_.options.data_dir + "/dra_manager_state"; }

  Context& context_;
  DraDrivers drivers_;
  ClaimStates claims_;
  DeviceHealths healths_;
  std::set<std::string>
      busy_;  // claims that somebody prepares or takes back, and "" while the file is written
  rt::Event freed_;
};

}  // namespace mk::kubelet

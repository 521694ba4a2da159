#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cni_config.h"
#include "mk/podnetwork/attachments.h"
#include "mk/podnetwork/pod_network.h"
#include "mk/rt/blocking.h"
#include "mk/rt/clock.h"
#include "mk/rt/group.h"

namespace mk::podnetwork {

// Pods are connected by CNI plugins, which the node's owner or a DaemonSet installs and configures. What a
// pod had is in <records>/<container id> from before its ADD until its DEL has worked, over reboots too.
class CniNetwork final : public PodNetwork, public PodAttachments {
 public:
  struct Folders {
    std::string configuration, programs, records;
  };
  CniNetwork(rt::Loop& loop, rt::Clock& clock, Folders folders);

  void start(rt::Group& group, std::function<void()> changed) override;
  // Only takes back what is left of pods that it had, for nodes that have another network now.
  void finish(rt::Group& group);
  rt::Task<Result<void>> configure(PodNetworkConfig config) override;
  bool ready() const override { return network_ != nullptr && trouble_.empty(); }
  std::string missing() const override;
  std::string vtep_mac() const override { return ""; }
  rt::Task<Result<void>> set_peers(std::vector<PeerNode> peers) override;
  rt::Task<Result<void>> mend(RepairScope scope) override;
  std::uint64_t disturbances() const override;
  rt::Task<NetworkVerdict> check(NetworkCheckTargets targets) override;
  rt::Task<Result<void>> tear_down() override;

  bool connects(const std::string& sandbox_id) const override;
  rt::Task<> keep_only(std::vector<std::string> sandbox_ids) override;
  rt::Task<Result<std::vector<std::string>>> attach(std::string sandbox_id, int pid,
                                                    AttachedPod pod) override;
  // Runs the ADD of `network` with the plugins in the search path `programs`. detach() reverses it.
  rt::Task<Result<std::vector<std::string>>> add(cni::Json network, std::string programs,
                                                 std::string sandbox_id, int pid, AttachedPod pod);
  rt::Task<Result<void>> detach(std::string sandbox_id) override;
  rt::Task<Result<void>> set_host_ports(std::vector<HostPort> ports) override;

 private:
  struct Shared;  // with threads that may outlive a cancelled caller
  class Turn;

  rt::Task<> watch(std::function<void()> changed);
  rt::Task<> finish_all();
  rt::Task<> look();
  void take(Result<cni::Json> found);

  rt::Loop& loop_;
  rt::Clock& clock_;
  std::shared_ptr<Shared> shared_;
  std::shared_ptr<const cni::Json> network_;  // in force; nullptr: none yet
  std::shared_ptr<const cni::Json> asked_;    // whose plugins have said last that they are ready, or not
  rt::MonoTime asked_at_;
  std::string trouble_;                    // why it takes no pods
  std::string unread_;                     // why its file cannot be read
  std::optional<rt::MonoTime> unsettled_;  // since then there is no file that can be read
  PodNetworkConfig config_;
  bool ipv6_first_ = false, warned_ = false;
  std::uint64_t ports_turn_ = 0;
  // A plugin may hang, for example while it waits for DHCP, and must not hold up other pods then.
  rt::BlockingPool plugins_{4, std::chrono::seconds(1)};
};

}  // namespace mk::podnetwork

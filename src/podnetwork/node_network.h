#pragma once

#include <string>
#include <vector>

#include "cni_network.h"
#include "plugin_chain.h"
#include "routed_network.h"

namespace mk::podnetwork {

// mk's own pod network or that of CNI plugins, whichever the node's options choose. Both know what they have
// connected: after a change the pods of the other one get new sandboxes, and nothing of it is left.
class NodeNetwork final : public AttachingNetwork {
 public:
  NodeNetwork(rt::Loop& loop, rt::Clock& clock, rt::BlockingPool& pool, const NodeNetworkOptions& options);

  void start(rt::Group& group, std::function<void()> changed) override;
  rt::Task<Result<void>> configure(PodNetworkConfig config) override;
  bool ready() const override { return chosen_.ready(); }
  std::string missing() const override { return chosen_.missing(); }
  bool has_addresses(const std::vector<std::string>& addresses) const override {
    return chosen_.has_addresses(addresses);
  }
  std::string former_networks() const override { return chosen_.former_networks(); }
  std::string vtep_mac() const override { return chosen_.vtep_mac(); }
  std::string public_key() const override { return chosen_.public_key(); }
  rt::Task<Result<void>> set_peers(std::vector<PeerNode> peers) override {
    return chosen_.set_peers(std::move(peers));
  }
  void set_installers(PluginInstallers installers) override;
  AddedPlugins added_plugins() const override { return chain_.added(); }
  rt::Task<Result<void>> mend(RepairScope scope) override;
  std::uint64_t disturbances() const override { return chosen_.disturbances(); }
  rt::Task<NetworkVerdict> check(NetworkCheckTargets targets) override {
    return chosen_.check(std::move(targets));
  }
  rt::Task<Result<void>> tear_down() override;

  bool connects(const std::string& sandbox_id) const override;
  rt::Task<> keep_only(std::vector<std::string> sandbox_ids) override;
  rt::Task<Result<std::vector<std::string>>> attach(std::string sandbox_id, int pid,
                                                    AttachedPod pod) override;
  rt::Task<Result<void>> detach(std::string sandbox_id) override;
  rt::Task<Result<void>> set_host_ports(std::vector<HostPort> ports) override;

 private:
  PodAttachments& attachments() {
    return with_plugins_ ? static_cast<PodAttachments&>(cni_) : static_cast<PodAttachments&>(own_);
  }

  rt::BlockingPool& pool_;
  const bool with_plugins_;
  const std::string own_folder_, records_;
  RoutedNetwork own_;
  PluginChain chain_;
  CniNetwork cni_;
  PodNetwork& chosen_;
};

}  // namespace mk::podnetwork

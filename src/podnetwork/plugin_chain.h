#pragma once

#include <string>
#include <vector>

#include "cni_network.h"
#include "cni_offer.h"
#include "mk/base/retried_work.h"
#include "routed_network.h"

namespace mk::podnetwork {

// Connects pods to mk's own network, through the CNI plugins that an installer has added to it if there are
// any.
class PluginChain {
 public:
  PluginChain(rt::Loop& loop, rt::Clock& clock, RoutedNetwork& own, const std::string& data_dir);

  void start(rt::Group& group) { plugins_.finish(group); }
  void set_installers(PluginInstallers installers);
  // Offers the network in the directories that installers have mounted.
  void mend();
  AddedPlugins added() const;

  rt::Task<Result<std::vector<std::string>>> attach(std::string sandbox_id, int pid, AttachedPod pod);
  // Runs the DEL, if plugins have connected the sandbox. Its eth0 and its addresses stay.
  rt::Task<Result<void>> detach(std::string sandbox_id);
  rt::Task<> keep_only(std::vector<std::string> sandbox_ids);
  rt::Task<Result<void>> tear_down();

 private:
  struct Choice {
    AddedPlugins::State state = AddedPlugins::State::kNone;
    cni::Json network = {};  // null: no plugin runs
    std::string programs = {};
  };
  Result<Choice> choose() const;

  rt::Clock& clock_;
  RoutedNetwork& own_;
  const std::string records_;
  CniNetwork plugins_;
  std::vector<CniOffer> offers_;
  PluginInstallers installers_;
  // A DaemonSet creates an installer's successor only after that pod has gone.
  rt::MonoTime successor_awaited_until_ = rt::MonoTime::min();
  RetriedWork offering_{"kubelet", "PodNetworkFailed", "cannot use the CNI plugins that a pod installs"};
};

}  // namespace mk::podnetwork

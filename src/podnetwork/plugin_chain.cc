#include "plugin_chain.h"

#include "cni_attachment.h"
#include "mk/api/second_networks.h"
#include "mk/base/files.h"
#include "mk/host/fs.h"
#include "names/podnetwork.h"
#include "own_plugin.h"
#include "pod_link.h"

namespace mk::podnetwork {

PluginChain::PluginChain(rt::Loop& loop, rt::Clock& clock, RoutedNetwork& own, const std::string& data_dir)
    : clock_(clock), own_(own), records_(data_dir + "/cni-added"), plugins_(loop, clock, {"", "", records_}) {
  for (const CniDirectories& each : known_cni_directories())
    offers_.emplace_back(each, data_dir + "/network");
}

void PluginChain::set_installers(PluginInstallers installers) {
  if (!installers_.directories.empty() && installers.directories.empty())
    successor_awaited_until_ = clock_.mono() + std::chrono::seconds(30);
  installers_ = std::move(installers);
  // Only a server's list of pods proves that an installer is gone.
  for (const CniOffer& offer : offers_)
    if (!installers_.is_offline && !installers_.directories.contains(offer.directories().configuration))
      offering_.record(offer.withdraw());
  mend();
}

void PluginChain::mend() {
  const auto publish = [this]() -> Result<void> {
    Result<void> first_files = ok();
    for (const CniOffer& offer : offers_) {
      if (!installers_.directories.contains(offer.directories().configuration)) continue;
      MK_TRY(offer.publish());
      if (first_files.ok()) first_files = offer.check_first_file();
    }
    MK_TRY(choose());
    return first_files;
  };
  offering_.record(publish());
}

Result<PluginChain::Choice> PluginChain::choose() const {
  using State = AddedPlugins::State;
  for (const CniOffer& offer : offers_) {
    if (!installers_.directories.contains(offer.directories().configuration)) continue;
    // Multus reads each pod from the API. A chained plugin may be a protection, so it is never left out.
    MK_ASSIGN(cni::Json network, offer.find_network(installers_.is_offline ? CniOffer::Wanted::kChained
                                                                           : CniOffer::Wanted::kAny));
    if (network.is_null()) continue;
    const bool is_chained = cni::begins_with_own_plugin(network);
    return Choice{is_chained ? State::kChained : State::kDelegating, std::move(network),
                  offer.directories().programs};
  }
  if (installers_.directories.empty() && clock_.mono() >= successor_awaited_until_) return Choice();
  return Choice{installers_.is_offline ? State::kOffline : State::kAwaited};
}

AddedPlugins PluginChain::added() const {
  const Choice choice = choose().value_or(Choice{AddedPlugins::State::kAwaited});
  return {choice.state, cni::has_capability(choice.network, "bandwidth")};
}

rt::Task<Result<std::vector<std::string>>> PluginChain::attach(std::string sandbox_id, int pid,
                                                               AttachedPod pod) {
  MK_CO_ASSIGN(Choice choice, choose());
  if (choice.network.is_null()) co_return co_await own_.attach(std::move(sandbox_id), pid, std::move(pod));
  MK_CO_ASSIGN(const RoutedNetwork::Lease lease, co_await own_.lease(sandbox_id, pod.preferred_ip));
  const std::string links = offers_.front().links(), link = links + "/" + cni::container_id(sandbox_id);
  MK_CO_TRY(make_dirs(links, 0700));
  MK_CO_TRY(replace_file(link, api::to_json(cni::describe_link(sandbox_id, lease))));
  const bool has_second = pod.annotations.contains(api::kNetworksAnnotation);
  pod.ports.clear();  // mk's own rules serve them
  auto added = co_await plugins_.add(std::move(choice.network), std::move(choice.programs), sandbox_id, pid,
                                     std::move(pod));
  MK_CO_TRY(remove_tree(link));
  if (!added.ok()) co_return added;
  // On another first interface, the pod would be outside the NetworkPolicies.
  if (!own_.connects(sandbox_id))
    co_return Error(Reason::kInvalid, "the CNI plugins did not connect eth0 to mk's pod network");
  if (has_second) MK_CO_TRY(keep_routes_on_eth0(lease, cni::namespace_path(cni::container_id(sandbox_id))));
  co_return lease.texts();
}

rt::Task<Result<void>> PluginChain::detach(std::string sandbox_id) {
  if (!file_exists(records_ + "/" + cni::container_id(sandbox_id))) co_return ok();
  co_return co_await plugins_.detach(std::move(sandbox_id));
}

rt::Task<> PluginChain::keep_only(std::vector<std::string> sandbox_ids) {
  (void)remove_tree(offers_.front().links());  // of an ADD that a crash has interrupted
  if (file_exists(records_)) co_await plugins_.keep_only(std::move(sandbox_ids));
}

rt::Task<Result<void>> PluginChain::tear_down() {
  if (file_exists(records_)) MK_CO_TRY(co_await plugins_.tear_down());
  for (const CniOffer& offer : offers_) MK_CO_TRY(offer.remove());
  co_return ok();
}

}  // namespace mk::podnetwork

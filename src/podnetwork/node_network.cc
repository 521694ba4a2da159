#include "node_network.h"

#include <unistd.h>

#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/sys.h"

namespace mk::podnetwork {
namespace {

constexpr Log kLog("kubelet");

// Of the reference plugins and Flannel, which no DEL removes; they have the addresses and the port of ours.
// Other plugins' are for whoever removes those.
constexpr const char* kDevices[] = {"cni0", "flannel.1", "flannel-v6.1"};

Result<void> remove_devices() {
  MK_ASSIGN(Netlink netlink, Netlink::open());
  for (const char* device : kDevices) MK_TRY(netlink.delete_link(device));
  return ok();
}

}  // namespace

NodeNetwork::NodeNetwork(rt::Loop& loop, rt::Clock& clock, rt::BlockingPool& pool,
                         const NodeNetworkOptions& options)
    : pool_(pool),
      with_plugins_(options.network_plugins),
      own_folder_(options.data_dir + "/network"),
      records_(options.data_dir + "/cni"),
      own_(pool, options.data_dir),
      chain_(loop, clock, own_, options.data_dir),
      cni_(loop, clock, {options.cni_configuration, options.cni_programs, records_}),
      chosen_(with_plugins_ ? static_cast<PodNetwork&>(cni_) : static_cast<PodNetwork&>(own_)) {}

void NodeNetwork::start(rt::Group& group, std::function<void()> changed) {
  if (with_plugins_) return cni_.start(group, std::move(changed));
  chain_.start(group);
  if (file_exists(records_)) cni_.finish(group);
}

rt::Task<Result<void>> NodeNetwork::configure(PodNetworkConfig config) {
  if (with_plugins_) MK_CO_TRY(co_await chain_.tear_down());
  if (with_plugins_ && file_exists(own_folder_)) {
    kLog.info("removing mk's own pod network, as CNI plugins take its place");
    MK_CO_TRY(co_await own_.tear_down());
  }
  if (!with_plugins_ && file_exists(records_)) {
    MK_CO_TRY(co_await pool_.run(remove_devices));
    (void)sys::rmdir(records_);  // if nothing is left of any pod
  }
  co_return co_await chosen_.configure(std::move(config));
}

void NodeNetwork::set_installers(PluginInstallers installers) {
  if (!with_plugins_) chain_.set_installers(std::move(installers));
}

rt::Task<Result<void>> NodeNetwork::mend(RepairScope scope) {
  if (scope == RepairScope::kAll) chain_.mend();
  return chosen_.mend(scope);
}

rt::Task<> NodeNetwork::keep_only(std::vector<std::string> sandbox_ids) {
  co_await chain_.keep_only(sandbox_ids);
  co_await cni_.keep_only(std::move(sandbox_ids));
}

rt::Task<Result<void>> NodeNetwork::tear_down() {
  MK_CO_TRY(co_await chain_.tear_down());
  const bool had_plugins = file_exists(records_);
  MK_CO_TRY(co_await cni_.tear_down());
  if (had_plugins) MK_CO_TRY(co_await pool_.run(remove_devices));
  co_return co_await own_.tear_down();
}

bool NodeNetwork::connects(const std::string& sandbox_id) const {
  return cni_.connects(sandbox_id) == with_plugins_ && (with_plugins_ || own_.connects(sandbox_id));
}

rt::Task<Result<std::vector<std::string>>> NodeNetwork::attach(std::string sandbox_id, int pid,
                                                               AttachedPod pod) {
  if (with_plugins_) return cni_.attach(std::move(sandbox_id), pid, std::move(pod));
  return chain_.attach(std::move(sandbox_id), pid, std::move(pod));
}

rt::Task<Result<void>> NodeNetwork::detach(std::string sandbox_id) {
  if (cni_.connects(sandbox_id)) co_return co_await cni_.detach(std::move(sandbox_id));
  MK_CO_TRY(co_await chain_.detach(sandbox_id));
  co_return co_await own_.detach(std::move(sandbox_id));
}

rt::Task<Result<void>> NodeNetwork::set_host_ports(std::vector<HostPort> ports) {
  return attachments().set_host_ports(std::move(ports));
}

std::unique_ptr<AttachingNetwork> make_node_network(rt::Loop& loop, rt::Clock& clock, rt::BlockingPool& pool,
                                                    const NodeNetworkOptions& options) {
  return std::make_unique<NodeNetwork>(loop, clock, pool, options);
}

}  // namespace mk::podnetwork

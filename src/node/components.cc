#include "components.h"

#include <tuple>

#include "mk/api/build_info.h"
#include "mk/base/argument.h"
#include "mk/base/log.h"
#include "mk/client/measured_client.h"
#include "mk/instance/network_settings.h"

namespace mk::node {
namespace {

constexpr Log kLog("node");

}  // namespace

Result<std::string> component_address(const std::vector<std::string>& arguments,
                                      const std::string& api_address) {
  std::string address = "127.0.0.1";
  for (const auto& text : arguments) {
    const Argument argument(text);
    if (argument.name != "bind-address") continue;
    address = argument.value;
    if (!instance::is_address(address))
      return Error(Failure::kBadSetting,
                   "the bind-address of the controllers or the scheduler must be an IP address, not \"" +
                       address + "\"");
  }
  return instance::is_every_address(address) ? api_address : address;
}

Components::Components(rt::Clock& clock, std::string api_host)
    : clock_(clock), api_host_(std::move(api_host)) {
  for (MetricSet* metrics : {&controllers_, &scheduler_}) {
    metrics->add_source(process_metrics);
    metrics->add_source(api::build_metrics);
  }
}

client::Client& Components::measured(client::Client& client, MetricSet& metrics) {
  auto& made = clients_[&client];
  if (made == nullptr) made = client::make_measured_client(client, clock_, metrics, api_host_);
  return *made;
}

Result<void> Components::listen(apiserver::ApiServer& api, const instance::Options& options) const {
  if (options.is_throwaway) return ok();  // the ports are fixed, and may belong to the machine's own server
  for (const auto& [metrics, arguments, port] :
       {std::tuple(&controllers_, &options.kube_controller_manager_arg, kControllersPort),
        std::tuple(&scheduler_, &options.kube_scheduler_arg, kSchedulerPort)}) {
    MK_ASSIGN(const std::string address, component_address(*arguments, options.bind_address));
    const auto listening = api.listen_for(*metrics, address, port);
    if (!listening.ok())
      kLog.warn("metrics of controllers or scheduler cannot be read on their own port", "port", port, "error",
                listening.error().message());
  }
  return ok();
}

void Components::show(apiserver::ApiServer& api, bool has_scheduler,
                      const std::function<std::string()>& check) {
  api.add_component("controller-manager", check);
  api.add_component("etcd-0", check);
  if (has_scheduler) api.add_component("scheduler", check);
}

}  // namespace mk::node

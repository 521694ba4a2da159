#include "server_alerts.h"

#include "component_manager.h"
#include "mk/instance/health_notes.h"
#include "mk/instance/host.h"
#include "mk/rt/contain.h"
#include "server_address.h"

namespace mk::node {

alerts::Settings alert_settings(const instance::Options& options) {
  alerts::Settings out;
  out.receivers = options.alert_receivers;
  out.heartbeat_url = options.alert_heartbeat_url;
  out.site = site_name_of(options);
  out.sends_container_output = options.alert_container_output;
  out.memory_limit = options.memory_limit;
  out.state_file = options.paths().server() + "/alerts.json";
  if (const std::string notes = instance::own_health_notes(); !notes.empty())
    out.spare_state_file = notes + "/alerts.json";
  out.machine = instance::host_name();
  if (options.disable_agent) out.unreported_disk = options.data_dir;
  return out;
}

Result<void> ServerAlerts::start() {
  alerts::Settings settings = alert_settings(options_);
  if (options_.is_copy) {
    settings.receivers.clear();
    settings.heartbeat_url.clear();
  }
  MK_ASSIGN(service_,
            alerts::make_service(process_.loop, *process_.clock, process_.pool, *this, std::move(settings)));
  service_->start();
  return ok();
}

rt::Task<> ServerAlerts::stop() {
  return stop_if_created(service_);
}

rt::Task<Result<api::Json>> ServerAlerts::operate(apiserver::OperationCall call) {
  if (options_.is_copy && call.method == "POST")
    co_return Error(Reason::kBadRequest, "this is a trial cluster, which sends no alerts");
  co_return co_await service_->operate(std::move(call.method), std::move(call.rest), std::move(call.body));
}

std::vector<alerts::Server::Peer> ServerAlerts::peers() const {
  std::vector<Peer> out;
  for (const apiserver::ServerInfo& each : servers_.list())
    if (!each.self && !each.witness) out.push_back({each.id, "https://" + each.api_address});
  return out;
}

bool ServerAlerts::works() const {
  if (!has_api_ || !servers_.check_serving().ok()) return false;
  int voters = 0, storing = 0;
  bool has_leader = false;
  for (const apiserver::ServerInfo& each : servers_.list()) {
    has_leader |= each.leader;
    if (each.voter) ++voters;
    if (each.voter && each.reachable && each.stores) ++storing;
  }
  return has_leader && 2 * storing > voters;
}

rt::Task<std::string> ServerAlerts::revision() {
  constexpr auto kPatience = std::chrono::seconds(5);
  if (!describe_manifests) co_return "";
  const auto text = co_await rt::with_timeout(*process_.clock, kPatience,
                                              rt::contain("manifests", "their state", describe_manifests()));
  co_return text && text->ok() ? **text : "revision unknown";
}

net::ClientOptions ServerAlerts::connection() const {
  return admin_connection(options_, files_);
}

}  // namespace mk::node

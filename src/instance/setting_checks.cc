#include "setting_checks.h"

#include <algorithm>

#include "mk/api/list_limits.h"
#include "mk/api/quantity.h"
#include "mk/instance/published_addresses.h"
#include "mk/kubelet/devices.h"
#include "mk/kubelet/kubelet.h"
#include "mk/net/heartbeat.h"

namespace mk::instance {

Result<void> check_shutdown(Options& options) {
  if (options.shutdown_seconds > 0) return ok();
  return Error(Reason::kInvalid, "--shutdown-seconds must be at least 1");
}

Result<void> check_heartbeat(Options& options) {
  const int seconds = options.heartbeat_seconds;
  if (seconds >= net::kDefaultHeartbeatSeconds && seconds <= net::kMaxHeartbeatSeconds) return ok();
  return Error(Reason::kInvalid, "--heartbeat-seconds must be between 10 and 120");
}

Result<void> check_mdns(Options& options) {
  if (options.mdns == "auto" || options.mdns == "on" || options.mdns == "off") return ok();
  return Error(Reason::kInvalid, "--mdns must be auto, on or off, not \"" + options.mdns + "\"");
}

Result<void> check_published(Options& options) {
  return check_published_addresses(options.publish_addresses);
}

Result<void> check_routed(Options& options) {
  auto networks = routed_networks(options.routed_networks);
  return networks.ok() ? ok() : std::move(networks).error();
}

Result<void> check_gateway(Options& options) {
  const std::string& mode = options.gateway;
  if (mode == "auto" || mode == "full" || mode == "relay" || mode == "off") return ok();
  return Error(Reason::kInvalid, "--gateway must be auto, full, relay or off, not \"" + mode + "\"");
}

Result<void> check_trash_retention(Options& options) {
  const auto valid = volumes::parse_retention(options.volume_trash_retention);
  return valid.ok() ? ok() : Error(Reason::kInvalid, "--volume-trash-retention " + valid.error().message());
}

Result<void> check_devices(Options& options) {
  return kubelet::check_device_settings(options.device);
}

Result<void> check_list_limits(Options& options) {
  auto limits = api::ListLimits::parse(options.list_limit);
  return limits.ok() ? ok() : std::move(limits).error().wrap("--list-limit");
}

Result<void> parse_memory_limit(Options& options) {
  const std::string& text = options.memory_limit_text;
  if (text.empty()) return ok();
  const auto quantity = api::Quantity::parse(text);
  if (!quantity.ok() || quantity->value() < (64 << 20))
    return Error(Reason::kInvalid,
                 "--memory-limit must be a quantity of at least 64Mi, not \"" + text + "\"");
  options.memory_limit = static_cast<std::size_t>(std::min<std::int64_t>(quantity->value(), PTRDIFF_MAX));
  return ok();
}

}  // namespace mk::instance

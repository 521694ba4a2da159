#include <fmt/core.h>

#include <algorithm>

#include "context/object_watcher.h"
#include "mk/base/log.h"
#include "mk/base/real_path.h"
#include "volumes/csi/csi_volumes.h"

// The registration of CSI drivers.
namespace mk::kubelet {
namespace {

constexpr Log kDriverLog("kubelet");

bool speaks_csi_1(const PluginInfo& info) {
  return std::any_of(info.versions.begin(), info.versions.end(), [](const std::string& version) {
    return version.starts_with("1.") || version.starts_with("v1.");
  });
}

}  // namespace

CsiVolumes::CsiVolumes(Context& context, PluginRegistry& registry, std::string shown_dir)
    : context_(context), shown_dir_(std::move(shown_dir)) {
  registry.on_type(
      "CSIPlugin", [this](PluginInfo info) { return add(std::move(info)); },
      [this](PluginInfo info) { return remove(std::move(info)); });
}

Result<CsiVolumes::Driver> CsiVolumes::find_driver(const std::string& name) const {
  if (const auto found = drivers_.find(name); found != drivers_.end()) return found->second;
  return Error(Reason::kServiceUnavailable,
               fmt::format("driver name {} not found in the list of registered CSI drivers", name));
}

rt::Task<Result<void>> CsiVolumes::add(PluginInfo info) {
  if (!speaks_csi_1(info))
    co_return Error(Reason::kInvalid,
                    fmt::format("driver {} does not support CSI 1.x; upgrade it", info.name));
  const auto abilities = co_await call(info.endpoint, "NodeGetCapabilities", Message());
  if (!abilities.answer.ok()) co_return abilities.answer.error();
  const auto listed = Fields::parse(*abilities.answer);
  if (!listed) co_return Error(Reason::kInvalid, "the driver's answers are malformed");
  Driver driver;
  driver.socket = info.endpoint;
  // A driver that was configured with mk's own directory, and registers from there, may see no other.
  driver.sees_own = !info.endpoint.starts_with(shown_dir_ + "/") &&
                    real_path(info.endpoint).starts_with(real_path(context_.options.data_dir) + "/");
  for (const auto bytes : listed->all(1)) {
    const auto capability = Fields::parse(bytes);
    const auto rpc = capability ? Fields::parse(capability->text(1)) : std::nullopt;
    const auto type = rpc ? rpc->number(1) : 0;
    driver.stages |= type == 1;                    // STAGE_UNSTAGE_VOLUME
    driver.has_usage |= type == 2;                 // GET_VOLUME_STATS
    driver.expands |= type == 3;                   // EXPAND_VOLUME
    driver.single_node_multi_writer |= type == 5;  // SINGLE_NODE_MULTI_WRITER
    driver.mount_group |= type == 6;               // VOLUME_MOUNT_GROUP
  }
  MK_CO_TRY(co_await publish_node_info(info.name, info.endpoint));
  drivers_[info.name] = std::move(driver);
  registrations_.push_back(info);
  drivers_changed_.notify_all();
  if (followed_.insert(info.name).second) group_->spawn("CSI attach limit", follow_attach_limit(info.name));
  if (ready_) ready_();
  co_return ok();
}

rt::Task<> CsiVolumes::remove(PluginInfo info) {
  const auto gone = std::find_if(registrations_.begin(), registrations_.end(), [&](const PluginInfo& each) {
    return each.name == info.name && each.endpoint == info.endpoint;
  });
  if (gone != registrations_.end()) registrations_.erase(gone);
  for (auto other = registrations_.rbegin(); other != registrations_.rend(); ++other) {
    if (other->name != info.name) continue;
    drivers_[info.name].socket = other->endpoint;
    co_return;
  }
  drivers_.erase(info.name);
  drivers_changed_.notify_all();
  auto done = co_await write_csi_node(info.name, {});
  if (done.ok()) done = co_await label_node(info.name, "", Texts());
  if (!done.ok())
    kDriverLog.warn("cannot update the CSINode", "driver", info.name, "error", done.error().message());
}

rt::Task<Result<void>> CsiVolumes::publish_node_info(std::string driver, std::string socket) {
  const auto about = co_await call(std::move(socket), "NodeGetInfo", Message());
  if (!about.answer.ok()) co_return about.answer.error();
  const auto node = Fields::parse(*about.answer);
  if (!node) co_return Error(Reason::kInvalid, "the driver's answers are malformed");
  const std::string id(node->text(1));
  if (id.empty()) co_return Error(Reason::kInvalid, "the driver has no id for this node");
  const auto segments = Fields::parse(node->text(3));
  const auto topology = segments ? segments->map(1) : std::map<std::string, std::string>();
  api::Draft<storagev1::CSINodeDriver> entry;
  entry.name().set(driver);
  entry.node_id().set(id);
  entry.topology_keys().clear();
  for (const auto& [key, value] : topology) entry.topology_keys().append().set(key);
  if (node->number(2) > 0)
    entry.allocatable().count().set(std::min<std::int64_t>(node->number(2), INT32_MAX));
  MK_CO_TRY(co_await label_node(driver, id, topology));
  co_return co_await write_csi_node(driver, entry);
}

rt::Task<> CsiVolumes::refresh_node_info(std::string driver) {
  const auto found = find_driver(driver);
  if (!found.ok()) co_return;
  const auto done = co_await publish_node_info(driver, found->socket);
  if (!done.ok())
    kDriverLog.warn("cannot refresh a driver's attach limit", "driver", driver, "error",
                    done.error().message());
  if (drivers_.count(driver) == 0) (void)co_await write_csi_node(driver, {});  // it left meanwhile
}

// Repeats NodeGetInfo as often as the CSIDriver's nodeAllocatableUpdatePeriodSeconds asks.
rt::Task<> CsiVolumes::follow_attach_limit(std::string driver) {
  const auto watch =
      context_.objects.watch(kCsiDrivers, api::Key("", driver), [this] { drivers_changed_.notify_all(); });
  rt::MonoTime last = context_.clock.mono();
  while (drivers_.count(driver) != 0) {
    const api::Object about = watch->object();
    const auto seconds =
        storagev1::CSIDriver(about).spec().node_allocatable_update_period_seconds().value_or(0);
    const rt::Duration left =
        std::chrono::seconds(std::min<std::int64_t>(seconds, INT32_MAX)) - (context_.clock.mono() - last);
    if (seconds <= 0) {
      co_await drivers_changed_.wait();
    } else if (left > rt::Duration(0)) {
      co_await rt::race(drivers_changed_.wait(), context_.clock.sleep_for(left));
    } else {
      co_await refresh_node_info(driver);
      last = context_.clock.mono();
    }
  }
  followed_.erase(driver);
}

}  // namespace mk::kubelet

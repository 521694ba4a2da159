#include "devices/device_plugins.h"

#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include "devices/device_rule.h"
#include "mk/api/validation.h"
#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "plugins/call.h"

namespace mk::kubelet {
namespace {

constexpr Log kLog("kubelet");
constexpr auto kAnswerLimit = std::chrono::minutes(2);
constexpr auto kGrace =
    std::chrono::minutes(5);  // for a plugin to come back, before its devices are forgotten
constexpr char kVersion[] = "v1beta1";
constexpr char kResources[] = "/resources";  // what plugins of earlier lives offered, a line each
constexpr char kCheckpoint[] = "/kubelet_internal_checkpoint";  // `mk migrate` copies that of k3s

bool is_plugin_resource(const std::string& resource) {
  return resource.find('/') != std::string::npos && resource.find("kubernetes.io/") == std::string::npos &&
         !is_host_device(resource) && api::check_qualified_name(resource).empty();
}

void remove_sockets(const std::string& folder) {
  struct stat info;
  for (const auto& name : names_in(folder))
    if (const std::string path = folder + "/" + name; sys::lstat(path, &info) == 0 && S_ISSOCK(info.st_mode))
      sys::unlink(path);
}

}  // namespace

DevicePlugins::DevicePlugins(Context& context, PluginRegistry& registry, std::function<void()> changed)
    : context_(context), changed_(std::move(changed)) {
  registry.on_type(
      "DevicePlugin",
      [this](PluginInfo info) -> rt::Task<Result<void>> { co_return add(info.name, info.endpoint); },
      [](PluginInfo) -> rt::Task<> { co_return; });  // its connection tells
}

Result<void> DevicePlugins::start(rt::Group& group) {
  group_ = &group;
  MK_TRY(make_dirs(folder(), 0750));
  remove_sockets(folder());
  const std::string pods = context_.options.data_dir + "/pods";
  for (const auto& uid : names_in(pods))
    if (auto allotment = load_allotment(pods + "/" + uid); !allotment.empty())
      pods_[uid] = std::move(allotment);
  const auto known = read_file(folder() + kResources);
  for (const auto resource : split(known.ok() ? std::string_view(*known) : std::string_view(), '\n'))
    if (!resource.empty()) plugins_[std::string(resource)] = nullptr;
  import_checkpoint();
  MK_ASSIGN(server_,
            net::listen_grpc(context_.loop, folder() + "/kubelet.sock",
                             [this](net::GrpcRequest request) { return on_request(std::move(request)); }));
  return ok();
}

// The pods of an earlier kubelet wait for the plugins that it knew.
void DevicePlugins::import_checkpoint() {
  const auto checkpoint = read_file(folder() + kCheckpoint);
  if (!checkpoint.ok()) return;
  for (const auto& resource : resources_in_checkpoint(*checkpoint))
    if (is_plugin_resource(resource)) plugins_.try_emplace(resource);
  if (remember_resources()) sys::unlink(folder() + kCheckpoint);
}

rt::Task<> DevicePlugins::stop() {
  if (server_) co_await server_->stop();
}

rt::Task<Result<std::string>> DevicePlugins::call(std::string socket, std::string method, Message request) {
  co_return co_await call_plugin(context_.clock, std::move(socket), "/v1beta1.DevicePlugin/" + method,
                                 std::move(request), kAnswerLimit);
}

// --- plugins --------------------------------------------------------------------------------------------

rt::Task<net::GrpcAnswer> DevicePlugins::on_request(net::GrpcRequest request) {
  constexpr int kUnknown = 2, kUnimplemented = 12;
  if (request.method != "/v1beta1.Registration/Register")
    co_return net::GrpcAnswer{kUnimplemented, "unknown method " + request.method, ""};
  const auto fields = Fields::parse(request.message);
  if (!fields) co_return net::GrpcAnswer{kUnknown, "the request is malformed", ""};
  if (fields->text(1) != kVersion)
    co_return net::GrpcAnswer{
        kUnknown,
        fmt::format("requested API version \"{}\" is not supported by kubelet. Supported "
                    "version is [\"{}\"]",
                    fields->text(1), kVersion),
        ""};
  const auto added = add(std::string(fields->text(3)), folder() + "/" + std::string(fields->text(2)));
  co_return added.ok() ? net::GrpcAnswer{} : net::GrpcAnswer{kUnknown, added.error().message(), ""};
}

Result<void> DevicePlugins::add(const std::string& resource, std::string socket) {
  if (!is_plugin_resource(resource))
    return Error(Reason::kInvalid, fmt::format("the ResourceName \"{}\" is invalid", resource));
  auto& plugin = plugins_[resource];
  if (plugin != nullptr) plugin->replaced.notify_all();
  plugin = std::make_shared<Plugin>();
  plugin->socket = std::move(socket);
  remember_resources();
  group_->spawn("device plugin " + resource, follow(resource, plugin));
  return ok();
}

bool DevicePlugins::remember_resources() const {
  std::string text;
  for (const auto& [resource, plugin] : plugins_) text += resource + "\n";
  const std::string path = folder() + kResources;
  if (const auto before = read_file(path); before.ok() && *before == text) return true;
  const auto written = write_file(path, text);
  if (!written.ok())
    kLog.warn("cannot save the resources of device plugins", "error", written.error().message());
  return written.ok();
}

// As long as the plugin lives, and until its devices are forgotten or another takes its place.
rt::Task<> DevicePlugins::follow(std::string resource, std::shared_ptr<Plugin> plugin) {
  if (co_await rt::race(watch_devices(resource, plugin), plugin->replaced.wait()) == 1) co_return;
  kLog.warn("a device plugin has disconnected", "resource", resource);
  plugin->connected = false;
  changed_();
  if (co_await rt::race(context_.clock.sleep_for(kGrace), plugin->replaced.wait()) == 1) co_return;
  plugin->devices.clear();
  changed_();
}

rt::Task<> DevicePlugins::watch_devices(std::string resource, std::shared_ptr<Plugin> plugin) {
  auto options = co_await call(plugin->socket, "GetDevicePluginOptions", Message());
  if (const auto fields = options.ok() ? Fields::parse(*options) : std::nullopt) {
    plugin->before_start = fields->flag(1);
    plugin->prefers = fields->flag(2);
  }
  auto connection = co_await net::connect_unix(plugin->socket);
  if (!connection.ok()) {
    kLog.warn("a device plugin cannot be reached", "resource", resource, "error",
              connection.error().message());
    co_return;
  }
  kLog.info("device plugin registered", "resource", resource);
  net::GrpcCall call{"localhost", "/v1beta1.DevicePlugin/ListAndWatch", "", "mk"};
  std::function<void(std::string)> each = [this, plugin](std::string list) { set_devices(*plugin, list); };
  (void)co_await net::stream_grpc(**connection, std::move(call), std::move(each));
}

void DevicePlugins::set_devices(Plugin& plugin, const std::string& list) {
  const auto fields = Fields::parse(list);
  if (!fields) return;
  plugin.connected = true;
  plugin.devices.clear();
  for (const auto bytes : fields->all(1)) {
    const auto device = Fields::parse(bytes);
    if (!device) continue;
    OfferedDevice& offered = plugin.devices[std::string(device->text(1))];
    offered.healthy = device->text(2) == "Healthy";
    const auto topology = Fields::parse(device->text(3)).value_or(Fields());
    for (const auto node : topology.all(1))
      offered.numa_nodes.push_back(Fields::parse(node).value_or(Fields()).number(1));
  }
  changed_();
}

std::map<std::string, DeviceCount> DevicePlugins::counts() const {
  std::map<std::string, DeviceCount> out;
  for (const auto& [resource, plugin] : plugins_) {
    auto& count = out[resource];
    if (plugin == nullptr) continue;
    count.capacity = static_cast<std::int64_t>(plugin->devices.size());
    for (const auto& [id, device] : plugin->devices)
      count.allocatable += plugin->connected && device.healthy ? 1 : 0;
  }
  return out;
}

std::map<std::string, std::vector<std::string>> DevicePlugins::healthy() const {
  std::map<std::string, std::vector<std::string>> out;
  for (const auto& [resource, plugin] : plugins_) {
    if (plugin == nullptr || !plugin->connected) continue;
    for (const auto& [id, device] : plugin->devices)
      if (device.healthy) out[resource].push_back(id);
  }
  return out;
}

std::vector<std::int64_t> DevicePlugins::numa_nodes(const std::string& resource,
                                                    const std::string& id) const {
  const auto plugin = plugins_.find(resource);
  if (plugin == plugins_.end() || plugin->second == nullptr) return {};
  const auto device = plugin->second->devices.find(id);
  return device == plugin->second->devices.end() ? std::vector<std::int64_t>() : device->second.numa_nodes;
}

// --- pods -----------------------------------------------------------------------------------------------

void DevicePlugins::release(const std::string& pod_uid) {
  pods_.erase(pod_uid);
}

const Allotment* DevicePlugins::given(const std::string& pod_uid, const std::string& container) const {
  const auto pod = pods_.find(pod_uid);
  if (pod == pods_.end()) return nullptr;
  const auto found = pod->second.find(container);
  return found == pod->second.end() ? nullptr : &found->second;
}

std::vector<Owned<corev1::ResourceStatus>> DevicePlugins::health(const std::string& pod_uid,
                                                                 const std::string& container) const {
  std::vector<Owned<corev1::ResourceStatus>> out;
  const Allotment* allotment = given(pod_uid, container);
  if (allotment == nullptr) return out;
  for (const auto& [resource, ids] : allotment->ids) {
    const auto plugin = plugins_.find(resource);
    api::Draft<corev1::ResourceStatus> status;
    status.name().set_text(resource);
    for (const auto& id : ids) {
      bool healthy = !is_host_device(resource);  // a plugin that is silent about a device has no complaint
      if (plugin != plugins_.end() && plugin->second != nullptr)
        if (const auto device = plugin->second->devices.find(id); device != plugin->second->devices.end())
          healthy = device->second.healthy;
      const auto shown = status.resources().append();
      shown.resource_id().set(id);
      shown.health().set(healthy ? corev1::ResourceHealthStatus::kHealthy
                                 : corev1::ResourceHealthStatus::kUnhealthy);
    }
    if (!ids.empty()) out.emplace_back(status);
  }
  return out;
}

rt::Task<Result<void>> DevicePlugins::before_start(std::string pod_uid, std::string container) {
  const Allotment* allotment = given(pod_uid, container);
  if (allotment == nullptr) co_return ok();
  const auto ids = allotment->ids;
  for (const auto& [resource, devices] : ids) {
    const auto plugin = plugins_.find(resource);
    if (plugin == plugins_.end() || plugin->second == nullptr || !plugin->second->before_start) continue;
    Message request;
    for (const auto& id : devices) request.text(1, id);
    MK_CO_TRY(co_await call(plugin->second->socket, "PreStartContainer", std::move(request)));
  }
  co_return ok();
}

}  // namespace mk::kubelet

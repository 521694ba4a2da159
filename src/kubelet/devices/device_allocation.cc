#include <fmt/core.h>

#include <algorithm>

#include "devices/device_plugins.h"
#include "devices/device_rule.h"
#include "mk/base/log.h"

// The part of DevicePlugins that assigns devices to the containers of pods.
namespace mk::kubelet {
namespace {

void read_allocate_response(const Fields& answer, Allotment& out) {
  for (auto& [name, value] : answer.map(1)) out.env[name] = value;
  for (const auto bytes : answer.all(2))
    if (const auto mount = Fields::parse(bytes))
      out.mounts.emplace_back(std::string(mount->text(2)), std::string(mount->text(1)), mount->flag(3));
  for (const auto bytes : answer.all(3))
    if (const auto device = Fields::parse(bytes))
      out.devices.push_back(
          {std::string(device->text(2)), std::string(device->text(1)), std::string(device->text(3))});
  for (auto& [name, value] : answer.map(4)) out.annotations[name] = value;
  for (const auto bytes : answer.all(5))
    if (const auto device = Fields::parse(bytes)) out.cdi_devices.emplace_back(device->text(1));
}

// The scheduler has turned the request into a ResourceClaim, which a DRA driver fulfils.
bool is_claimed(corev1::Pod pod, std::string_view container, std::string_view resource) {
  return static_cast<bool>(pod.status().extended_resource_claim_status().request_mappings().find_if(
      [&](auto each) { return each.container_name() == container && each.resource_name() == resource; }));
}

bool had_devices_of(corev1::Pod pod, std::string_view container, std::string_view resource) {
  return static_cast<bool>(
      reported_status(pod.status(), container)
          .allocated_resources_status()
          .find_if([&](corev1::ResourceStatus each) { return each.name().text() == resource; }));
}

DeviceWait wait_for_provider(const std::string& resource) {
  if (is_host_device(resource)) return {"no entry of this node's setting \"device\" offers " + resource};
  return {"waiting for the device plugin of " + resource + " to register"};
}

Error too_few_devices(const std::string& resource, std::size_t wanted, std::size_t free) {
  return {Reason::kConflict,
          fmt::format("requested number of devices unavailable for {}. Requested: {}, Available: {}",
                      resource, wanted, free)};
}

// Two shares of one device are the last choice.
std::vector<std::string> spread_over_devices(std::vector<std::string> again,
                                             const std::set<std::string>& free) {
  std::vector<std::string> rest(free.begin(), free.end());
  std::ranges::stable_sort(rest, {}, share_of);
  again.insert(again.end(), rest.begin(), rest.end());
  return again;
}

}  // namespace

// Resources that no plugin has ever offered here are an operator's, and need no allocation.
std::vector<DevicePlugins::Request> DevicePlugins::requests_of(corev1::Pod pod) {
  std::vector<Request> out;
  for (const auto& container : all_containers(pod)) {
    for (const auto& [resource, count] : extended_resources(container.spec)) {
      if (is_claimed(pod, container.name(), resource)) continue;
      // On a reinstalled machine, only the pod's status tells that the resource is a plugin's.
      if (had_devices_of(pod, container.name(), resource) && plugins_.try_emplace(resource).second)
        remember_resources();
      if (plugins_.contains(resource) || is_host_device(resource))
        out.push_back({std::string(pod.metadata().uid()), std::string(container.name()), resource,
                       static_cast<std::size_t>(count), container.kind == ContainerKind::kInit});
    }
  }
  return out;
}

const DevicePlugins::Plugin* DevicePlugins::connected(const std::string& resource) const {
  const auto found = plugins_.find(resource);
  const bool is_connected = found != plugins_.end() && found->second != nullptr && found->second->connected;
  return is_connected ? found->second.get() : nullptr;
}

std::vector<std::string> DevicePlugins::allocated(const Request& request) const {
  const Allotment* allotment = given(request.uid, request.container);
  if (allotment == nullptr || !allotment->ids.contains(request.resource)) return {};
  return allotment->ids.at(request.resource);
}

std::set<std::string> DevicePlugins::free_devices(const std::string& resource) const {
  std::set<std::string> out;
  const Plugin* plugin = connected(resource);
  if (plugin == nullptr) return out;
  for (const auto& [id, device] : plugin->devices)
    if (device.healthy) out.insert(id);
  for (const auto& [uid, containers] : pods_)
    for (const auto& [name, given] : containers)
      if (const auto ids = given.ids.find(resource); ids != given.ids.end())
        for (const auto& id : ids->second) out.erase(id);
  return out;
}

bool DevicePlugins::has_lost_devices(const Request& request) const {
  if (is_host_device(request.resource)) return false;  // its container waits until it is attached again
  const Plugin* plugin = connected(request.resource);
  return std::ranges::any_of(allocated(request), [plugin](const std::string& id) {
    return plugin == nullptr || !plugin->devices.contains(id) || !plugin->devices.at(id).healthy;
  });
}

// The responses of a container's plugins are merged, so they can only be dropped together.
void DevicePlugins::forget_plugin_devices(const std::string& pod_uid) {
  for (auto& [container, given] : pods_[pod_uid]) {
    Allotment kept;
    kept.pod = given.pod;
    kept.ids = given.ids;
    std::erase_if(kept.ids, [](const auto& entry) { return !is_host_device(entry.first); });
    given = std::move(kept);
  }
}

rt::Task<Result<std::optional<DeviceWait>>> DevicePlugins::allocate(api::Object pod, PodProgress progress) {
  const std::string uid(pod.uid());
  const std::vector<Request> requests = requests_of(pod);
  const auto is_open = [this](const Request& request) { return allocated(request).empty(); };
  for (const Request& request : requests) {
    if (connected(request.resource) != nullptr || (progress == PodProgress::kStarted && !is_open(request)))
      continue;
    co_return std::optional(wait_for_provider(request.resource));
  }
  const bool is_outdated =
      progress != PodProgress::kStarted &&
      std::ranges::any_of(requests, [this](auto& each) { return has_lost_devices(each); });
  if (is_outdated) forget_plugin_devices(uid);
  const auto open = std::ranges::count_if(requests, is_open);
  if (open == 0) co_return std::optional<DeviceWait>();
  const Result<void> done = co_await allocate_all(requests, pod_key(pod));
  const auto failed = std::ranges::find_if(requests, is_open);
  // A device of the node's settings may be plugged in at any time, so its pods are never rejected.
  if (!done.ok() && progress == PodProgress::kNew &&
      (failed == requests.end() || !is_host_device(failed->resource))) {
    release(uid);
    co_return done.error();
  }
  if (pods_.contains(uid) && (is_outdated || std::ranges::count_if(requests, is_open) != open)) {
    auto save = [folder = pod_folder(uid), allotment = pods_[uid]] {
      return save_allotment(folder, allotment);
    };
    MK_CO_TRY(co_await context_.pool.run(std::move(save)));
  }
  if (done.ok()) co_return std::optional<DeviceWait>();
  co_return std::optional(DeviceWait{done.error().message()});
}

// Later containers use the devices of init containers again.
rt::Task<Result<void>> DevicePlugins::allocate_all(std::vector<Request> requests, std::string pod) {
  std::map<std::string, std::vector<std::string>> again;  // by resource
  for (const Request& request : requests) {
    std::vector<std::string>& reusable = again[request.resource];
    if (allocated(request).empty()) {
      MK_CO_TRY(co_await allocate_one(request, reusable));
      pods_[request.uid][request.container].pod = pod;
    }
    const auto ids = allocated(request);
    std::erase_if(reusable, [&ids](const std::string& id) { return std::ranges::count(ids, id) != 0; });
    if (request.is_init) reusable.insert(reusable.end(), ids.begin(), ids.end());
  }
  co_return ok();
}

rt::Task<Result<void>> DevicePlugins::allocate_one(Request request, std::vector<std::string> again) {
  const auto plugin = plugins_.at(request.resource);
  const auto available = [&] {
    auto free = free_devices(request.resource);
    free.insert(again.begin(), again.end());
    return free;
  };
  if (available().size() < request.count)
    co_return too_few_devices(request.resource, request.count, available().size());
  std::vector<std::string> wanted = again;
  if (is_host_device(request.resource)) wanted = spread_over_devices(again, available());
  if (plugin->prefers) wanted = co_await preferred(plugin, available(), again, request.count);
  const auto ids = choose_devices(available(), wanted, request.count);  // other pods may have taken some
  if (ids.size() < request.count) co_return too_few_devices(request.resource, request.count, ids.size());
  pods_[request.uid][request.container].ids[request.resource] = ids;
  if (is_host_device(request.resource)) co_return ok();
  Message container, message;
  for (const auto& id : ids) container.text(1, id);
  message.message(1, container);
  const auto answer = co_await call(plugin->socket, "Allocate", std::move(message));
  const auto fields = answer.ok() ? Fields::parse(*answer) : std::nullopt;
  const auto response = fields && fields->has(1) ? Fields::parse(fields->text(1)) : std::nullopt;
  Allotment& allotment = pods_[request.uid][request.container];
  if (response) {
    read_allocate_response(*response, allotment);
    co_return ok();
  }
  allotment.ids.erase(request.resource);
  if (!answer.ok()) co_return answer.error();
  co_return Error(Reason::kInternalError,
                  "the plugin of " + request.resource + " returned an empty response");
}

rt::Task<std::vector<std::string>> DevicePlugins::preferred(std::shared_ptr<Plugin> plugin,
                                                            std::set<std::string> free,
                                                            std::vector<std::string> again,
                                                            std::size_t count) {
  Message container, request;
  for (const auto& id : free) container.text(1, id);
  for (std::size_t i = 0; i < std::min(count, again.size()); ++i) container.text(2, again[i]);
  container.number(3, static_cast<std::int64_t>(count));
  request.message(1, container);
  const auto answer = co_await call(plugin->socket, "GetPreferredAllocation", std::move(request));
  const auto fields = answer.ok() ? Fields::parse(*answer) : std::nullopt;
  const auto response = fields ? Fields::parse(fields->text(1)) : std::nullopt;
  if (!response) co_return again;
  std::vector<std::string> out;
  for (const auto id : response->all(1)) out.emplace_back(id);
  co_return out;
}

void DevicePlugins::offer(const std::string& resource, const std::set<std::string>& ids) {
  auto& plugin = plugins_[resource];
  if (plugin == nullptr) {
    plugin = std::make_shared<Plugin>();
    plugin->connected = true;
    remember_resources();
  }
  const auto before = std::exchange(plugin->devices, {});
  for (const auto& id : ids) plugin->devices[id].healthy = true;
  // A device that was attached all the time is not the one that a pod has lost, even if it looks the same.
  std::set<std::string> arrived = free_devices(resource);
  std::erase_if(arrived, [&before](const std::string& id) { return before.contains(id); });
  for (auto& [uid, allotment] : pods_) {
    if (!follow_moved_devices(allotment, resource, ids, arrived)) continue;
    if (const auto saved = save_allotment(pod_folder(uid), allotment); !saved.ok())
      Log("kubelet").warn("cannot save the devices of a pod", "uid", uid, "error", saved.error().message());
  }
  changed_();
}

}  // namespace mk::kubelet

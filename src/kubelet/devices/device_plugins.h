#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "context/context.h"
#include "devices/allotment.h"
#include "mk/net/grpc.h"
#include "mk/rt/event.h"
#include "mk/rt/group.h"
#include "plugins/message.h"
#include "plugins/registry.h"
#include "view/owned.h"

namespace mk::kubelet {

// How far a pod has come on this node.
enum class PodProgress {
  kNew,       // it can still be rejected
  kAdmitted,  // it has had no container since the machine booted, so its saved devices may be gone
  kStarted,
};

// Why the containers of a pod cannot start yet.
struct DeviceWait {
  std::string message;
};

// Device plugins (deviceplugin.v1beta1): they register at <data dir>/device-plugins/kubelet.sock, tell what
// devices there are for as long as they live, and say what a container needs to use the ones it gets.
class DevicePlugins {
 public:
  // `changed`: the node has other numbers of devices.
  DevicePlugins(Context& context, PluginRegistry& registry, std::function<void()> changed);

  // Sockets of earlier plugins go: that is how plugins learn that they must register again.
  Result<void> start(rt::Group& group);
  rt::Task<> stop();

  // By resource; those that have gone stay, with none.
  std::map<std::string, DeviceCount> counts() const;
  // Ids by resource: what containers have of them or may get.
  std::map<std::string, std::vector<std::string>> healthy() const;
  // To which memory a device is near; empty when its plugin does not say.
  std::vector<std::int64_t> numa_nodes(const std::string& resource, const std::string& id) const;

  // Sets the devices of a resource of HostDevices, which has no plugin.
  void offer(const std::string& resource, const std::set<std::string>& ids);

  // Allocates what the pod's containers still lack; nullopt: they have all. An error rejects a new pod.
  rt::Task<Result<std::optional<DeviceWait>>> allocate(api::Object pod, PodProgress progress);
  void release(const std::string& pod_uid);
  // What a container was given; nullptr: nothing.
  const Allotment* given(const std::string& pod_uid, const std::string& container) const;
  // For its status (allocatedResourcesStatus): each resource with the health of its devices.
  std::vector<Owned<corev1::ResourceStatus>> health(const std::string& pod_uid,
                                                    const std::string& container) const;
  // Tells the plugins that want to know that the container is about to start.
  rt::Task<Result<void>> before_start(std::string pod_uid, std::string container);

 private:
  struct OfferedDevice {
    bool healthy = false;
    std::vector<std::int64_t> numa_nodes;
  };
  struct Plugin {
    std::string socket;
    bool before_start = false, prefers = false;  // its options
    bool connected = false;
    std::map<std::string, OfferedDevice> devices;  // by id
    rt::Event replaced;
  };
  // A number of devices for one container.
  struct Request {
    std::string uid, container, resource;
    std::size_t count = 0;
    bool is_init = false;
  };

  std::string folder() const { return context_.options.data_dir + "/device-plugins"; }
  rt::Task<net::GrpcAnswer> on_request(net::GrpcRequest request);
  Result<void> add(const std::string& resource, std::string socket);
  rt::Task<> follow(std::string resource, std::shared_ptr<Plugin> plugin);
  rt::Task<> watch_devices(std::string resource, std::shared_ptr<Plugin> plugin);
  void set_devices(Plugin& plugin, const std::string& list);
  bool remember_resources() const;  // false: the file could not be written
  void import_checkpoint();
  rt::Task<Result<std::string>> call(std::string socket, std::string method, Message request);

  // device_allocation.cc
  std::string pod_folder(const std::string& uid) const { return context_.options.data_dir + "/pods/" + uid; }
  std::vector<Request> requests_of(corev1::Pod pod);
  const Plugin* connected(const std::string& resource) const;
  std::vector<std::string> allocated(const Request& request) const;
  std::set<std::string> free_devices(const std::string& resource) const;
  bool has_lost_devices(const Request& request) const;
  void forget_plugin_devices(const std::string& pod_uid);
  rt::Task<Result<void>> allocate_all(std::vector<Request> requests, std::string pod);
  rt::Task<Result<void>> allocate_one(Request request, std::vector<std::string> again);
  rt::Task<std::vector<std::string>> preferred(std::shared_ptr<Plugin> plugin, std::set<std::string> free,
                                               std::vector<std::string> again, std::size_t count);

  Context& context_;
  std::function<void()> changed_;
  rt::Group* group_ = nullptr;
  std::unique_ptr<net::GrpcServer> server_;
  std::map<std::string, std::shared_ptr<Plugin>> plugins_;  // by resource; nullptr: has not come back yet
  std::map<std::string, PodAllotment> pods_;                // by uid
};

}  // namespace mk::kubelet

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

  // Chooses and allocates for all containers of the pod, unless that was done before. An error: it cannot run
  // here.
  rt::Task<Result<void>> allocate(api::Object pod);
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
  struct Wish;

  std::string folder() const { return context_.options.data_dir + "/device-plugins"; }
  rt::Task<net::GrpcAnswer> on_request(net::GrpcRequest request);
  Result<void> add(const std::string& resource, std::string socket);
  rt::Task<> follow(std::string resource, std::shared_ptr<Plugin> plugin);
  rt::Task<> watch_devices(std::string resource, std::shared_ptr<Plugin> plugin);
  void set_devices(Plugin& plugin, const std::string& list);
  void remember_resources() const;
  std::set<std::string> free_devices(const std::string& resource) const;
  rt::Task<Result<void>> allocate_one(Wish wish);
  rt::Task<std::vector<std::string>> preferred(std::shared_ptr<Plugin> plugin, std::set<std::string> free,
                                               std::vector<std::string> again, std::size_t count);
  rt::Task<Result<std::string>> call(std::string socket, std::string method, Message request);

  Context& context_;
  std::function<void()> changed_;
  rt::Group* group_ = nullptr;
  std::unique_ptr<net::GrpcServer> server_;
  std::map<std::string, std::shared_ptr<Plugin>> plugins_;  // by resource; nullptr: has not come back yet
  std::map<std::string, PodAllotment> pods_;                // by uid
};

}  // namespace mk::kubelet

#include "devices/host_devices.h"

#include <catch2/catch.hpp>

#include "mk/base/strings.h"
#include "mk/kubelet/devices.h"
#include "testing/fake_devices.h"
#include "testing/pods_on_node.h"

using namespace mk;
using namespace mk::kubelet;
using namespace std::chrono_literals;

namespace {

using Texts = std::vector<std::string>;

constexpr const char* kMeter = "devices.mk.io/meter";

class NodeWithDevices : public PodsOnNode {
 public:
  NodeWithDevices() = default;
  NodeWithDevices(const NodeWithDevices&) = delete;
  NodeWithDevices& operator=(const NodeWithDevices&) = delete;
  ~NodeWithDevices() { stop_kubelet(); }

  void start_kubelet(const std::string& setting = "name=meter,usb=0403:6001") {
    stop_kubelet();
    options.devices = {setting};
    tasks_.emplace(loop.executor());
    context.devices = &plugins.emplace(context, registry_, [this] { pods->wake_all(); });
    context.host_devices = &devices_.emplace(context, *plugins, machine.root());
    auto start = [this]() -> rt::Task<> {
      CHECK(plugins->start(*tasks_).ok());
      const auto started = co_await devices_->start(*tasks_);
      CHECK(started.ok());
    };
    rt::run_until_done(loop, start());
    restart();
  }

  void stop_kubelet() {
    auto stop = [this]() -> rt::Task<> {
      co_await pods->stop();
      if (!tasks_) co_return;
      co_await plugins->stop();
      co_await tasks_->stop();
    };
    rt::run_until_done(loop, stop());
    tasks_.reset();
  }

  // The pod has one container, with the pod's name.
  void request(const std::string& name, const std::string& resource = kMeter, int count = 1,
               const std::string& policy = "Always") {
    create(name, fmt::format(R"({{"restartPolicy":"{}","containers":[{{"name":"{}","image":"img",)"
                             R"("resources":{{"limits":{{"{}":"{}"}}}}}}]}})",
                             policy, name, resource, count));
  }

  // Returns what the runtime was asked since the last call. The status follows a restart after a second.
  Texts actions() {
    settle();
    advance(1s);
    return std::exchange(containers().calls, {});
  }

  Texts devices_of(const std::string& name) {
    Texts out;
    for (const Device& device : containers().configs.at(name).devices)
      out.push_back(device.host_path.substr(machine.root().size()) + " as " + device.container_path);
    return out;
  }

  std::string waiting(const std::string& name) {
    return std::string(api::str(status_of(name), "state.waiting.message"));
  }

  std::string health(const std::string& name) {
    const Json status = status_of(name);
    const Json& resource = api::list(status, "allocatedResourcesStatus").at(0);
    return std::string(api::str(api::list(resource, "resources").at(0), "health"));
  }

  FakeDevices machine;
  std::optional<DevicePlugins> plugins;

 private:
  PluginRegistry registry_{context, options.data_dir + "/plugins_registry"};
  std::optional<HostDevices> devices_;
  std::optional<rt::Group> tasks_;
};

}  // namespace

TEST_CASE("a container loses the number of a removed device, and restarts when the device returns") {
  NodeWithDevices node;
  node.machine.plug("/dev/ttyUSB0", "/dev/null", {});
  node.start_kubelet();
  node.request("p");
  CHECK(node.actions() == Texts{"sandbox p", "start p"});
  CHECK(node.devices_of("p") == Texts{"/dev/ttyUSB0 as /dev/meter"});

  node.machine.unplug("/dev/ttyUSB0");
  CHECK(node.actions() == Texts{"deny p c 1:3"});
  CHECK(node.plugins->counts().at(kMeter).allocatable == 0);
  CHECK(node.health("p") == "Unhealthy");

  node.machine.plug("/dev/ttyUSB0", "/dev/null", {.serial = "another"});
  CHECK(node.actions().empty());

  node.machine.plug("/dev/ttyUSB1", "/dev/zero", {.port = "1-2"});
  CHECK(node.actions() == Texts{"stop p", "start p"});
  CHECK(node.devices_of("p") == Texts{"/dev/ttyUSB1 as /dev/meter"});
  CHECK(node.health("p") == "Healthy");

  node.start_kubelet();
  CHECK(node.actions().empty());
}

TEST_CASE("a device that was replaced while mk was stopped is noticed at its start") {
  NodeWithDevices node;
  node.machine.plug("/dev/ttyUSB0", "/dev/null", {});
  node.start_kubelet();
  node.request("p");
  node.actions();
  node.stop_kubelet();
  node.machine.unplug("/dev/ttyUSB0");
  SECTION("by itself") {
    node.machine.plug("/dev/ttyUSB0", "/dev/null", {});
    node.start_kubelet();
    CHECK(node.actions() == Texts{"deny p c 1:3", "stop p", "start p"});
  }
  SECTION("by another one") {
    node.machine.plug("/dev/ttyUSB0", "/dev/null", {.serial = "another"});
    node.start_kubelet();
    CHECK(node.actions() == Texts{"deny p c 1:3"});
  }
}

TEST_CASE("a container has a device only as long as the settings offer it") {
  NodeWithDevices node;
  node.machine.plug("/dev/ttyUSB0", "/dev/null", {});
  node.start_kubelet();
  node.request("p");
  node.actions();
  node.start_kubelet("");
  CHECK(node.actions() == Texts{"deny p c 1:3"});
  CHECK(node.plugins->counts().at(kMeter).capacity == 0);
  CHECK_FALSE(file_exists(device_settings_file(node.options.data_dir)));
  node.request("q");
  CHECK(node.waiting("q") == "no entry of this node's setting \"device\" offers devices.mk.io/meter");
  node.actions();
  node.start_kubelet();
  CHECK(node.actions() == Texts{"stop p", "start p"});
}

TEST_CASE("a container that exits without its device waits for it, and not for its back-off") {
  NodeWithDevices node;
  node.machine.plug("/dev/ttyUSB0", "/dev/null", {});
  node.start_kubelet();
  node.request("p");
  for (int round = 0; round < 3; ++round) {
    node.machine.unplug("/dev/ttyUSB0");
    node.containers().finish("uid-p", "p", 1);
    node.actions();
    if (round == 0)
      CHECK(node.waiting("p").starts_with("the device usb-0403:6001-A1-if0@1-1 of devices.mk.io/"));
    node.machine.plug("/dev/ttyUSB0", "/dev/null", {});
    CHECK(node.actions() == Texts{"start p"});
  }
}

TEST_CASE("a container that must not run twice is not restarted for its device") {
  NodeWithDevices node;
  node.machine.plug("/dev/ttyUSB0", "/dev/null", {});
  node.start_kubelet();
  node.request("p", kMeter, 1, "Never");
  node.actions();
  node.machine.unplug("/dev/ttyUSB0");
  node.machine.plug("/dev/ttyUSB0", "/dev/null", {});
  CHECK(node.actions() == Texts{"deny p c 1:3"});
}

TEST_CASE("a container is killed if its access to a removed device cannot be revoked") {
  NodeWithDevices node;
  node.machine.plug("/dev/ttyUSB0", "/dev/null", {});
  node.start_kubelet();
  node.request("p");
  node.actions();
  node.containers().denies_devices = false;
  node.machine.unplug("/dev/ttyUSB0");
  CHECK(node.actions() == Texts{"stop p"});
}

TEST_CASE("a pod follows a device that returns at its port as another product of its resource") {
  PodAllotment pod;
  pod["c"].ids[kMeter] = {"usb-1a6e:089a@2-1"};
  std::set<std::string> arrived{"usb-18d1:9302@2-2", "usb-1a6e:089a-other@2-1"};
  CHECK_FALSE(follow_moved_devices(pod, kMeter, std::set(arrived), arrived));
  arrived.insert("usb-18d1:9302@2-1");
  CHECK(follow_moved_devices(pod, kMeter, std::set(arrived), arrived));
  CHECK(pod["c"].ids[kMeter] == Texts{"usb-18d1:9302@2-1"});
}

TEST_CASE("a pod does not move to an identical device that was attached all the time") {
  NodeWithDevices node;
  node.machine.plug("/dev/ttyUSB0", "/dev/null", {.serial = ""});
  node.machine.plug("/dev/ttyUSB1", "/dev/zero", {.serial = "", .port = "1-2"});
  node.start_kubelet();
  node.request("p");
  node.actions();
  node.machine.unplug("/dev/ttyUSB0");
  CHECK(node.actions() == Texts{"deny p c 1:3"});
}

TEST_CASE("after a reboot each pod gets its own device, whatever its number is") {
  NodeWithDevices node;
  node.machine.plug("/dev/ttyUSB0", "/dev/null", {});
  node.machine.plug("/dev/ttyUSB1", "/dev/zero", {.serial = "B2", .port = "1-2"});
  node.start_kubelet();
  node.request("p");
  node.request("q");
  node.stop_kubelet();
  node.containers().reboot();
  node.containers().calls.clear();
  node.machine.unplug("/dev/ttyUSB0");
  node.machine.unplug("/dev/ttyUSB1");
  node.machine.plug("/dev/ttyUSB0", "/dev/null", {.serial = "B2"});
  node.start_kubelet();
  CHECK(std::ranges::count(node.actions(), "start p") == 0);
  CHECK(node.devices_of("q") == Texts{"/dev/ttyUSB0 as /dev/meter"});
  node.machine.plug("/dev/ttyUSB1", "/dev/zero", {.port = "1-2"});
  CHECK(node.actions() == Texts{"start p"});
  CHECK(node.devices_of("p") == Texts{"/dev/ttyUSB1 as /dev/meter"});
}

TEST_CASE("a pod waits for a device whose folder does not exist yet, and for one that is in use") {
  NodeWithDevices node;
  node.start_kubelet("name=meter,path=/dev/serial/by-id/*,container-path=host");
  node.request("p");
  CHECK(node.actions() == Texts{"sandbox p"});
  CHECK(node.has_event("DeviceUnavailable"));
  node.machine.plug("/dev/ttyUSB0", "/dev/null", {});
  node.machine.link("/dev/serial/by-id/first", "../../ttyUSB0");
  CHECK(node.actions() == Texts{"start p"});
  CHECK(node.devices_of("p") == Texts{"/dev/serial/by-id/first as /dev/serial/by-id/first"});

  node.request("q");
  CHECK(node.waiting("q").ends_with("Requested: 1, Available: 0"));
  node.remove("p", 0);
  node.advance(5s);
  CHECK(node.ready("q"));
}

TEST_CASE("shared devices are spread over containers, and their users are listed") {
  NodeWithDevices node;
  node.machine.plug("/dev/ttyUSB0", "/dev/null", {});
  node.machine.plug("/dev/ttyUSB1", "/dev/zero", {.serial = "B2", .port = "1-2"});
  node.start_kubelet("name=meter,usb=0403:6001,shared=2");
  CHECK(node.plugins->counts().at(kMeter).allocatable == 4);
  node.request("p", kMeter, 2);
  node.request("q");
  CHECK(node.devices_of("p") == Texts{"/dev/ttyUSB0 as /dev/meter", "/dev/ttyUSB1 as /dev/meter-1"});
  node.machine.unplug("/dev/ttyUSB1");
  Texts listed;
  for (const DeviceReport& each : list_devices(node.options.data_dir, node.machine.root()))
    listed.push_back(each.path + " " + each.resource + " " + join(each.pods, ",") + each.setting);
  CHECK(listed ==
        Texts{"/dev/ttyUSB0 devices.mk.io/meter default/p,default/q", " devices.mk.io/meter default/p"});
}

TEST_CASE("pods wait for the plugins that an earlier kubelet knew, and for no others") {
  NodeWithDevices node;
  const std::string folder = node.options.data_dir + "/device-plugins";
  REQUIRE(make_dirs(folder).ok());
  REQUIRE(write_file(folder + "/kubelet_internal_checkpoint",
                     R"({"Data":{"PodDeviceEntries":[{"ResourceName":"a.example/used"}],)"
                     R"("RegisteredDevices":{"nvidia.com/gpu":["0"],"cpu":[]}},"Checksum":1})")
              .ok());
  node.start_kubelet("");
  CHECK_FALSE(file_exists(folder + "/kubelet_internal_checkpoint"));
  node.start_kubelet("");
  CHECK(node.plugins->counts().size() == 2);
  CHECK(node.plugins->counts().at("nvidia.com/gpu").capacity == 0);
  node.request("gpu", "nvidia.com/gpu");
  node.request("dongle", "operator.example/dongle");
  CHECK(node.waiting("gpu") == "waiting for the device plugin of nvidia.com/gpu to register");
  CHECK(node.actions() == Texts{"sandbox gpu", "sandbox dongle", "start dongle"});
}

TEST_CASE("a pod's status tells whose resource it requests") {
  NodeWithDevices node;
  node.start_kubelet("");
  const auto create = [&node](const std::string& name, const std::string& status) {
    const std::string text =
        "{apiVersion: v1, kind: Pod, metadata: {name: " + name + ", namespace: default, uid: uid-" + name +
        "}, spec: {nodeName: n1, containers: [{name: " + name +
        ", image: img, resources: {limits: {nvidia.com/gpu: '1'}}}]}, status: " + status + "}";
    node.api.put(api::resources::kPods, api::parse_yaml(text).value());
  };
  create("restored",
         "{containerStatuses: [{name: restored, allocatedResourcesStatus: [{name: nvidia.com/gpu}]}]}");
  CHECK(node.actions() == Texts{"sandbox restored"});
  create("claimed",
         "{extendedResourceClaimStatus: {requestMappings: [{containerName: claimed, resourceName: "
         "nvidia.com/gpu}]}}");
  CHECK(node.actions() == Texts{"sandbox claimed", "start claimed"});
}

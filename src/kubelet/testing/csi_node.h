#pragma once

#include <catch2/catch.hpp>
#include <csignal>
#include <thread>

#include "context/events.h"
#include "context/object_watcher.h"
#include "mk/api/resource.h"
#include "mk/api/volume_matching.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/temp_dir.h"
#include "mk/client/attachment.h"
#include "mk/client/fake_client.h"
#include "mk/net/grpc.h"
#include "mk/rt/group.h"
#include "testing/fake_mounter.h"
#include "testing/fake_runtime.h"
#include "testing/viewed.h"
#include "volumes/csi/csi_volumes.h"
#include "volumes/csi/folders.h"
#include "volumes/pod_volumes.h"

// A node with a CSI driver, for tests.
namespace mk::kubelet::csi_testing {

inline const api::Gvr kCsiNodes{"storage.k8s.io", "v1", "csinodes"},
    kDrivers{"storage.k8s.io", "v1", "csidrivers"}, kAttachments{"storage.k8s.io", "v1", "volumeattachments"};

// A CSI driver of our own, on real sockets: it writes down what it is asked. "Mounting" is making the target.
class Driver {
 public:
  Driver(rt::Loop& loop, std::string folder, const std::string& name = "test")
      : endpoint_(folder + "/" + name + ".sock") {
    const auto answer = [this](net::GrpcRequest request) {
      return reply(std::move(request.method), std::move(request.message));
    };
    service_ = net::listen_grpc(loop, endpoint_, answer).value();
    registrar_ = net::listen_grpc(loop, folder + "/plugins_registry/" + name + "-reg.sock", answer).value();
  }
  rt::Task<> unregister() { co_await registrar_->stop(); }
  rt::Task<> stop() {
    co_await registrar_->stop();
    co_await service_->stop();
  }

  std::vector<std::pair<std::string, std::string>> calls;  // method and request
  std::string refuse;                                      // a method that fails
  int code = 5;                                            // with this status: NotFound
  std::int64_t limit = 16;
  std::string version = "1.0.0";
  std::string slow;  // a method whose next call waits for go_on()
  void go_on() { going_on_.notify_all(); }
  std::string last(const std::string& method) const {
    for (auto it = calls.rbegin(); it != calls.rend(); ++it)
      if (it->first == method) return it->second;
    return "never";
  }
  std::size_t count(const std::string& method) const {
    return static_cast<std::size_t>(
        std::count_if(calls.begin(), calls.end(), [&](const auto& call) { return call.first == method; }));
  }

 private:
  rt::Task<net::GrpcAnswer> reply(std::string path, std::string message) {
    const auto method = path.substr(path.rfind('/') + 1);
    calls.emplace_back(method, message);
    if (method == slow) {
      slow.clear();
      co_await going_on_.wait();
    }
    net::GrpcAnswer out;
    Message answer;
    if (method == refuse) {
      out.code = code;
      out.text = "no such volume";
    } else if (method == "GetInfo") {
      answer.text(1, "CSIPlugin").text(2, "test.csi.mk").text(3, endpoint_).text(4, version);
    } else if (method == "NodeGetInfo") {
      Message topology;
      topology.map(1, {{"topology.test/zone", "z1"}});
      answer.text(1, "node-id-7").number(2, limit).message(3, topology);
    } else if (method == "NodeGetCapabilities") {
      for (const int type : {1, 3}) {  // STAGE_UNSTAGE_VOLUME, EXPAND_VOLUME
        Message rpc, capability;
        rpc.number(1, type);
        answer.message(1, capability.message(1, rpc));
      }
    } else if (method == "NodePublishVolume") {
      CHECK(make_dirs(std::string(Fields::parse(message)->text(4))).ok());
    } else if (method == "NodeUnpublishVolume") {
      CHECK(remove_tree(std::string(Fields::parse(message)->text(2))).ok());
    }
    out.message = answer.bytes();
    co_return out;
  }

  std::string endpoint_;
  rt::Event going_on_;
  std::unique_ptr<net::GrpcServer> service_, registrar_;
};

inline api::Object object(const std::string& yaml) {
  return api::Object(api::parse_yaml(yaml).value());
}

struct Node {
  TempDir dir;
  std::string shown_dir = dir.path();
  int heard_of = 0;  // drivers
  SetUp last = ok();
  rt::Loop loop;
  std::unique_ptr<rt::Clock> clock = rt::make_real_clock();
  std::unique_ptr<rt::Random> random = rt::make_random(1);
  rt::BlockingPool pool{2};
  client::FakeClient api{*clock};
  NodeRuntime runtime;
  KubeletOptions options;
  EventRecorder events{api, *clock, "n1"};
  ObjectWatcher objects{loop, api, *clock, *random};
  FakeMounter mounter;
  client::Informer services{api, *clock, *random, api::resources::kServices, "", client::ListOptions()};
  VolumeContext context{
      {loop, *clock, *random, pool, api, runtime, options, events, objects, mounter, services}};
  std::unique_ptr<PluginRegistry> registry;
  std::unique_ptr<CsiVolumes> csi;
  std::unique_ptr<Driver> driver;
  std::unique_ptr<rt::Group> group;

  Node() {
    std::signal(SIGPIPE, SIG_IGN);  // as in mk: the driver may answer a kubelet that has restarted
    options.node_name = "n1";
    options.data_dir = dir.path();
    REQUIRE(make_dirs(dir.path() + "/plugins_registry").ok());
    api.put(api::resources::kNodes,
            object("{apiVersion: v1, kind: Node, metadata: {name: n1, uid: nu}}").json());
    start();
    driver = std::make_unique<Driver>(loop, dir.path());
    until([this] { return driver->count("NotifyRegistrationStatus") > 0; });
  }
  ~Node() {
    rt::run_until_done(loop, driver->stop());
    rt::run_until_done(loop, group->stop());
    rt::run_until_done(loop, objects.stop());
  }
  void start() {
    group = std::make_unique<rt::Group>(loop.executor());
    registry = std::make_unique<PluginRegistry>(context, dir.path() + "/plugins_registry");
    csi = std::make_unique<CsiVolumes>(context, *registry, shown_dir);
    csi->on_driver([this] { ++heard_of; });
    const auto begin = [](CsiVolumes& of, rt::Group& in) -> rt::Task<> {
      co_await of.track_use([] {});
      CHECK((co_await of.start(in)).ok());
    };
    rt::run_until_done(loop, begin(*csi, *group));
    REQUIRE(registry->start(*group).ok());
  }
  void restart() {
    rt::run_until_done(loop, group->stop());
    const auto before = driver->count("NotifyRegistrationStatus");
    start();
    until([&] { return driver->count("NotifyRegistrationStatus") > before; });
  }
  template <class F>
  void until(F condition) {
    for (int i = 0; i < 20000 && !condition(); ++i) {
      if (loop.poll() == 0) std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
    REQUIRE(condition());
    for (int i = 0; i < 100; ++i) loop.poll();
  }
  Result<CsiVolumes::Mounted> set_up(const api::Object& pod, const api::Json& volume,
                                     const api::Object& persistent = {}) {
    CsiVolumes::Mounted mounted;
    const auto run = [&](CsiVolume wanted) -> rt::Task<> {
      last = co_await csi->set_up(pod, std::move(wanted), mounted);
    };
    auto wanted = csi_volume(pod, Viewed(volume), persistent);
    if (!wanted.ok()) return std::move(wanted).error();
    rt::run_until_done(loop, run(*wanted));
    if (!last.done()) return Error(Reason::kInternalError, last.message);
    return mounted;
  }
  void change(const api::Gvr& resource, const api::Key& key, const char* path, const std::string& yaml) {
    auto json = api.find(resource, key).json();
    api::set(json, path, api::parse_yaml(yaml).value());
    api.put(resource, json);
  }
  void put_attachment(const std::string& status) {
    api.put(kAttachments, object("{metadata: {name: " + client::attachment_name("h1", "test.csi.mk", "n1") +
                                 "}, spec: {nodeName: n1}, status: " + status + "}")
                              .json());
  }
  // What the controller and the node's status writer do for an attached volume.
  void list_volume() {
    change(api::resources::kNodes, api::Key("", "n1"), "status",
           "{volumesAttached: [{name: 'kubernetes.io/csi/test.csi.mk^h1'}], volumesInUse: "
           "['kubernetes.io/csi/test.csi.mk^h1']}");
  }
  void until_unstaged() {
    until([this] { return read_staging_notes(dir.path()).empty() && csi->in_use().empty(); });
  }
  std::int64_t attach_limit() {
    const auto drivers = api::list(api.find(kCsiNodes, api::Key("", "n1")).json(), "spec.drivers");
    return drivers.empty() ? 0 : api::num(drivers[0], "allocatable.count");
  }
  Result<void> tear_down(const std::string& uid) {
    std::optional<Result<void>> out;
    const auto run = [](CsiVolumes& of, std::string of_pod, auto& to) -> rt::Task<> {
      to.emplace(co_await of.tear_down(std::move(of_pod)));
    };
    rt::run_until_done(loop, run(*csi, uid, out));
    return *out;
  }
};

inline api::Object pod(const std::string& uid) {
  return object("{apiVersion: v1, kind: Pod, metadata: {name: p, namespace: ns, uid: " + uid +
                "}, spec: {serviceAccountName: sa}}");
}
inline const api::Json kUse = api::parse_yaml("{name: v, persistentVolumeClaim: {claimName: c}}").value();
inline const std::string kVolume =
    "{apiVersion: v1, kind: PersistentVolume, metadata: {name: pv1}, spec: {accessModes: [ReadWriteOnce], "
    "mountOptions: [noatime], csi: {driver: test.csi.mk, volumeHandle: h1, fsType: ext4, volumeAttributes: "
    "{a: "
    "b}}}}";

inline const std::string kUnattached =
    "{apiVersion: storage.k8s.io/v1, kind: CSIDriver, metadata: {name: test.csi.mk}, spec: {attachRequired: "
    "false}}";

}  // namespace mk::kubelet::csi_testing

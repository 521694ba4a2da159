#include <catch2/catch.hpp>
#include <thread>

#include "dra/dynamic_resources.h"
#include "mk/api/resource.h"
#include "mk/base/files.h"
#include "mk/base/temp_dir.h"
#include "mk/net/grpc.h"
#include "mk/rt/group.h"
#include "testing/node_parts.h"
#include "testing/viewed.h"

using namespace mk;
using namespace mk::kubelet;
using namespace std::chrono_literals;

namespace {

constexpr char kDriver[] = "gpu.example.com";

// A driver of dynamic resources on real sockets: it writes down what it is asked.
class Driver {
 public:
  Driver(rt::Loop& loop, const std::string& folder, const std::string& service) : service_name_(service) {
    const auto answer = [this](net::GrpcRequest request) { return reply(std::move(request)); };
    endpoint_ = folder + "/dra.sock";
    service_ = net::listen_grpc(loop, endpoint_, answer).value();
    registrar_ = net::listen_grpc(loop, folder + "/plugins_registry/gpu-reg.sock", answer).value();
  }
  rt::Task<> stop() {
    co_await registrar_->stop();
    co_await service_->stop();
  }

  std::vector<std::string> calls;        // "prepare c1 c2"
  std::string refuse;                    // what it says of each claim
  std::string told;                      // why it was not registered
  Message health;                        // what it says of its devices, once
  std::optional<Message> second_device;  // of each claim

 private:
  rt::Task<net::GrpcAnswer> reply(net::GrpcRequest request) {
    const auto method = request.method.substr(request.method.rfind('/') + 1);
    Message answer;
    if (method == "GetInfo") {
      answer.text(1, "DRAPlugin").text(2, kDriver).text(3, endpoint_).text(4, service_name_);
      answer.text(4, "v1alpha1.DRAResourceHealth");
    } else if (request.method == "/v1alpha1.DRAResourceHealth/NodeWatchResources") {
      request.caller->send(health.bytes());
      co_await request.caller->gone();
    } else if (method == "NotifyRegistrationStatus") {
      told = Fields::parse(request.message)->text(2);
    } else {
      CHECK(request.method == "/k8s.io.kubelet.pkg.apis.dra." + service_name_ + "/" + method);
      answer_claims(method == "NodePrepareResources", *Fields::parse(request.message), answer);
    }
    co_return net::GrpcAnswer{0, "", answer.bytes()};
  }

  void answer_claims(bool prepare, const Fields& request, Message& answer) {
    std::string call = prepare ? "prepare" : "unprepare";
    for (const auto bytes : request.all(1)) {
      const auto claim = *Fields::parse(bytes);
      call += " " + std::string(claim.text(3));
      Message device, result, entry;
      device.text(1, "r")
          .text(2, "pool")
          .text(3, "gpu-0")
          .text(4, "example.com/gpu=" + std::string(claim.text(3)));
      if (!refuse.empty())
        result.text(prepare ? 2 : 1, refuse);
      else if (prepare)
        result.message(1, device);
      if (prepare && second_device) result.message(1, *second_device);
      answer.message(1, entry.text(1, claim.text(2)).message(2, result));
    }
    calls.push_back(call);
  }

  std::string endpoint_, service_name_;
  std::unique_ptr<net::GrpcServer> service_, registrar_;
};

api::Object from_yaml(const std::string& yaml) {
  return api::Object(api::parse_yaml(yaml).value());
}

// A pod whose first container has the claim, and whose second has not.
api::Object pod_with(const std::string& uid, const std::string& claim) {
  return from_yaml("{apiVersion: v1, kind: Pod, metadata: {name: p, namespace: ns, uid: " + uid +
                   "}, spec: {resourceClaims: [{name: gpu, resourceClaimName: " + claim +
                   "}], containers: [{name: a, resources: {claims: [{name: gpu}]}}, {name: b}]}}");
}

struct Node : NodeParts {
  TempDir dir;
  std::unique_ptr<PluginRegistry> registry;
  std::unique_ptr<DynamicResources> claims;
  std::unique_ptr<Driver> driver;
  std::unique_ptr<rt::Group> group;
  int health_changes = 0;

  explicit Node(const std::string& service = "v1.DRAPlugin") {
    options.node_name = "n1";
    options.data_dir = dir.path();
    REQUIRE(make_dirs(dir.path() + "/plugins_registry").ok());
    driver = std::make_unique<Driver>(loop, dir.path(), service);
    start();
  }
  ~Node() {
    if (driver) rt::run_until_done(loop, driver->stop());
    rt::run_until_done(loop, group->stop());
    rt::run_until_done(loop, objects.stop());
  }
  void start() {
    group = std::make_unique<rt::Group>(loop.executor());
    registry = std::make_unique<PluginRegistry>(context, dir.path() + "/plugins_registry");
    claims = std::make_unique<DynamicResources>(context, *registry, [this] { ++health_changes; });
    claims->start(*group);
    REQUIRE(registry->start(*group).ok());
    until([this] { return registry->scanned(); });
  }
  void restart() {
    rt::run_until_done(loop, group->stop());
    start();
  }
  template <class F>
  void until(F condition) {
    for (int i = 0; i < 20000 && !condition(); ++i) {
      if (loop.poll() == 0) std::this_thread::sleep_for(1ms);
    }
    REQUIRE(condition());
  }
  void claim(const std::string& name, const std::string& status) {
    api.put(
        api::dra::kResourceClaims,
        from_yaml("{apiVersion: resource.k8s.io/v1, kind: ResourceClaim, metadata: {namespace: ns, name: " +
                  name + ", uid: uid-" + name + "}, status: {" + status + "}}")
            .json());
  }
  void usable_claim(const std::string& name, const std::string& users) {
    claim(name, "reservedFor: [" + users + "], allocation: {devices: {results: [{request: r, driver: " +
                    std::string(kDriver) + ", pool: pool, device: gpu-0}]}}");
  }
  std::string prepare(const api::Object& pod) {
    const auto run = [](DynamicResources& of, api::Object wanted, std::string& out) -> rt::Task<> {
      const auto done = co_await of.prepare(std::move(wanted));
      out = done.ok() ? "ok" : done.error().message();
    };
    std::string out;
    rt::run_until_done(loop, run(*claims, pod, out));
    return out;
  }
  std::string unprepare(const std::string& uid) {
    const auto run = [](DynamicResources& of, std::string pod, std::string& out) -> rt::Task<> {
      const auto done = co_await of.unprepare(std::move(pod));
      out = done.ok() ? "ok" : done.error().message();
    };
    std::string out;
    rt::run_until_done(loop, run(*claims, uid, out));
    return out;
  }
  std::string cdi(const api::Object& pod, std::size_t container) {
    const auto names = claims->cdi_devices(pod, Viewed(api::list(pod.json(), "spec.containers")[container]));
    std::string out;
    for (const auto& name : names.ok() ? *names : std::vector<std::string>{names.error().message()})
      out += name + " ";
    return out;
  }
};

using Calls = std::vector<std::string>;

}  // namespace

TEST_CASE("a claim is prepared once for all its pods, and taken back after the last one") {
  for (const char* service : {"v1.DRAPlugin", "v1beta1.DRAPlugin"}) {
    Node node(service);
    node.usable_claim("c", "{uid: p1}, {uid: p2}");
    const auto one = pod_with("p1", "c"), two = pod_with("p2", "c");
    CHECK(node.cdi(one, 0) == "ResourceClaim c is not prepared ");
    CHECK(node.prepare(one) == "ok");
    CHECK(node.prepare(one) == "ok");
    CHECK(node.prepare(two) == "ok");
    CHECK(node.driver->calls == Calls{"prepare c"});
    CHECK(node.cdi(one, 0) == "example.com/gpu=c ");
    CHECK(node.cdi(one, 1).empty());
    CHECK(node.unprepare("p1") == "ok");
    CHECK(node.driver->calls.size() == 1);
    CHECK(node.unprepare("p2") == "ok");
    CHECK(node.unprepare("p2") == "ok");
    CHECK(node.driver->calls == Calls{"prepare c", "unprepare c"});
  }
}

TEST_CASE("what was prepared is known to the next kubelet, which takes it back from pods that are gone") {
  Node node;
  node.usable_claim("c", "{uid: p1}");
  node.usable_claim("d", "{uid: p2}");
  CHECK(node.prepare(pod_with("p1", "c")) == "ok");
  CHECK(node.prepare(pod_with("p2", "d")) == "ok");
  node.restart();
  CHECK(node.cdi(pod_with("p1", "c"), 0) == "example.com/gpu=c ");
  node.claims->take_back_unless(*node.group, [](const std::string& uid) { return uid == "p1"; });
  node.until([&] { return node.driver->calls.size() == 3; });
  CHECK(node.driver->calls.back() == "unprepare d");
  node.until(
      [&] { return read_file(node.dir.path() + "/dra_manager_state")->find("uid-d") == std::string::npos; });
  CHECK(node.unprepare("p1") == "ok");
}

TEST_CASE("a pod whose claim is not its own, or not ready, does not start") {
  Node node;
  const auto pod = pod_with("p1", "c");
  const auto said = [&] { return node.prepare(pod).substr(27); };
  CHECK(said().starts_with("fetch ResourceClaim c: "));
  node.claim("c", "reservedFor: [{uid: other}]");
  CHECK(said() == "pod p (p1) is not allowed to use ResourceClaim c (uid-c)");
  node.claim("c", "reservedFor: [{uid: p1}]");
  CHECK(said() == "ResourceClaim c: not allocated");
  node.claim("c",
             "reservedFor: [{uid: p1}], allocation: {devices: {results: [{driver: nobody.example.com}]}}");
  CHECK(said() == "DRA driver nobody.example.com is not registered");
  const auto made = from_yaml(
      "{metadata: {name: p, namespace: ns, uid: p1}, spec: {resourceClaims: [{name: gpu, "
      "resourceClaimTemplateName: "
      "t}]}, status: {resourceClaimStatuses: [{name: gpu, resourceClaimName: c}]}}");
  CHECK(node.prepare(made).ends_with("ResourceClaim ns/c was not created for Pod ns/p (Pod is not owner)"));
  CHECK(node.unprepare("p1") == "ok");  // nothing was begun
  CHECK(node.driver->calls.empty());
}

TEST_CASE("a driver that refuses is asked again, and told of the end whatever it said") {
  Node node;
  node.usable_claim("c", "{uid: p1}");
  node.driver->refuse = "no such card";
  CHECK(node.prepare(pod_with("p1", "c")) ==
        "prepare dynamic resources: NodePrepareResources failed for ResourceClaim c: no such card");
  CHECK(node.unprepare("p1") ==
        "unprepare dynamic resources: NodeUnprepareResources failed for ResourceClaim c: no such card");
  node.driver->refuse.clear();
  CHECK(node.prepare(pod_with("p1", "c")) == "ok");
  CHECK(node.unprepare("p1") == "ok");
}

TEST_CASE("the slices of a node are deleted at the start, and those of a driver that does not come back") {
  Node node;
  const auto put = [&](const std::string& name, const std::string& on, const std::string& driver) {
    node.api.put(api::dra::kSlices,
                 from_yaml("{apiVersion: resource.k8s.io/v1, kind: ResourceSlice, metadata: {name: " + name +
                           "}, spec: {nodeName: " + on + ", driver: " + driver + "}}")
                     .json());
  };
  const auto slices = [&] { return node.api.all(api::dra::kSlices).size(); };
  put("mine", "n1", kDriver);
  put("other", "n2", kDriver);
  node.restart();
  node.until([&] { return slices() == 1; });
  put("mine", "n1", kDriver);
  put("more", "n1", "else.example.com");
  rt::run_until_done(node.loop, node.driver->stop());
  node.driver.reset();
  for (int i = 0; i < 29; ++i) {
    for (int k = 0; k < 20; ++k) node.loop.poll();
    node.clock.advance(1s);
  }
  CHECK(slices() == 3);
  node.until([&] {
    node.clock.advance(100ms);
    return slices() == 2;
  });
  CHECK(node.api.find(api::dra::kSlices, api::Key("", "more")));
}

TEST_CASE("a pod's status tells of its devices' health, as long as the driver does") {
  Node node;
  rt::run_until_done(node.loop, node.driver->stop());
  Message id, device;
  device.message(1, id.text(1, "pool").text(2, "gpu-0")).number(2, 2).number(4, 60).text(5, "too hot");
  node.driver = std::make_unique<Driver>(node.loop, node.dir.path(), "v1.DRAPlugin");
  node.driver->health.message(1, device);
  node.restart();
  node.until([&] { return node.health_changes > 0; });
  node.usable_claim("c", "{uid: p1}");
  const auto pod = pod_with("p1", "c");
  REQUIRE(node.prepare(pod) == "ok");
  const auto told = [&] {
    const auto list = node.claims->health(pod, Viewed(api::list(pod.json(), "spec.containers")[0]));
    REQUIRE(list.size() == 1);
    CHECK(api::str(tree_of(list[0]), "name") == "claim:gpu");
    const Json resource = api::list(tree_of(list[0]), "resources").front();
    CHECK(api::str(resource, "resourceID") == "example.com/gpu=c");
    return std::string(api::str(resource, "health")) + " " + std::string(api::str(resource, "message"));
  };
  CHECK(told() == "Unhealthy too hot");
  CHECK(node.claims->health(pod, Viewed(api::list(pod.json(), "spec.containers")[1])).empty());
  node.clock.advance(61s);
  CHECK(told() == "Unknown ");
}

TEST_CASE("devices that share a CDI name are listed once in a pod's status") {
  Node node;
  node.driver->second_device.emplace()
      .text(1, "r")
      .text(2, "pool")
      .text(3, "gpu-1")
      .text(4, "example.com/gpu=c");
  node.usable_claim("c", "{uid: p1}");
  const auto pod = pod_with("p1", "c");
  REQUIRE(node.prepare(pod) == "ok");
  const auto list = node.claims->health(pod, Viewed(api::list(pod.json(), "spec.containers")[0]));
  CHECK(api::list(tree_of(list.at(0)), "resources").size() == 1);
}

TEST_CASE("a driver that speaks another version is told which there are") {
  Node node("v1alpha3.Node");
  CHECK(node.driver->told.find("none of services supported by the plugin ([\"v1alpha3.Node\" "
                               "\"v1alpha1.DRAResourceHealth\"]) are supported by the "
                               "kubelet ([\"v1.DRAPlugin\" \"v1beta1.DRAPlugin\"])") != std::string::npos);
}

TEST_CASE("the state of claims is written as Kubernetes' kubelet does, and a broken one is refused") {
  ClaimStates claims;
  ClaimState& claim = claims["ns/c"];
  claim.uid = "u";
  claim.ns = "ns";
  claim.name = "c";
  claim.pods = {"p"};
  claim.drivers[kDriver].push_back({"pool", "gpu-0", "share", {"r"}, {"a/b=c"}});
  const auto text = to_checkpoint(claims);
  const auto back = from_checkpoint(text);
  REQUIRE(back.ok());
  CHECK(to_checkpoint(*back) == text);
  CHECK(back->at("ns/c").drivers.at(kDriver)[0].share == "share");
  const auto empty = from_checkpoint(  // with the CRC-32 that zlib finds
      R"({"Data":"{\"kind\":\"DRACheckpoint\",\"apiVersion\":\"checkpoint.dra.kubelet.k8s.io/v1\",\"ClaimInfoStateList\":[]}","Checksum":2361995144})");
  REQUIRE(empty.ok());
  CHECK(empty->empty());
  auto broken = text;
  broken[broken.find("gpu-0")] = 'G';
  REQUIRE_FALSE(from_checkpoint(broken).ok());
  CHECK(from_checkpoint(broken).error().message() == "checkpoint is corrupted");
}

TEST_CASE("a driver may give its report any lifetime") {
  Message id, device, report;
  device.message(1, id.text(1, "pool").text(2, "gpu-0")).number(2, 1).number(4, INT64_MAX);
  DeviceHealths healths;
  healths.report("d", report.message(1, device).bytes(), rt::MonoTime());
  api::Draft<corev1::ResourceHealth> shown;
  healths.show(shown, "d", "pool", "gpu-0", rt::MonoTime() + 24h);
  CHECK(shown.patch().at("health") == "Healthy");
}

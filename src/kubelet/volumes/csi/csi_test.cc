#include <sys/stat.h>
#include <unistd.h>

#include "skip.h"
#include "testing/csi_node.h"
#include "testing/viewed.h"
#include "volumes/ownership.h"

using namespace mk;
using namespace mk::kubelet;
using namespace mk::kubelet::csi_testing;

TEST_CASE("a driver that registers is in the CSINode, and leaves it with its socket") {
  Node node;
  CHECK(Fields::parse(node.driver->last("NotifyRegistrationStatus"))->flag(1));
  CHECK(node.heard_of == 1);
  const auto drivers = [&node] {
    return api::list(node.api.find(kCsiNodes, api::Key("", "n1")).json(), "spec.drivers");
  };
  REQUIRE(drivers().size() == 1);
  CHECK(api::str(drivers()[0], "name") == "test.csi.mk");
  CHECK(api::str(drivers()[0], "nodeID") == "node-id-7");
  CHECK(api::num(drivers()[0], "allocatable.count") == 16);
  CHECK(api::list(drivers()[0], "topologyKeys").front() == "topology.test/zone");
  CHECK(node.api.find(api::resources::kNodes, api::Key("", "n1")).label("topology.test/zone") == "z1");
  rt::run_until_done(node.loop, node.driver->unregister());
  node.until([&] { return drivers().empty(); });
  CHECK(node.api.find(api::resources::kNodes, api::Key("", "n1"))
            .annotation("csi.volume.kubernetes.io/nodeid")
            .empty());
  const auto late = node.set_up(pod("u1"), kUse, object(kVolume));
  REQUIRE_FALSE(late.ok());
  CHECK(late.error().message() == "driver name test.csi.mk not found in the list of registered CSI drivers");
}

TEST_CASE("a driver's entry with another node ID leaves the CSINode before the new one enters") {
  Node node;
  const api::Key key("", "n1");
  const api::Object outdated = node.api.find(kCsiNodes, key).with([](api::Json& json) {
    api::set(json, "spec.drivers",
             api::JsonArray{api::JsonObject{{"name", "test.csi.mk"}, {"nodeID", "old"}}});
  });
  node.api.put(kCsiNodes, outdated.json());
  const auto version = [&] { return *parse_int(node.api.find(kCsiNodes, key).resource_version()); };
  const auto before = version();
  node.restart();
  CHECK(api::str(api::list(node.api.find(kCsiNodes, key).json(), "spec.drivers").at(0), "nodeID") ==
        "node-id-7");
  CHECK(version() >= before + 2);
}

TEST_CASE("a volume is mounted once it is attached: staged for the node, published for the pod") {
  Node node;
  const auto early = node.set_up(pod("u1"), kUse, object(kVolume));
  REQUIRE_FALSE(early.ok());
  CHECK(early.error().message().find("is not attached yet") != std::string::npos);
  CHECK(node.driver->count("NodeStageVolume") == 0);
  node.api.put(kAttachments,
               object("{apiVersion: storage.k8s.io/v1, kind: VolumeAttachment, metadata: {name: " +
                      client::attachment_name("h1", "test.csi.mk", "n1") +
                      "}, spec: {nodeName: n1}, status: {attached: true, attachmentMetadata: {device: x}}}")
                   .json());
  CHECK(node.csi->in_use() == std::set<std::string>{"kubernetes.io/csi/test.csi.mk^h1"});
  for (const char* status : {"{volumesAttached: [{name: 'kubernetes.io/csi/test.csi.mk^h1'}]}",
                             "{volumesInUse: ['kubernetes.io/csi/test.csi.mk^h1']}"}) {
    node.change(api::resources::kNodes, api::Key("", "n1"), "status", status);
    CHECK_FALSE(node.set_up(pod("u1"), kUse, object(kVolume)).ok());
    CHECK(node.last.state == SetUp::kPending);
  }
  node.list_volume();
  const auto mounted = node.set_up(pod("u1"), kUse, object(kVolume));
  REQUIRE(mounted.ok());
  CHECK(mounted->path == node.dir.path() + "/pods/u1/volumes/kubernetes.io~csi/pv1/mount");
  const auto request = node.driver->last("NodeStageVolume");
  const auto staged = Fields::parse(request);
  CHECK(staged->text(1) == "h1");
  CHECK(staged->map(2)["device"] == "x");
  CHECK(staged->map(6)["a"] == "b");
  const auto capability = Fields::parse(staged->text(4));
  const auto mount = Fields::parse(capability->text(2)), mode = Fields::parse(capability->text(3));
  CHECK(mount->text(1) == "ext4");
  CHECK(mount->text(2) == "noatime");
  CHECK(mode->number(1) == 1);
  const auto asked = node.driver->last("NodePublishVolume");
  const auto published = Fields::parse(asked);
  CHECK(published->text(3) == staged->text(3));
  CHECK(published->text(4) == mounted->path);
  REQUIRE(node.tear_down("u1").ok());
  node.until_unstaged();
  CHECK(node.driver->count("NodeUnpublishVolume") == 1);
  CHECK(node.driver->count("NodeUnstageVolume") == 1);
  CHECK_FALSE(file_exists(std::string(staged->text(3))));
  CHECK_FALSE(file_exists(node.dir.path() + "/pods/u1/volumes/kubernetes.io~csi/pv1"));
}

TEST_CASE("a volume stays staged while a second pod has it, also over a restart of the kubelet") {
  Node node;
  node.api.put(kDrivers, object("{apiVersion: storage.k8s.io/v1, kind: CSIDriver, metadata: {name: "
                                "test.csi.mk}, spec: {attachRequired: false}}")
                             .json());
  REQUIRE(node.set_up(pod("u1"), kUse, object(kVolume)).ok());
  REQUIRE(node.set_up(pod("u2"), kUse, object(kVolume)).ok());
  CHECK(node.driver->count("NodeStageVolume") == 1);
  CHECK(node.driver->count("NodePublishVolume") == 2);
  node.restart();
  REQUIRE(node.tear_down("u1").ok());
  CHECK(node.driver->count("NodeUnstageVolume") == 0);
  node.driver->refuse = "NodeUnpublishVolume";
  const auto failed = node.tear_down("u2");
  REQUIRE_FALSE(failed.ok());
  CHECK(failed.error().message() == "rpc error: code = NotFound desc = no such volume");
  node.driver->refuse.clear();
  REQUIRE(node.tear_down("u2").ok());
  node.until_unstaged();
  CHECK(node.driver->count("NodeUnstageVolume") == 1);
  REQUIRE(node.tear_down("u2").ok());  // nothing is left to do
  CHECK(node.driver->count("NodeUnstageVolume") == 1);
}

TEST_CASE(
    "an inline volume is the pod's own: neither attached nor staged, with what the driver asks of the pod") {
  Node node;
  const auto volume = api::parse_yaml(
                          "{name: scratch, csi: {driver: test.csi.mk, volumeAttributes: {k: w}, "
                          "nodePublishSecretRef: {name: key}}}")
                          .value();
  const auto refused = node.set_up(pod("u1"), volume);
  REQUIRE_FALSE(refused.ok());
  CHECK(refused.error().message().find("\"Ephemeral\" not supported") != std::string::npos);
  node.api.put(kDrivers,
               object("{apiVersion: storage.k8s.io/v1, kind: CSIDriver, metadata: {name: test.csi.mk}, "
                      "spec: {podInfoOnMount: true, requiresRepublish: true, volumeLifecycleModes: "
                      "[Ephemeral]}}")
                   .json());
  node.api.put(
      api::resources::kSecrets,
      object("{apiVersion: v1, kind: Secret, metadata: {name: key, namespace: ns}, data: {s: c2VjcmV0}}")
          .json());
  const auto mounted = node.set_up(pod("u1"), volume);
  REQUIRE(mounted.ok());
  CHECK(mounted->republish);
  CHECK(node.driver->count("NodeStageVolume") == 0);
  const auto request = node.driver->last("NodePublishVolume");
  const auto published = Fields::parse(request);
  auto attributes = published->map(8);
  CHECK(attributes["k"] == "w");
  CHECK(attributes["csi.storage.k8s.io/pod.uid"] == "u1");
  CHECK(attributes["csi.storage.k8s.io/serviceAccount.name"] == "sa");
  CHECK(attributes["csi.storage.k8s.io/ephemeral"] == "true");
  CHECK(published->map(7)["s"] == "secret");
  CHECK(published->text(1).substr(0, 4) == "csi-");
  REQUIRE(node.tear_down("u1").ok());
  CHECK(node.driver->count("NodeUnstageVolume") == 0);
}

TEST_CASE("a volume is taken back only when the driver has answered a call whose caller was cancelled") {
  const std::string method = GENERATE("NodeStageVolume", "NodePublishVolume", "NodeExpandVolume");
  CAPTURE(method);
  Node node;
  node.api.put(kDrivers, object(kUnattached).json());
  const auto mount_and_grow = [](CsiVolumes& of, CsiVolume wanted) -> rt::Task<> {
    CsiVolumes::Mounted mounted;
    (void)co_await of.set_up(pod("u1"), wanted, mounted);
    (void)co_await of.expand("u1", wanted, 1 << 30);
  };
  rt::Group tasks(node.loop.executor());
  node.driver->slow = method;
  tasks.spawn("updates",
              mount_and_grow(*node.csi, csi_volume(pod("u1"), Viewed(kUse), object(kVolume)).value()));
  node.until([&] { return node.driver->count(method) == 1; });
  rt::run_until_done(node.loop, tasks.stop());

  const auto take_back = [](CsiVolumes& of) -> rt::Task<> { CHECK((co_await of.tear_down("u1")).ok()); };
  tasks.spawn("end", take_back(*node.csi));
  // Another volume comes and goes meanwhile.
  auto other = object(kVolume).json();
  api::set(other, "spec.csi.volumeHandle", "h2");
  CHECK(node.set_up(pod("u2"), kUse, api::Object(other)).ok());
  CHECK(node.tear_down("u2").ok());
  CHECK(node.driver->count("NodeUnpublishVolume") == 1);

  node.driver->go_on();
  node.until([&] { return tasks.size() == 0; });
  node.until_unstaged();
  CHECK(node.driver->count("NodeUnpublishVolume") == (method == "NodeStageVolume" ? 1 : 2));
  CHECK(node.driver->count("NodeUnstageVolume") == 2);
}

TEST_CASE("a volume whose unstaging has failed is staged anew for the next pod") {
  Node node;
  node.api.put(kDrivers, object(kUnattached).json());
  REQUIRE(node.set_up(pod("u1"), kUse, object(kVolume)).ok());
  node.driver->refuse = "NodeUnstageVolume";
  REQUIRE(node.tear_down("u1").ok());
  node.until([&] { return node.driver->count("NodeUnstageVolume") > 0; });
  REQUIRE(node.set_up(pod("u2"), kUse, object(kVolume)).ok());
  CHECK(node.driver->count("NodeStageVolume") == 2);
}

TEST_CASE("a claim tells how its volume grows on the node") {
  Node node;
  node.context.csi = node.csi.get();
  node.api.put(kDrivers, object(kUnattached).json());
  node.api.put(
      api::resources::kSecrets,
      object("{apiVersion: v1, kind: Secret, metadata: {name: key, namespace: ns}, data: {s: c2VjcmV0}}")
          .json());
  auto volume = object(kVolume).json();
  api::set(volume, "spec.capacity.storage", "2Gi");
  api::set(volume, "spec.claimRef.uid", "cu");
  api::set(volume, "spec.csi.nodeExpandSecretRef", api::JsonObject{{"name", "key"}, {"namespace", "ns"}});
  node.api.put(api::volume::kVolumes, volume);
  const auto claim = object(
      "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: c, namespace: ns, uid: cu}, spec: "
      "{volumeName: pv1}, status: {phase: Bound, capacity: {storage: 1Gi}, allocatedResourceStatuses: "
      "{storage: "
      "NodeResizePending}, conditions: [{type: FileSystemResizePending, status: 'True'}]}}");
  node.api.put(api::volume::kClaims, claim.json());
  auto used = pod("u1").json();
  api::set(used, "spec.volumes", api::JsonArray{kUse});
  api::set(used, "spec.containers",
           api::parse_yaml("[{name: c, volumeMounts: [{name: v, mountPath: /v}]}]").value());
  const api::Object user(used);
  const auto sync = [&] {
    PodVolumes volumes(node.context, user, [] {});
    const auto run = [](PodVolumes& of, api::Object its) -> rt::Task<> {
      CHECK((co_await of.sync(std::move(its), {})).done());
    };
    rt::run_until_done(node.loop, run(volumes, user));
    return node.api.find(api::volume::kClaims, api::Key("ns", "c")).json();
  };

  node.driver->refuse = "NodeExpandVolume";  // with NotFound: no use to try again
  const auto failed = sync();
  CHECK(api::str(failed, "status.allocatedResourceStatuses.storage") == "NodeResizeInfeasible");
  CHECK(api::str(failed, "status.capacity.storage") == "1Gi");
  REQUIRE(api::list(failed, "status.conditions").size() == 2);
  CHECK(api::str(api::list(failed, "status.conditions")[1], "type") == "NodeResizeError");
  node.driver->refuse.clear();
  sync();
  CHECK(node.driver->count("NodeExpandVolume") == 1);

  // Another final error is retried until the user asks for another size, and a timeout tells the claim
  // nothing.
  const api::Key key("ns", "c");
  const auto state = [&] {
    return std::string(api::str(sync(), "status.allocatedResourceStatuses.storage"));
  };
  node.api.put(api::volume::kClaims, claim.json());
  node.change(api::volume::kClaims, key, "spec.resources.requests.storage", "2Gi");
  node.driver->refuse = "NodeExpandVolume";
  node.driver->code = 4;
  CHECK(api::list(sync(), "status.conditions").size() == 1);
  node.driver->code = 7;
  CHECK(state() == "NodeResizeInProgress");
  CHECK(state() == "NodeResizeInProgress");
  node.change(api::volume::kClaims, key, "spec.resources.requests.storage", "1500Mi");
  CHECK(state() == "NodeResizeInfeasible");
  node.driver->refuse.clear();

  node.api.put(api::volume::kClaims, claim.json());
  const auto grown = sync();
  CHECK(Fields::parse(node.driver->last("NodeExpandVolume"))->map(6)["s"] == "secret");
  CHECK(api::str(grown, "status.capacity.storage") == "2Gi");
  CHECK(api::list(grown, "status.conditions").empty());
  CHECK(api::find(grown, "status.allocatedResourceStatuses") == nullptr);
}

TEST_CASE("a driver that was configured with mk's own directory is given paths below it") {
  Node node;  // whose driver does
  node.shown_dir = "/elsewhere";
  node.restart();
  node.api.put(kDrivers, object(kUnattached).json());
  const auto mounted = node.set_up(pod("u1"), kUse, object(kVolume));
  REQUIRE(mounted.ok());
  CHECK(Fields::parse(node.driver->last("NodePublishVolume"))->text(4) == mounted->path);
}

TEST_CASE("the pod's group owns what the driver leaves to the kubelet, all the way down") {
  TempDir dir;
  REQUIRE(make_dirs(dir.path() + "/a/b").ok());
  REQUIRE(write_file(dir.path() + "/a/b/f", "x").ok());
  if (::geteuid() != 0) return mk::skip("needs root");
  REQUIRE(own_tree_by_group(dir.path(), 4711).ok());
  struct stat info;
  REQUIRE(::stat((dir.path() + "/a/b/f").c_str(), &info) == 0);
  CHECK(info.st_gid == 4711);
  CHECK((info.st_mode & 0060) == 0060);
  REQUIRE(::stat((dir.path() + "/a/b").c_str(), &info) == 0);
  CHECK((info.st_mode & (S_ISGID | 0070)) == (S_ISGID | 0070));
}

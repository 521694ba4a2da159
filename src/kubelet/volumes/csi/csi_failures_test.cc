#include <sys/stat.h>
#include <unistd.h>

#include "testing/csi_node.h"
#include "testing/viewed.h"
#include "volumes/claim_growth.h"

using namespace mk;
using namespace mk::kubelet;
using namespace mk::kubelet::csi_testing;

TEST_CASE("a pod goes while unstaging fails, and the node retries, also after a restart") {
  Node node;
  node.put_attachment("{attached: true}");
  node.list_volume();
  REQUIRE(node.set_up(pod("u1"), kUse, object(kVolume)).ok());
  node.driver->refuse = "NodeUnstageVolume";
  REQUIRE(node.tear_down("u1").ok());
  CHECK(read_publish_notes(node.dir.path()).empty());
  node.until([&] { return node.driver->count("NodeUnstageVolume") >= 2; });
  CHECK(node.csi->in_use().size() == 1);
  node.restart();
  CHECK(node.csi->in_use().size() == 1);
  node.driver->refuse.clear();
  node.until_unstaged();
}

TEST_CASE("a volume that the first release has staged is unstaged after its last pod") {
  Node node;
  const std::string folder = publish_folder(node.dir.path(), "u1", "pv1");
  REQUIRE(make_dirs(folder + "/mount").ok());
  REQUIRE(write_file(folder + "/vol_data.json",
                     R"({"driverName":"test.csi.mk","volumeHandle":"h1","staged":true})")
              .ok());
  node.restart();
  CHECK(node.csi->in_use().size() == 1);
  node.driver->refuse = "NodeUnstageVolume";
  REQUIRE(node.tear_down("u1").ok());
  node.restart();
  CHECK(node.csi->in_use().size() == 1);
  node.driver->refuse.clear();
  node.until_unstaged();
  CHECK(node.driver->count("NodeUnpublishVolume") == 1);
}

TEST_CASE("a failed mount is reported, and undone only if it may have happened") {
  const auto [code, uncertain] = GENERATE(table<int, bool>(
      {{1, true}, {3, false}, {4, true}, {8, true}, {9, false}, {10, true}, {13, false}, {14, true}}));
  const bool at_stage = GENERATE(true, false);
  CAPTURE(code, at_stage);
  Node node;
  node.put_attachment("{attached: true}");
  node.list_volume();
  node.driver->refuse = at_stage ? "NodeStageVolume" : "NodePublishVolume";
  node.driver->code = code;
  REQUIRE_FALSE(node.set_up(pod("u1"), kUse, object(kVolume)).ok());
  CHECK(node.last.state == SetUp::kFailed);
  REQUIRE(node.tear_down("u1").ok());
  node.until_unstaged();
  CHECK(node.driver->count("NodeUnpublishVolume") == (!at_stage && uncertain ? 1 : 0));
  CHECK(node.driver->count("NodeUnstageVolume") == (!at_stage || uncertain ? 1 : 0));
}

TEST_CASE("a final error after a restart does not make the kubelet forget a mount") {
  Node node;
  node.api.put(kDrivers, object(kUnattached).json());
  REQUIRE(node.set_up(pod("u1"), kUse, object(kVolume)).ok());
  node.restart();
  node.driver->refuse = GENERATE("NodeStageVolume", "NodePublishVolume");
  REQUIRE_FALSE(node.set_up(pod("u1"), kUse, object(kVolume)).ok());
  REQUIRE(node.tear_down("u1").ok());
  node.until_unstaged();
  CHECK(node.driver->count("NodeUnpublishVolume") == 1);
  CHECK(node.driver->count("NodeUnstageVolume") == 1);
}

TEST_CASE("a volume is not mounted while its attachment is being deleted") {
  Node node;
  node.put_attachment("{attached: true}");
  node.list_volume();
  node.change(kAttachments, node.api.all(kAttachments).at(0).key(), "metadata.deletionTimestamp",
              "'2026-01-01T00:00:00Z'");
  CHECK_FALSE(node.set_up(pod("u1"), kUse, object(kVolume)).ok());
  CHECK(node.driver->count("NodeStageVolume") == 0);
}

TEST_CASE("a driver's attach limit is refreshed, and a pod over the limit fails") {
  Node node;
  node.driver->limit = 3;
  node.put_attachment("{attached: false, attachError: {errorCode: 8, message: no slot}}");
  CHECK_FALSE(node.set_up(pod("u1"), kUse, object(kVolume)).ok());
  CHECK(node.last.state == SetUp::kFailed);
  node.api.put(
      kDrivers,
      object("{metadata: {name: test.csi.mk}, spec: {nodeAllocatableUpdatePeriodSeconds: 3600}}").json());
  CHECK_FALSE(node.set_up(pod("u1"), kUse, object(kVolume)).ok());
  CHECK(node.last.state == SetUp::kOverAttachLimit);
  CHECK(node.attach_limit() == 3);
  node.driver->limit = 2;
  node.change(kDrivers, api::Key("", "test.csi.mk"), "spec.nodeAllocatableUpdatePeriodSeconds", "1");
  node.until([&] { return node.attach_limit() == 2; });
}

TEST_CASE("a plugin whose socket is replaced under the same name is registered again") {
  Node node;
  // The loop does not run between the two, so the registry never sees the name missing.
  for (const char* socket : {"/plugins_registry/test-reg.sock", "/test.sock"})
    REQUIRE(remove_tree(node.dir.path() + socket).ok());
  Driver successor(node.loop, node.dir.path());
  successor.limit = 5;
  node.until([&] { return successor.count("NotifyRegistrationStatus") > 0; });
  CHECK(node.attach_limit() == 5);
  rt::run_until_done(node.loop, successor.stop());
}

TEST_CASE("a driver stays registered when its predecessor leaves after it has come") {
  Node node;
  node.api.put(kDrivers, object(kUnattached).json());
  Driver successor(node.loop, node.dir.path(), "next");
  node.until([&] { return successor.count("NotifyRegistrationStatus") > 0; });
  rt::run_until_done(node.loop, node.driver->unregister());
  // Sockets are handled in order, so the removal is done once this plugin has its answer.
  Driver outdated(node.loop, node.dir.path(), "outdated");
  outdated.version = "0.3.0";
  node.until([&] { return outdated.count("NotifyRegistrationStatus") > 0; });
  CHECK_FALSE(Fields::parse(outdated.last("NotifyRegistrationStatus"))->flag(1));
  CHECK(node.set_up(pod("u1"), kUse, object(kVolume)).ok());
  CHECK(successor.count("NodePublishVolume") == 1);
  rt::run_until_done(node.loop, successor.stop());
  rt::run_until_done(node.loop, outdated.stop());
}

TEST_CASE("a driver does not overwrite a topology label of the node") {
  Node node;
  node.change(api::resources::kNodes, api::Key("", "n1"), "metadata.labels", "{topology.test/zone: z2}");
  node.restart();
  const std::string verdict = node.driver->last("NotifyRegistrationStatus");
  CHECK(Fields::parse(verdict)->text(2).find("collision") != std::string::npos);
  CHECK(node.api.find(api::resources::kNodes, api::Key("", "n1")).label("topology.test/zone") == "z2");
}

TEST_CASE("a driver for inline volumes alone mounts no PersistentVolume") {
  Node node;
  node.api.put(kDrivers,
               object("{metadata: {name: test.csi.mk}, spec: {volumeLifecycleModes: [Ephemeral]}}").json());
  CHECK_FALSE(node.set_up(pod("u1"), kUse, object(kVolume)).ok());
  CHECK(node.last.message.find("\"Persistent\" not supported") != std::string::npos);
}

TEST_CASE("fsGroup applies to a CSI volume that has an access mode for one node") {
  const auto [modes, applies] = GENERATE(table<std::string, bool>(
      {{"[ReadWriteOncePod]", true}, {"[ReadOnlyMany, ReadWriteOnce]", true}, {"[ReadWriteMany]", false}}));
  Node node;
  node.api.put(kDrivers, object(kUnattached).json());
  auto volume = object(kVolume).json(), user = pod("u1").json();
  api::set(volume, "spec.accessModes", api::parse_yaml(modes).value());
  api::set(user, "spec.securityContext.fsGroup", static_cast<std::int64_t>(::getgid()));
  const auto mounted = node.set_up(api::Object(user), kUse, api::Object(volume));
  struct stat info {};
  REQUIRE((mounted.ok() && ::stat(mounted->path.c_str(), &info) == 0));
  CHECK(((info.st_mode & S_ISGID) != 0) == applies);
}

TEST_CASE("a pod gets only a volume that is bound to its claim, and the group that the volume grants") {
  Node node;
  node.api.put(api::volume::kVolumes,
               object("{metadata: {name: pv1, annotations: {pv.beta.kubernetes.io/gid: '1234'}}, spec: "
                      "{claimRef: {uid: former}, hostPath: {path: " +
                      node.dir.path() + "/test.sock}}}")
                   .json());
  node.api.put(
      api::volume::kClaims,
      object("{metadata: {name: c, namespace: ns, uid: cu}, spec: {volumeName: pv1}, status: {phase: Bound}}")
          .json());
  auto user = pod("u1").json();
  api::set(user, "spec.volumes", api::JsonArray{kUse});
  api::set(user, "spec.containers",
           api::parse_yaml("[{name: c, volumeMounts: [{name: v, mountPath: /v}]}]").value());
  PodVolumes volumes(node.context, Viewed(user), [] {});
  const auto sync = [&]() -> rt::Task<> { node.last = co_await volumes.sync(api::Object(user), {}); };
  rt::run_until_done(node.loop, sync());
  CHECK(node.last.message.find("is not bound to the claim") != std::string::npos);
  node.change(api::volume::kVolumes, api::Key("", "pv1"), "spec.claimRef.uid", "cu");
  rt::run_until_done(node.loop, sync());
  CHECK(node.last.message.empty());  // a hostPath without a type may be a socket
  CHECK(volumes.groups() == std::set<std::int64_t>{1234});
}

TEST_CASE("every node grows its mount of a shared volume, unless that mount is read-only") {
  const auto [mode, read_only, calls] = GENERATE(table<std::string, bool, int>(
      {{"ReadWriteMany", false, 1}, {"ReadWriteMany", true, 0}, {"ReadWriteOnce", false, 0}}));
  Node node;
  Volume volume;
  volume.size = 1 << 30;
  volume.read_only = read_only;
  const Viewed use(kUse);
  const VolumeSource source{
      pod("u1"),
      use,
      {},
      object("{spec: {capacity: {storage: 2Gi}}}"),
      object("{spec: {accessModes: [" + mode + "]}, status: {capacity: {storage: 2Gi}}}")};
  int called = 0;
  const Grow grow = [&](std::int64_t) -> rt::Task<PluginReply> {
    ++called;
    co_return PluginReply{RpcCode::kOk, std::string()};
  };
  const auto look = [&]() -> rt::Task<> {
    node.last = co_await grow_with_claim(node.context, volume, source, grow);
  };
  for (int i = 0; i < 2; ++i) rt::run_until_done(node.loop, look());
  CHECK(node.last.done());
  CHECK(called == calls);
}

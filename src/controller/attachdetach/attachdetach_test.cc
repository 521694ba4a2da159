#include <set>

#include "kit/test_world.h"
#include "mk/api/volume_matching.h"
#include "mk/base/strings.h"
#include "mk/client/attachment.h"

using namespace mk;
using namespace mk::controller;
using namespace mk::controller::testing;
using namespace mk::api::resources;
using namespace mk::api::volume;
using namespace std::chrono_literals;

namespace {

const api::Gvr kDrivers{"storage.k8s.io", "v1", "csidrivers"};
const api::Gvr kAttachments{"storage.k8s.io", "v1", "volumeattachments"};

void put_storage(World& world, const char* driver, const std::string& mode = "ReadWriteOnce") {
  world.put(kDrivers, driver);
  const std::string volume =
      "{apiVersion: v1, kind: PersistentVolume, metadata: {name: pv, uid: pvu}, spec: {accessModes: [" +
      mode +
      "], claimRef: {namespace: default, name: c, uid: cu}, csi: {driver: d, volumeHandle: h}}, status: "
      "{phase: Bound}}";
  world.put(kVolumes, volume.c_str());
  world.put(kClaims,
            "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: c, namespace: default, uid: cu, "
            "annotations: {pv.kubernetes.io/bind-completed: 'yes'}}, spec: {volumeName: pv}, status: {phase: "
            "Bound}}");
}
void put_pod(World& world, const std::string& name, const std::string& node = "n1") {
  const std::string text = "{apiVersion: v1, kind: Pod, metadata: {name: " + name +
                           ", namespace: default, uid: " + name + "}, spec: {nodeName: " + node +
                           ", volumes: [{name: v, persistentVolumeClaim: {claimName: "
                           "c}}]}, status: {phase: Running}}";
  world.put(kPods, text.c_str());
}
std::string attached_nodes(World& world) {
  std::set<std::string> nodes;
  for (const auto& each : world.server.all(kAttachments))
    nodes.emplace(api::str(each.json(), "spec.nodeName"));
  return join({nodes.begin(), nodes.end()}, " ");
}
enum class Kubelet { kReportsUse, kFirstRelease };
void put_node(World& world, Kubelet kubelet = Kubelet::kReportsUse) {
  auto node = api::parse_yaml("{metadata: {name: n1}, status: {conditions: [{type: Ready, status: 'True'}]}}")
                  .value();
  if (kubelet == Kubelet::kReportsUse) {
    api::set(node, "metadata.annotations", api::JsonObject{{client::kManagedAttachDetach, "true"}});
    api::set(node, "status.volumesInUse", api::JsonArray{"kubernetes.io/csi/d^h"});
  }
  world.server.put(kNodes, node);
  world.settle();
}
void change(World& world, const api::Gvr& gvr, const std::string& name, const char* path,
            const std::string& yaml) {
  auto json = world.server.find(gvr, api::Key("", name)).json();
  api::set(json, path, api::parse_yaml(yaml).value());
  world.server.put(gvr, json);
  world.settle();
}
void remove_pod(World& world, const char* name) {
  world.server.erase(kPods, api::Key("default", name));
  world.settle();
}
// Lets time pass while the kubelet of n1 renews its lease, or does not.
void pass(World& world, std::chrono::seconds time, bool alive) {
  change(world, kNodes, "n1", "status.conditions",
         alive ? "[{type: Ready, status: 'True'}]" : "[{type: Ready, status: Unknown}]");
  for (int i = 0; i < time.count() / 10; ++i) {
    if (alive) {
      auto lease = api::parse_yaml("{metadata: {name: n1, namespace: kube-node-lease}}").value();
      api::set(lease, "spec.renewTime", api::text(rt::format_micro_time(world.clock.now())));
      world.server.put(kLeases, lease);
    }
    world.clock.advance(10s);
    world.settle(0s);
  }
}
std::size_t count_events(World& world, const char* reason) {
  const auto reasons = world.event_reasons();
  return static_cast<std::size_t>(std::count(reasons.begin(), reasons.end(), reason));
}
constexpr char kAttaches[] =
    "{apiVersion: storage.k8s.io/v1, kind: CSIDriver, metadata: {name: d}, spec: {}}";

}  // namespace

TEST_CASE("a volume is to be attached where pods use it, until the last of them is gone") {
  World world;
  put_storage(world, kAttaches);
  put_pod(world, "a");
  put_pod(world, "b");
  const auto name = client::attachment_name("h", "d", "n1");
  CHECK(name.size() == 4 + 64);
  const auto made = world.server.find(kAttachments, api::Key("", name));
  REQUIRE(made);
  CHECK(api::str(made.json(), "spec.attacher") == "d");
  CHECK(api::str(made.json(), "spec.nodeName") == "n1");
  CHECK(api::str(made.json(), "spec.source.persistentVolumeName") == "pv");
  world.server.erase(kPods, api::Key("default", "a"));
  world.settle();
  CHECK(world.server.find(kAttachments, api::Key("", name)));
  world.server.erase(kPods, api::Key("default", "b"));
  world.settle();
  CHECK_FALSE(world.server.find(kAttachments, api::Key("", name)));
}

TEST_CASE("a node's status lists what is attached to it") {
  World world;
  put_node(world);
  put_storage(world, kAttaches);
  put_pod(world, "a");
  const api::Key key("", client::attachment_name("h", "d", "n1"));
  const auto listed = [&world] {
    return api::list(world.server.find(kNodes, api::Key("", "n1")).json(), "status.volumesAttached");
  };
  CHECK(listed().empty());
  auto attachment = world.server.find(kAttachments, key).json();
  api::set(attachment, "status.attached", true);
  world.server.put(kAttachments, attachment);
  world.settle();
  REQUIRE(listed().size() == 1);
  CHECK(api::str(listed()[0], "name") == "kubernetes.io/csi/d^h");
  change(world, kNodes, "n1", "status.volumesAttached", "[]");  // as when the node registers again
  CHECK(listed().size() == 1);
  remove_pod(world, "a");
  CHECK(listed().size() == 1);
  change(world, kNodes, "n1", "status.volumesInUse", "[]");
  CHECK(listed().empty());
}

TEST_CASE("an attachment that somebody else has made stays") {
  World world;
  put_storage(world, kAttaches);
  world.put(
      kAttachments,
      "{apiVersion: storage.k8s.io/v1, kind: VolumeAttachment, metadata: {name: theirs}, spec: {attacher: d, "
      "nodeName: n1, source: {persistentVolumeName: pv}}}");
  put_pod(world, "a");
  world.server.erase(kPods, api::Key("default", "a"));
  world.settle();
  REQUIRE(world.server.all(kAttachments).size() == 1);
  CHECK(world.server.all(kAttachments).front().name() == "theirs");
}

TEST_CASE("a driver that needs no attaching gets none") {
  World world;
  put_storage(
      world,
      "{apiVersion: storage.k8s.io/v1, kind: CSIDriver, metadata: {name: d}, spec: {attachRequired: false}}");
  put_pod(world, "a");
  CHECK(world.server.all(kAttachments).empty());
}

TEST_CASE("a finished pod gives up its attachment when the node has unmounted the volume") {
  World world;
  put_node(world);
  put_storage(world, kAttaches);
  put_pod(world, "a");
  edit(world, kPods, "a", [](api::Json& pod) { api::set(pod, "status.phase", "Succeeded"); });
  CHECK(attached_nodes(world) == "n1");
  change(world, kNodes, "n1", "status.volumesInUse", "[]");
  CHECK(attached_nodes(world).empty());
}

TEST_CASE(
    "without volumesInUse a finished pod keeps its attachment until its kubelet confirms the deletion") {
  World world;
  put_node(world, Kubelet::kFirstRelease);
  put_storage(world, kAttaches);
  put_pod(world, "a");
  edit(world, kPods, "a", [](api::Json& pod) { api::set(pod, "status.phase", "Failed"); });
  CHECK(attached_nodes(world) == "n1");
  edit(world, kPods, "a", [](api::Json& pod) { api::set(pod, "metadata.deletionGracePeriodSeconds", 30); });
  CHECK(attached_nodes(world) == "n1");
  edit(world, kPods, "a", [](api::Json& pod) { api::set(pod, "metadata.deletionGracePeriodSeconds", 0); });
  CHECK(attached_nodes(world).empty());
}

TEST_CASE("a ReadWriteOnce volume reaches a second node only after the first has detached it") {
  World world;
  put_storage(world, kAttaches);
  put_pod(world, "a", "n1");
  put_pod(world, "b", "n2");
  CHECK(attached_nodes(world) == "n1");
  std::vector<std::string> messages;
  for (const auto& event : world.server.all(kEvents))
    if (event.text_at("reason") == "FailedAttachVolume" && event.text_at("involvedObject.name") == "b")
      messages.emplace_back(event.text_at("message"));
  CHECK(messages ==
        std::vector<std::string>{"Multi-Attach error for volume \"pv\" Volume is already used by pod(s) a"});

  const api::Key first("", client::attachment_name("h", "d", "n1"));
  auto held = world.server.find(kAttachments, first).json();
  api::set(held, "metadata.finalizers", api::JsonArray{"external-attacher/d"});
  world.server.put(kAttachments, held);
  edit(world, kPods, "a", [](api::Json& pod) { api::set(pod, "status.phase", "Succeeded"); });
  REQUIRE(attached_nodes(world) == "n1");
  CHECK(world.server.find(kAttachments, first).deleting());
  world.server.erase(kAttachments, first);
  world.settle();
  CHECK(attached_nodes(world) == "n2");
}

TEST_CASE("nodes that ask for a volume at the same time share it only if its access mode allows that") {
  const auto [mode, count] = GENERATE(table<std::string, std::size_t>(
      {{"ReadWriteOnce", 1}, {"ReadWriteOncePod", 1}, {"ReadWriteMany", 3}, {"ReadOnlyMany", 3}}));
  World world;
  for (const char* name : {"n1", "n2", "n3"}) put_pod(world, name, name);
  put_storage(world, kAttaches, mode);
  CHECK(world.server.all(kAttachments).size() == count);
}

TEST_CASE("a mounted volume stays attached after its pod is deleted by force") {
  World world;
  put_node(world);
  put_storage(world, kAttaches);
  put_pod(world, "a");
  remove_pod(world, "a");
  REQUIRE(attached_nodes(world) == "n1");
  SECTION("for as long as the node is ready") {
    pass(world, 600s, true);
    CHECK(attached_nodes(world) == "n1");
    change(world, kNodes, "n1", "status.volumesInUse", "[]");
  }
  SECTION("for six minutes if the node is not ready") {
    pass(world, 340s, false);
    CHECK(attached_nodes(world) == "n1");
    pass(world, 30s, false);
    CHECK(count_events(world, "ForcedDetach") == 1);
  }
  SECTION("for six minutes after the last pod") {
    pass(world, 340s, true);
    put_pod(world, "b");
    remove_pod(world, "b");
    pass(world, 340s, false);
    CHECK(attached_nodes(world) == "n1");
    pass(world, 30s, false);
  }
  SECTION("for six minutes if the node is deleted") {
    world.server.erase(kNodes, api::Key("", "n1"));
    world.settle();
    CHECK(attached_nodes(world) == "n1");
    world.clock.advance(6min);
    world.settle();
  }
  SECTION("until the node is declared out of service") {
    change(world, kNodes, "n1", "spec.taints",
           "[{key: node.kubernetes.io/out-of-service, effect: NoExecute}]");
  }
  CHECK(attached_nodes(world).empty());
}

TEST_CASE("the silence of a kubelet that does not report volumesInUse is no proof of an unmount") {
  World world;
  put_node(world, Kubelet::kFirstRelease);
  put_storage(world, kAttaches);
  put_pod(world, "a");
  remove_pod(world, "a");
  REQUIRE(attached_nodes(world) == "n1");
  SECTION("a node that stays ready has seen the deletion") {
    pass(world, 70s, true);
  }
  SECTION("a node that is not ready has six minutes") {
    pass(world, 340s, false);
    CHECK(attached_nodes(world) == "n1");
    pass(world, 30s, false);
  }
  SECTION("an upgraded kubelet has time to write its list") {
    pass(world, 100s, false);
    change(world, kNodes, "n1", "metadata.annotations",
           "{" + std::string(client::kManagedAttachDetach) + ": 'true'}");
    CHECK(attached_nodes(world) == "n1");
    pass(world, 70s, true);
  }
  CHECK(attached_nodes(world).empty());
}

TEST_CASE("a pod is told how the attachment of its volume went") {
  World world;
  put_storage(world, kAttaches);
  put_pod(world, "a");
  const auto name = client::attachment_name("h", "d", "n1");
  change(world, kAttachments, name, "status", "{attached: false, attachError: {message: no such disk}}");
  CHECK(count_events(world, "FailedAttachVolume") == 1);
  CHECK(count_events(world, "SuccessfulAttachVolume") == 0);
  change(world, kAttachments, name, "status", "{attached: true}");
  CHECK(count_events(world, "SuccessfulAttachVolume") == 1);
}

TEST_CASE("attachments follow a CSIDriver that comes and goes") {
  World world;
  put_node(world);
  change(world, kNodes, "n1", "status.volumesInUse", "[]");
  put_storage(world, "{metadata: {name: d}, spec: {attachRequired: false}}");
  put_pod(world, "a");
  world.server.erase(kDrivers, api::Key("", "d"));
  world.settle();
  CHECK(attached_nodes(world) == "n1");
  world.put(kDrivers, "{metadata: {name: d}, spec: {attachRequired: false}}");
  CHECK(attached_nodes(world).empty());
}

TEST_CASE("a volume is not attached for a claim that it is not bound to") {
  World world;
  put_storage(world, kAttaches);
  change(world, kVolumes, "pv", "spec.claimRef.uid", "former");
  put_pod(world, "a");
  CHECK(attached_nodes(world).empty());
}

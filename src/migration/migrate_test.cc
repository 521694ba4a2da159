#include <catch2/catch.hpp>

#include "at_rest.h"
#include "changes.h"
#include "cluster.h"
#include "message.h"
#include "mk/api/protobuf.h"
#include "mk/base/strings.h"
#include "mk/store/packing.h"
#include "objects.h"
#include "selection.h"

using namespace mk;

namespace {

migration::K3sObject object_of(const std::string& key, const std::string& yaml) {
  const auto json = api::parse_yaml(yaml);
  REQUIRE(json.ok());
  auto read = migration::read_k3s_object(key, api::to_json(*json));
  REQUIRE(read.ok());
  REQUIRE(read->has_value());
  return std::move(**read);
}

std::string metadata(const std::string& name, const std::string& more = "") {
  return "metadata: {name: " + name + ", namespace: kube-system, uid: " + name + more + "}";
}

std::string made_by(const std::string& addon) {
  return ", annotations: {objectset.rio.cattle.io/owner-gvk: 'k3s.cattle.io/v1, Kind=Addon', "
         "objectset.rio.cattle.io/owner-name: " +
         addon + "}";
}

}  // namespace

TEST_CASE("objects are read in the form and the version in which they were stored") {
  const auto json = api::parse_yaml(
      "{apiVersion: batch/v1, kind: CronJob, metadata: {name: nightly, namespace: shop}, spec: {schedule: "
      "'0 0 * * *'}}");
  std::string stored = api::encode_protobuf(api::Object(*json)).value();
  // As a cluster had it that was there before batch/v1: the same fields behind another version.
  migration::Message envelope;
  REQUIRE(envelope.read(std::string_view(stored).substr(4)));
  const std::string type =
      migration::message_field(1, "batch/v1beta1") + migration::message_field(2, "CronJob");
  const std::string older = std::string("k8s\0", 4) + migration::message_field(1, type) +
                            migration::message_field(2, envelope.bytes[2]);
  for (const auto& value : {stored, older}) {
    const auto read = migration::read_k3s_object("/registry/cronjobs/shop/nightly", value);
    REQUIRE(read.ok());
    REQUIRE(read->has_value());
    CHECK((*read)->is("cronjobs.batch"));
    CHECK((*read)->text("apiVersion") == "batch/v1");
    CHECK((*read)->text("spec.schedule") == "0 0 * * *");
  }
}

TEST_CASE("what is no object is passed over, and what mk does not have is named") {
  CHECK_FALSE(migration::read_k3s_object("/bootstrap/0123", "junk")->has_value());
  CHECK_FALSE(migration::read_k3s_object("/registry/masterleases/10.0.0.1", "junk")->has_value());
  CHECK_FALSE(migration::read_k3s_object("/registry/ranges/serviceips", "junk")->has_value());
  CHECK(migration::read_k3s_object("/registry/pods/a/b", "junk").error().is(Reason::kInvalid));
  CHECK(migration::read_k3s_object("/registry/pods/a/b", std::string("k8s\0\xff", 5))
            .error()
            .is(Reason::kInvalid));
  const auto unknown = migration::read_k3s_object(
      "/registry/podpresets/a/b",
      R"({"apiVersion":"settings.k8s.io/v1alpha1","kind":"PodPreset","metadata":{"name":"b"}})");
  REQUIRE(unknown.error().is(Reason::kNotFound));
  CHECK(unknown.error().message() == "PodPreset (settings.k8s.io/v1alpha1)");
  const auto changed = migration::read_k3s_object(
      "/registry/horizontalpodautoscalers/a/b",
      R"({"apiVersion":"autoscaling/v2beta1","kind":"HorizontalPodAutoscaler","metadata":{"name":"b"}})");
  CHECK(changed.error().is(Reason::kNotFound));
  const auto lamp =
      object_of("/registry/example.com/lamps/shop/door",
                "{apiVersion: example.com/v1, kind: Lamp, metadata: {name: door, namespace: shop}}");
  CHECK(lamp.is("lamps.example.com"));
}

TEST_CASE("only the key of the health check is skipped, not groups that begin like it") {
  CHECK_FALSE(migration::read_k3s_object("/registry/health", "junk")->has_value());
  CHECK(object_of("/registry/healthcare.example.com/wards/shop/a",
                  "{apiVersion: healthcare.example.com/v1, kind: Ward, metadata: {name: a, namespace: shop}}")
            .is("wards.healthcare.example.com"));
}

TEST_CASE("what k3s installed goes with all that belongs to it, and people's own stays") {
  std::vector<migration::K3sObject> all;
  const auto add = [&all](const std::string& key, const std::string& yaml) {
    all.push_back(object_of("/registry/" + key, yaml));
  };
  add("deployments/x",
      "{apiVersion: apps/v1, kind: Deployment, " + metadata("coredns", made_by("coredns")) + "}");
  add("replicasets/x", "{apiVersion: apps/v1, kind: ReplicaSet, " +
                           metadata("coredns-1", ", ownerReferences: [{uid: coredns}]") + "}");
  add("pods/x", "{apiVersion: v1, kind: Pod, " +
                    metadata("coredns-1-a", ", ownerReferences: [{uid: coredns-1}]") + "}");
  add("services/x", "{apiVersion: v1, kind: Service, " + metadata("kube-dns", made_by("coredns")) + "}");
  add("endpoints/x", "{apiVersion: v1, kind: Endpoints, " + metadata("kube-dns") + "}");
  add("classes/x", "{apiVersion: storage.k8s.io/v1, kind: StorageClass, " +
                       metadata("local-path", made_by("local-storage")) + "}");
  add("configmaps/x", "{apiVersion: v1, kind: ConfigMap, " + metadata("flag", made_by("flag")) + "}");
  add("deployments/y", "{apiVersion: apps/v1, kind: Deployment, " + metadata("web") + "}");
  migration::Selection selection;
  for (const auto& object : all) selection.see(object);
  selection.settle();
  std::vector<std::string> left;
  for (auto& object : all)
    if (selection.take(object)) left.push_back(object.name());
  CHECK(left == std::vector<std::string>{"local-path", "flag", "web"});
  CHECK(selection.components() == std::set<std::string>{"CoreDNS"});
  CHECK(selection.idle().empty());
}

TEST_CASE("the claims of what k3s installed are kept, with no owner that is left out") {
  const std::string release =
      ", annotations: {meta.helm.sh/release-name: traefik, meta.helm.sh/release-namespace: kube-system";
  std::vector<migration::K3sObject> all;
  const auto add = [&all](const std::string& kind, const std::string& meta) {
    all.push_back(
        object_of("/registry/helm.cattle.io/helmcharts/kube-system/x", "{" + kind + ", " + meta + "}"));
  };
  add("apiVersion: helm.cattle.io/v1, kind: HelmChart", metadata("traefik", made_by("traefik")));
  add("apiVersion: apps/v1, kind: StatefulSet", metadata("proxy", release + "}"));
  add("apiVersion: v1, kind: PersistentVolumeClaim", metadata("acme", release + "}"));
  add("apiVersion: v1, kind: PersistentVolumeClaim", metadata("data-0", ", ownerReferences: [{uid: proxy}]"));
  add("apiVersion: v1, kind: Secret", metadata("wanted", release + ", helm.sh/resource-policy: keep}"));
  migration::Selection selection;
  for (const auto& object : all) selection.see(object);
  selection.settle();
  std::vector<std::string> left;
  for (auto& object : all)
    if (selection.take(object) && api::list(object.json, "metadata.ownerReferences").empty())
      left.push_back(object.name());
  CHECK(left == std::vector<std::string>{"acme", "data-0", "wanted"});
  REQUIRE(selection.idle().size() == 3);
  CHECK_THAT(selection.idle().front(), Catch::Contains("PersistentVolumeClaim kube-system/acme of Traefik"));
}

TEST_CASE("an object says in mk's words what mk does in its own way") {
  auto volume = object_of("/registry/persistentvolumes/a",
                          "{apiVersion: v1, kind: PersistentVolume, metadata: {name: a, annotations: "
                          "{pv.kubernetes.io/provisioned-by: "
                          "rancher.io/local-path}}, spec: {nodeAffinity: {required: {nodeSelectorTerms: "
                          "[{matchExpressions: [{key: "
                          "kubernetes.io/hostname, operator: In, values: [edge]}]}]}}}}");
  migration::change_for_mk(volume, false);
  CHECK(volume.label("mk.io/local-path-node") == "edge");
  CHECK(api::strings(volume.json, "metadata.finalizers") == std::vector<std::string>{"mk.io/local-path"});

  auto password = object_of("/registry/secrets/a", "{apiVersion: v1, kind: Secret, immutable: true, " +
                                                       metadata("edge.node-password.k3s") + "}");
  migration::change_for_mk(password, false);
  CHECK(password.name() == "edge.node-password.mk");
  CHECK(api::find(password.json, "immutable") == nullptr);

  const std::string service =
      "{apiVersion: v1, kind: Service, metadata: {name: a, namespace: b, finalizers: "
      "[service.kubernetes.io/load-balancer-cleanup, mine]}, status: {loadBalancer: {ingress: [{ip: "
      "1.2.3.4}]}}}";
  auto balanced = object_of("/registry/services/a", service),
       others = object_of("/registry/services/a", service);
  migration::change_for_mk(balanced, true);
  migration::change_for_mk(others, false);
  CHECK(api::list(balanced.json, "status.loadBalancer.ingress").empty());
  CHECK(api::strings(balanced.json, "metadata.finalizers") == std::vector<std::string>{"mine"});
  CHECK(api::list(others.json, "status.loadBalancer.ingress").size() == 1);
}

TEST_CASE("a Service of IPv4 and IPv6 keeps both") {
  auto both = object_of(
      "/registry/services/a",
      "{apiVersion: v1, kind: Service, metadata: {name: a, namespace: b}, spec: {clusterIP: '2001:db8::1', "
      "clusterIPs: ['2001:db8::1', 10.43.0.7], ipFamilies: [IPv6, IPv4], ipFamilyPolicy: RequireDualStack}}");
  const auto before = both.json;
  migration::change_for_mk(both, false);
  CHECK(both.json == before);
}

TEST_CASE("a value that cannot be decrypted says why") {
  const auto keys = migration::AtRest::parse(
      "{resources: [{resources: [secrets], providers: [{aescbc: {keys: [{name: one, secret: " +
      base64_encode(std::string(32, 'k')) + "}]}}, {identity: {}}]}]}");
  REQUIRE(keys.ok());
  CHECK(keys->open("/registry/secrets/a/b", "plain").value_or("") == "plain");
  for (const auto& [value, why] : {std::pair("k8s:enc:aescbc:v1:two:x", "\"two\""),
                                   {"k8s:enc:aescbc:v1:one:x", "does not open it"},
                                   {"k8s:enc:kms:v2:x:y", "key management"},
                                   {"k8s:enc:what", "does not know"}}) {
    const auto opened = keys->open("/registry/secrets/a/b", value);
    REQUIRE(!opened.ok());
    CHECK(opened.error().message().find(why) != std::string::npos);
    CHECK(opened.error().message().find("/registry/secrets/a/b") != std::string::npos);
  }
}

TEST_CASE("the name of a rotated encryption key contains colons") {
  const auto keys = migration::AtRest::parse(
      "{resources: [{providers: [{aescbc: {keys: [{name: 'key-2026-03-01T10:20:30+01:00', secret: " +
      base64_encode(std::string(32, 'k')) +
      "}, {name: key-2026-03-01T10, secret: " + base64_encode(std::string(32, 'x')) + "}]}}]}]}");
  REQUIRE(keys.ok());
  // The IV and the output of `openssl enc -aes-256-cbc`.
  const std::string sealed = *base64_decode("aWlpaWlpaWlpaWlpaWlpab33TlOjV6sU7pZHywzEzMw=");
  CHECK(keys->open("/registry/secrets/a/b", "k8s:enc:aescbc:v1:key-2026-03-01T10:20:30+01:00:" + sealed)
            .value_or("") == "the secret");
}

TEST_CASE("a CronJob from k3s keeps running in local time") {
  struct OneCronJob : migration::K3sStore {
    Result<void> each(const Take& take) override {
      return take(
          {"/registry/cronjobs/shop/nightly", 1, 1,
           R"({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "nightly", "namespace": "shop"}})"});
    }
    const char* kind() const override { return "test"; }
  } from;
  const auto cluster = migration::read_cluster(from, migration::AtRest());
  REQUIRE(cluster.ok());
  REQUIRE(cluster->changes.size() == 2);
  CHECK(cluster->changes[1].key == "migrations//cronjob-time-zones");
  const auto stored = store::unpack(cluster->changes[0].value);
  REQUIRE(stored.ok());
  CHECK(stored->view().find("annotations") == std::string_view::npos);
}

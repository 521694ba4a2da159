#include <catch2/catch.hpp>
#include <random>

#include "mk/api/volume_matching.h"
#include "mk/base/strings.h"
#include "mk/volumes/local_path.h"
#include "mk/volumes/location.h"
#include "mk/volumes/mirrored.h"

using namespace mk;
using namespace mk::volumes;
using namespace mk::api::volume;

namespace {

constexpr char kClaim[] =
    "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, namespace: default, uid: u1}, "
    "spec: "
    "{storageClassName: local-path, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}, "
    "status: {phase: Pending}}";
constexpr char kNode[] =
    "{apiVersion: v1, kind: Node, metadata: {name: n1, labels: {kubernetes.io/hostname: host1}, annotations: "
    "{mk.io/local-path-folder: /data/storage}}, "
    "status: {conditions: [{type: Ready, status: 'True'}], nodeInfo: {kubeletVersion: v1.37.3+mk.2}}}";

api::Object object(const std::string& text) {
  return api::Object(api::parse_yaml(text).value());
}
api::Object class_with(const api::JsonObject& parameters) {
  auto json = localpath::storage_class().json();
  api::set(json, "parameters", parameters);
  return api::Object(json);
}
// The path, or the refusal.
std::string planned_path(const api::JsonObject& parameters, const std::string& config = "{}",
                         const std::string& note = "x") {
  auto json = object(kClaim).json();
  api::set(json, "metadata.annotations", api::JsonObject{{"note", note}, {"example.com/dir", "films"}});
  const api::Object map(api::Json(api::JsonObject{{"data", api::JsonObject{{"config.json", config}}}}));
  const auto plan = localpath::plan_volume(api::Object(json), class_with(parameters), object(kNode), map);
  return plan.ok() ? std::string(api::str(plan->json(), "spec.local.path"))
                   : "refused: " + plan.error().message();
}
bool refused(const std::string& path, const char* why) {
  return path.starts_with("refused: ") && path.find(why) != std::string::npos;
}

}  // namespace

TEST_CASE("a local volume is planned on the node, and what no directory can be is refused") {
  const auto node = object(kNode);
  const api::Object storage_class(localpath::storage_class());
  const auto plan = localpath::plan_volume(object(kClaim), storage_class, node);
  REQUIRE(plan.ok());
  CHECK(api::str(plan->json(), "metadata.name") == "pvc-u1");
  CHECK(api::str(plan->json(), "spec.local.path") == "/data/storage/pvc-u1_default_data");
  CHECK(api::str(plan->json(), "spec.capacity.storage") == "1Gi");
  CHECK(api::str(plan->json(), "spec.persistentVolumeReclaimPolicy") == "Delete");
  CHECK(api::to_json(*api::find(plan->json(), "spec.nodeAffinity")).find("host1") != std::string::npos);
  const auto refusal = [&](const char* path, api::Json value) {
    auto json = object(kClaim).json();
    api::set(json, path, std::move(value));
    return localpath::plan_volume(api::Object(json), storage_class, node);
  };
  CHECK_FALSE(refusal("spec.accessModes", api::JsonArray{"ReadWriteMany"}).ok());
  CHECK_FALSE(refusal("spec.volumeMode", "Block").ok());
  CHECK_FALSE(refusal("spec.selector", api::JsonObject{}).ok());
  const auto nowhere =
      localpath::plan_volume(object(kClaim), storage_class, object("{metadata: {name: n2}}"));
  REQUIRE_FALSE(nowhere.ok());
  CHECK(nowhere.error().is(Reason::kServiceUnavailable));
}

TEST_CASE("nodePath must be the node's folder or be listed for the node") {
  const std::string everywhere = R"({"node": "DEFAULT_PATH_FOR_NON_LISTED_NODES", "paths": ["/mnt/hdd/"]})";
  const std::string config = R"({"nodePathMap": [)" + everywhere + "]}";
  CHECK(planned_path({{"nodePath", "/mnt//hdd"}}, config) == "/mnt/hdd/pvc-u1_default_data");
  CHECK(planned_path({{"nodePath", "/data/storage/"}}) == "/data/storage/pvc-u1_default_data");
  CHECK(planned_path({{"nodePath", "/mnt/hdd"}}, R"({"storageClassConfigs": {"local-path": )" + config +
                                                     "}}") == "/mnt/hdd/pvc-u1_default_data");
  for (const char* path : {"/etc", "/mnt/hdd/below", "/mnt"})
    CHECK(refused(planned_path({{"nodePath", path}}, config), "nodePathMap"));
  for (const char* path : {"/", "mnt/hdd", "/mnt/hdd/../hdd"})
    CHECK(refused(planned_path({{"nodePath", path}}, config), "absolute path"));
  CHECK(refused(planned_path({{"nodePath", "/mnt/hdd"}},
                             R"({"nodePathMap": [{"node": "n1", "paths": []}, )" + everywhere + "]}"),
                "nodePathMap"));
  CHECK(refused(planned_path({{"nodePath", "/mnt/hdd"}}, "{"), "config.json"));
  CHECK(refused(planned_path({{"userPattern", "1"}}), "not supported"));
}

TEST_CASE("pathPattern names the directory of a claim") {
  const std::string prefix = "{{ .PVC.Namespace }}/{{.PVC.Name}}/";
  const auto path = [](const std::string& pattern) { return planned_path({{"pathPattern", pattern}}); };
  CHECK(path(prefix) == "/data/storage/default/data");
  CHECK(path(prefix + " {{- .PVName -}} \n") == "/data/storage/default/data/pvc-u1");
  CHECK(path(prefix + R"({{ index .PVC.Annotations "example.com/dir" }}-{{ .PVC.Annotations.note }})") ==
        "/data/storage/default/data/films-x");
  CHECK(refused(path("{{ .PVC.Name }}"), "must start with"));
  CHECK(planned_path({{"pathPattern", "/{{ .PVC.Name }}"}, {"allowUnsafePathPattern", "true"}}) ==
        "/data/storage/data");
  CHECK(refused(path(prefix + "../other"), "\"..\""));
  CHECK(refused(path(prefix + "{{ .PVC.Labels.none }}"), "no value"));
  CHECK(refused(path(prefix + "{{ .PVC.Name | upper }}"), "not supported"));
  CHECK(refused(path(prefix + "{{ .PVName"), "not closed"));
  auto json = object(kClaim).json();
  api::set(json, "metadata.name", api::text(std::string(253, 'a')));
  CHECK(localpath::directory_of(api::Object(json), class_with({})).value().size() == 255);
}

TEST_CASE("no pattern and no annotation leads outside the base directory") {
  const std::vector<std::string> pieces{"..",
                                        ".",
                                        "/",
                                        "/",
                                        "a",
                                        " ",
                                        "{{",
                                        "}}",
                                        "- ",
                                        " -",
                                        "\"",
                                        "index ",
                                        "{{ .PVC.Annotations.note }}",
                                        ".PVName",
                                        std::string(1, '\0')};
  std::mt19937 random(37);
  const auto text = [&] {
    std::string out;
    for (auto left = 1 + random() % 6; left > 0; --left) out += pieces[random() % pieces.size()];
    return out;
  };
  int accepted = 0;
  for (int i = 0; i < 3000; ++i) {
    const std::string pattern = text(), note = text();
    const std::string path =
        planned_path({{"pathPattern", pattern}, {"allowUnsafePathPattern", "true"}}, "{}", note);
    if (path.starts_with("refused: ")) continue;
    ++accepted;
    CAPTURE(pattern, note, path);
    REQUIRE(path.starts_with("/data/storage/"));
    for (const auto name : split(std::string_view(path).substr(1), '/'))
      REQUIRE((!name.empty() && name != "." && name != ".." && name.find('\0') == std::string::npos));
  }
  CHECK(accepted > 300);
}

TEST_CASE("only the packaged class of the first release is upgraded") {
  const std::string first =
      "{metadata: {name: local-path, labels: {app.kubernetes.io/managed-by: mk}, annotations: "
      "{defaultVolumeType: hostPath}}";
  const auto newer = localpath::upgraded(object(first + "}"));
  REQUIRE(newer);
  CHECK(api::flag(newer.json(), "allowVolumeExpansion"));
  CHECK(api::str(newer.json(), "metadata.annotations.defaultVolumeType") == "local");
  CHECK_FALSE(localpath::upgraded(object(first + ", allowVolumeExpansion: true}")));
  CHECK_FALSE(localpath::upgraded(object("{metadata: {name: local-path}}")));
}

TEST_CASE("enforceCapacity marks a volume for a quota") {
  const auto plan = [](const std::string& value, const std::string& node) {
    const auto storage_class =
        object("{metadata: {name: c}, provisioner: rancher.io/local-path, parameters: {enforceCapacity: '" +
               value + "'}}");
    return localpath::plan_volume(object(kClaim), storage_class, object(node));
  };
  CHECK(plan("true", kNode).value().annotation(kLocalPathQuota) == "true");
  CHECK(plan("false", kNode).value().annotation(kLocalPathQuota).empty());
  CHECK(plan("yes", kNode).error().is(Reason::kInvalid));
}

TEST_CASE("a class passes trashRetention on to its volumes, and no pathPattern names the trash") {
  const auto with = [](const std::string& parameters) {
    return object("{metadata: {name: c}, parameters: {" + parameters + "}}");
  };
  const auto plan = [&](const std::string& parameters) {
    return volumes::localpath::plan_volume(object(kClaim), with(parameters), object(kNode));
  };
  CHECK(plan("trashRetention: 1h").value().annotation("mk.io/trash-retention") == "1h");
  CHECK(plan("trashRetention: 1h").value().annotation("mk.io/local-path-folder").empty());
  CHECK(plan("trashRetention: soon").error().is(Reason::kInvalid));
  CHECK(plan("allowUnsafePathPattern: 'true', pathPattern: a/.MK-trash/b").error().is(Reason::kInvalid));
  CHECK(volumes::mirrored::check_claim(object(kClaim), with("trashRetention: '0'")).ok());
  CHECK_FALSE(volumes::mirrored::check_claim(object(kClaim), with("trashRetention: ''")).ok());
  CHECK(volumes::mirrored::plan_volume(object(kClaim), with("trashRetention: '0'"), "a")
            .annotation("mk.io/trash-retention") == "0");
}

TEST_CASE("a class without nodePath follows local-path-config") {
  const auto config = [](const std::string& paths) {
    return R"({"nodePathMap": [{"node": "DEFAULT_PATH_FOR_NON_LISTED_NODES", "paths": [)" + paths + "]}]}";
  };
  CHECK(planned_path({}, config(R"("/mnt/ssd/")")) == "/mnt/ssd/pvc-u1_default_data");
  for (const char* paths : {"", R"("/mnt/ssd", "/data/storage")", R"("/var/lib/rancher/k3s/storage")"})
    CHECK(planned_path({}, config(paths)) == "/data/storage/pvc-u1_default_data");
  const api::Object map(api::Json(
      api::JsonObject{{"data", api::JsonObject{{"config.json", config(R"("/mnt/hdd", "/mnt/ssd")")}}}}));
  CHECK(localpath::plan_volume(object(kClaim), class_with({}), object(kNode), map,
                               {class_with({{"nodePath", "/mnt/hdd"}})})
            ->text_at("spec.local.path") == "/mnt/ssd/pvc-u1_default_data");
}

TEST_CASE("a retained volume belongs to the namespace for which it was made") {
  const api::Object space = object("{metadata: {uid: new, creationTimestamp: '2027-01-02T00:00:00Z'}}");
  const auto is_foreign = [&space](const std::string& metadata) {
    return localpath::is_of_earlier_namespace(object("{metadata: {" + metadata + "}}"), space);
  };
  CHECK(is_foreign("annotations: {mk.io/namespace-uid: old}"));
  CHECK_FALSE(is_foreign("annotations: {mk.io/namespace-uid: new}"));
  CHECK(is_foreign("creationTimestamp: '2027-01-01T00:00:00Z'"));
  CHECK_FALSE(is_foreign("creationTimestamp: '2027-01-02T00:00:00Z'"));
}

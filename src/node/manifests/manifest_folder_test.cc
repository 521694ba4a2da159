#include "manifests/manifest_folder.h"

#include <catch2/catch.hpp>
#include <filesystem>

#include "mk/api/volume_matching.h"
#include "mk/base/files.h"
#include "mk/base/temp_dir.h"
#include "mk/client/fake_client.h"
#include "mk/rt/group.h"
#include "mk/rt/loop.h"

using namespace mk;
using namespace mk::node;

namespace {

const api::Gvr kDefinitions{"apiextensions.k8s.io", "v1", "customresourcedefinitions"};

struct Folder {
  TempDir dir;
  rt::Loop loop;
  rt::ManualClock clock;
  rt::BlockingPool pool{1};
  client::FakeClient client{clock};
  ManifestFolder manifests{clock, pool, client, {dir.path()}, dir.path() + "/site.env"};

  void write(const std::string& name, const std::string& text) {
    REQUIRE(write_file(dir.path() + "/" + name, text).ok());
  }
  bool has(const std::string& ns, const std::string& name) const {
    return static_cast<bool>(client.find(api::resources::kConfigMaps, api::Key(ns, name)));
  }
  std::string record() const {
    const auto found = client.find(api::resources::kConfigMaps, api::Key("kube-system", "mk-manifests"));
    return found ? api::to_json(found.json()) : "";
  }

  // Lets time pass until it holds.
  rt::Task<bool> soon(std::function<bool()> condition) {
    for (int i = 0; i < 2000 && !condition(); ++i) {
      clock.advance(std::chrono::seconds(1));
      co_await pool.run([] {});
      co_await rt::when_idle();
    }
    co_return condition();
  }

  void run(const std::function<rt::Task<>()>& body) {
    const auto whole = [&]() -> rt::Task<> {
      rt::Group group(co_await rt::this_executor());
      group.spawn("manifests", manifests.run());
      co_await body();
      co_await group.stop();
    };
    rt::run_until_done(loop, whole());
  }
};

std::string config(const std::string& name, const std::string& more = "") {
  return "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: " + name + more + "}\n---\n";
}

// The finding about kept objects as its reader sees it, or "".
std::string kept_report() {
  for (const Finding& each : open_problems())
    if (each.reason == "ManifestObjectsKept") return each.what + "; " + render(each.advice, {}).command;
  return "";
}

}  // namespace

TEST_CASE("manifests are applied at the start and when they change, and lose what a file loses",
          "[manifests]") {
  Folder folder;
  folder.write("a.yaml", config("one") + config("two", ", namespace: shop"));
  folder.write("left.yaml", config("left"));
  folder.write("left.yaml.skip", "");
  folder.write("notes.txt", "no manifest");
  folder.run([&]() -> rt::Task<> {
    CHECK(co_await folder.soon([&] { return folder.has("default", "one") && folder.has("shop", "two"); }));
    CHECK(co_await folder.soon(
        [&] { return folder.record().find("v1 ConfigMap shop/two") != std::string::npos; }));
    CHECK_FALSE(folder.has("default", "left"));

    folder.write("a.yaml", config("one") + config("three"));
    CHECK(co_await folder.soon([&] { return folder.has("default", "three") && !folder.has("shop", "two"); }));
    CHECK(folder.has("default", "one"));

    REQUIRE(remove_tree(folder.dir.path() + "/a.yaml").ok());  // what it had stays
    folder.write("b.json",
                 R"({"apiVersion": "v1", "kind": "List", "items": [{"apiVersion": "v1", "kind": "ConfigMap",
                               "metadata": {"name": "four"}}]})");
    CHECK(co_await folder.soon([&] { return folder.has("default", "four"); }));
    CHECK(folder.has("default", "one"));
  });
}

TEST_CASE("an object that moves to another file is not deleted", "[manifests]") {
  const std::string target = GENERATE("a.yaml", "c.yaml");
  Folder folder;
  folder.write("b.yaml", config("moved") + config("dropped"));
  folder.run([&]() -> rt::Task<> {
    CHECK(co_await folder.soon([&] { return folder.record().find("default/dropped") != std::string::npos; }));
    const auto uid = [&] {
      const auto found = folder.client.find(api::resources::kConfigMaps, api::Key("default", "moved"));
      return found ? std::string(found.uid()) : "none";
    };
    const std::string before = uid();
    folder.write(target, config("moved"));
    folder.write("b.yaml", config("new"));
    CHECK(co_await folder.soon([&] {
      return folder.record().find(target) != std::string::npos && !folder.has("default", "dropped");
    }));
    CHECK(uid() == before);
  });
}

TEST_CASE(
    "a linked manifest is recorded under the link's name, and follows a target of the same size and time",
    "[manifests]") {
  namespace fs = std::filesystem;
  Folder folder;
  const TempDir store;
  const std::string link = folder.dir.path() + "/linked/a.yaml";
  const auto link_to = [&](const std::string& name) {
    const std::string target = store.path() + "/" + name;
    CHECK(write_file(target, config(name)).ok());
    fs::last_write_time(target, fs::last_write_time(folder.dir.path()));
    fs::remove(link);
    fs::create_symlink(target, link);
  };
  fs::create_directory(folder.dir.path() + "/linked");
  link_to("one");
  folder.run([&]() -> rt::Task<> {
    CHECK(co_await folder.soon(
        [&] { return folder.record().find("\"linked_2fa.yaml\"") != std::string::npos; }));
    link_to("two");
    CHECK(
        co_await folder.soon([&] { return folder.has("default", "two") && !folder.has("default", "one"); }));
  });
}

TEST_CASE("a file that cannot be applied says why, and is tried again", "[manifests]") {
  Folder folder;
  folder.write("shop.yaml",
               "apiVersion: example.com/v1\nkind: Shop\nmetadata: {name: s}\n---\n" + config("beside"));
  folder.run([&]() -> rt::Task<> {
    CHECK(co_await folder.soon(
        [&] { return folder.record().find("no matches for kind") != std::string::npos; }));
    CHECK(folder.has("default", "beside"));
    folder.client.put(kDefinitions,
                      api::parse_yaml("{apiVersion: apiextensions.k8s.io/v1, kind: "
                                      "CustomResourceDefinition, metadata: {name: shops.example.com}, "
                                      "spec: {group: example.com, scope: Cluster, names: {plural: shops, "
                                      "kind: Shop}, versions: [{name: v1, served: true, storage: true}]}, "
                                      "status: {acceptedNames: {plural: shops, kind: Shop}, conditions: "
                                      "[{type: Established, status: 'True'}]}}")
                          .value());
    CHECK(co_await folder.soon([&] { return folder.record().find("error") == std::string::npos; }));
    CHECK(folder.client.find({"example.com", "v1", "shops"}, api::Key("", "s")));

    folder.write("shop.yaml", "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: \"beside\n");
    CHECK(co_await folder.soon([&] { return folder.record().find("error") != std::string::npos; }));
    CHECK(folder.has("default", "beside"));  // nobody knows what the file was to say
  });
}

TEST_CASE("a set is applied in the order of need, and not at all if the dry run of one object fails",
          "[manifests]") {
  Folder folder;
  folder.write("a.yaml",
               "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web, namespace: n}}\n---\n" +
                   config("c", ", namespace: n, labels: {a: c}"));
  folder.write("b.yaml", "{apiVersion: v1, kind: Namespace, metadata: {name: n}}\n");
  const std::string bad = GENERATE(config("refused"), config("c", ", namespace: n, labels: {a: b}"),
                                   "{apiVersion: app/v1, kind: Deployment, metadata: {name: a}}",
                                   "{apiVersion: v1, kind: ConfigMap, metdata: {name: a}}",
                                   config("$(mk.site.MISSING)"), "apiVersion: v1\nkind: [");
  folder.write("c.yaml", bad);
  folder.client.intercept = [](const client::FakeClient::Action& action) {
    return action.key.name == "refused" ? Error(Reason::kInvalid, "no") : ok();
  };
  folder.run([&]() -> rt::Task<> {
    CHECK(co_await folder.soon([&] { return folder.record().find("error") != std::string::npos; }));
    CHECK(folder.client.all(api::resources::kNamespaces).empty());
    CHECK_FALSE(folder.has("n", "c"));
    folder.write("c.yaml.skip", "");
    CHECK(co_await folder.soon([&] { return !folder.client.all(api::resources::kDeployments).empty(); }));
    const auto version = [&](const api::Gvr& resource, const api::Key& key) {
      return std::stoi(std::string(folder.client.find(resource, key).resource_version()));
    };
    CHECK(version(api::resources::kNamespaces, {"", "n"}) < version(api::resources::kConfigMaps, {"n", "c"}));
    CHECK(version(api::resources::kConfigMaps, {"n", "c"}) <
          version(api::resources::kDeployments, {"n", "web"}));
  });
}

TEST_CASE("an applied set is healthy when its workloads have rolled out and no Job has failed",
          "[manifests]") {
  struct Row {
    api::Gvr resource;
    std::string kind, unready, ready;
  };
  using namespace api::resources;
  const Row row = GENERATE(
      Row{kDeployments, "Deployment", "spec: {}",
          "status: {observedGeneration: 9, updatedReplicas: 1, availableReplicas: 1}"},
      Row{kStatefulSets, "StatefulSet", "spec: {}", "spec: {updateStrategy: {type: OnDelete}}"},
      Row{kDaemonSets, "DaemonSet", "status: {desiredNumberScheduled: 1}", "status: {observedGeneration: 9}"},
      Row{kJobs, "Job", "status: {conditions: [{type: Failed, status: 'True'}]}", "status: {ready: 1}"},
      Row{kJobs, "Job", "status: {active: 1}", "status: {conditions: [{type: Complete, status: 'True'}]}"},
      Row{kPods, "Pod", "status: {phase: Running}", "status: {conditions: [{type: Ready, status: 'True'}]}"});
  const std::string head = "apiVersion: " + row.resource.api_version() + "\nkind: " + row.kind +
                           "\nmetadata: {name: a, namespace: default}\n";
  Folder folder;
  folder.write("a.yaml", head);
  folder.run([&]() -> rt::Task<> {
    CHECK_FALSE(co_await folder.soon([&] { return folder.record().find("error") != std::string::npos; }));
    for (const std::string& fields : {row.unready, row.ready}) {
      folder.client.put(row.resource, api::parse_yaml(head + fields).value());
      const auto standing = co_await folder.manifests.standing();
      CHECK(standing.value().is_healthy() == (fields == row.ready));
    }
  });
}

TEST_CASE("an object that somebody has created in place of an applied one is not deleted", "[manifests]") {
  Folder folder;
  folder.write("a.yaml", config("one") + config("two"));
  folder.run([&]() -> rt::Task<> {
    CHECK(co_await folder.soon([&] { return folder.has("default", "two"); }));
    folder.client.put(
        api::resources::kConfigMaps,
        api::parse_yaml("metadata: {name: two, namespace: default, managedFields: [{manager: helm}]}")
            .value());
    folder.write("a.yaml", config("one"));
    CHECK(co_await folder.soon([&] { return !kept_report().empty(); }));
    CHECK(folder.has("default", "two"));
  });
}

TEST_CASE("a file without objects deletes nothing, and is reported until it has some", "[manifests]") {
  const std::string nothing =
      GENERATE("", " \n\n", "# 404\n", "---\n", "{apiVersion: v1, kind: List, items: []}");
  Folder folder;
  folder.write("a.yaml", config("one") + config("two"));
  folder.run([&]() -> rt::Task<> {
    CHECK(co_await folder.soon([&] { return folder.record().find("default/two") != std::string::npos; }));
    folder.write("a.yaml", nothing);
    CHECK(co_await folder.soon([&] { return !kept_report().empty(); }));
    CHECK_THAT(kept_report(), Catch::Contains("has no object") && Catch::Contains("ConfigMap default/two"));
    CHECK((folder.has("default", "one") && folder.has("default", "two")));

    folder.write("a.yaml", config("one"));
    CHECK(co_await folder.soon([&] { return kept_report().empty() && !folder.has("default", "two"); }));
    CHECK(folder.has("default", "one"));
  });
}

TEST_CASE("a Job whose run was not recorded before a power cut does not run again", "[manifests]") {
  Folder folder;
  const api::Key key("default", "seed");
  bool is_cut = true;
  folder.client.intercept = [&](const client::FakeClient::Action& action) {
    return is_cut && action.resource == api::resources::kSecrets &&
                   folder.client.find(api::resources::kJobs, key)
               ? Error(Reason::kServiceUnavailable, "no power")
               : ok();
  };
  folder.write("a.yaml", "{apiVersion: batch/v1, kind: Job, metadata: {name: seed}}");
  folder.run([&]() -> rt::Task<> {
    CHECK(co_await folder.soon([&] { return folder.record().find("no power") != std::string::npos; }));
    CHECK((co_await folder.client.remove(api::resources::kJobs, key, client::DeleteOptions())).ok());
    CHECK(folder.client.find(api::resources::kJobs, key));
    is_cut = false;
    folder.write("b.yaml", config("later"));
    CHECK(co_await folder.soon([&] { return folder.has("default", "later"); }));
    folder.write("c.yaml", config("last"));
    CHECK(co_await folder.soon([&] { return folder.has("default", "last"); }));
    CHECK_FALSE(folder.client.find(api::resources::kJobs, key));
  });
}

TEST_CASE("a file that is cut off is not applied", "[manifests]") {
  const std::string first = config("one") + "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: tw";
  Folder folder;
  folder.write("a.yaml", first + "o\n---\n" + config("three"));
  folder.run([&]() -> rt::Task<> {
    CHECK(co_await folder.soon([&] { return folder.record().find("default/two") != std::string::npos; }));
    folder.write("a.yaml", first);
    CHECK(co_await folder.soon([&] { return folder.record().find("seems cut off") != std::string::npos; }));
    CHECK((folder.has("default", "two") && folder.has("default", "three") && !folder.has("default", "tw")));
  });
}

TEST_CASE("nothing is deleted while another file is incomplete or has no target", "[manifests]") {
  const std::string text = GENERATE("link", "", "404: Not Found", "<html>\n", R"({"errors": ["no"]})",
                                    "# Licen", "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: mov");
  Folder folder;
  folder.write("a.yaml", config("one") + config("moved"));
  folder.run([&]() -> rt::Task<> {
    CHECK(co_await folder.soon([&] { return folder.record().find("default/moved") != std::string::npos; }));
    if (text == "link")
      std::filesystem::create_symlink("absent", folder.dir.path() + "/b.yaml");
    else
      folder.write("b.yaml", text);
    folder.write("a.yaml", config("one"));
    CHECK_FALSE(co_await folder.soon([&] { return !folder.has("default", "moved"); }));
    const auto standing = co_await folder.manifests.standing();
    CHECK_THAT(standing.value().problem, Catch::Contains("b.yaml"));
  });
}

TEST_CASE("an object whose deletion can take data along is kept until the owner acts", "[manifests]") {
  struct Row {
    api::Gvr resource;
    std::string type, ns, command;
  };
  const Row row =
      GENERATE(Row{api::resources::kNamespaces, "v1, kind: Namespace", "", "delete namespace a"},
               Row{api::volume::kClaims, "v1, kind: PersistentVolumeClaim", "default",
                   "delete persistentvolumeclaim a -n default"},
               Row{api::volume::kVolumes, "v1, kind: PersistentVolume", "", "delete persistentvolume a"},
               Row{kDefinitions, "apiextensions.k8s.io/v1, kind: CustomResourceDefinition", "",
                   "delete customresourcedefinition.apiextensions.k8s.io a"},
               Row{{"helm.cattle.io", "v1", "helmcharts"},
                   "helm.cattle.io/v1, kind: HelmChart",
                   "default",
                   "delete helmchart.helm.cattle.io a -n default"},
               Row{{"apps", "v1", "statefulsets"},
                   "apps/v1, kind: StatefulSet",
                   "default",
                   "delete statefulset.apps a -n default"});
  const bool owner_deletes = GENERATE(false, true);
  const std::string object = "{apiVersion: " + row.type + ", metadata: {name: a}}\n";
  const api::Key key(row.ns, "a");
  Folder folder;
  folder.client.put(kDefinitions, api::parse_yaml(R"(
    metadata: {name: helmcharts.helm.cattle.io}
    spec: {group: helm.cattle.io, scope: Namespaced, names: &names {plural: helmcharts, kind: HelmChart},
           versions: [{name: v1, served: true, storage: true}]}
    status: {acceptedNames: *names, conditions: [{type: Established, status: 'True'}]})")
                                      .value());
  folder.write("a.yaml", config("one") + config("two") + object);
  folder.run([&]() -> rt::Task<> {
    CHECK(co_await folder.soon([&] { return folder.record().find("default/two") != std::string::npos; }));
    if (row.resource.resource == "statefulsets")
      folder.client.put(
          api::volume::kClaims,
          api::parse_yaml("metadata: {name: data, namespace: default, ownerReferences: [{uid: '" +
                          std::string(folder.client.find(row.resource, key).uid()) + "'}]}")
              .value());
    folder.write("a.yaml", config("one"));
    CHECK(co_await folder.soon([&] { return !folder.has("default", "two") && !kept_report().empty(); }));
    CHECK_THAT(kept_report(), Catch::Contains(row.command));
    CHECK(folder.client.find(row.resource, key));

    if (owner_deletes)
      CHECK((co_await folder.client.remove(row.resource, key, client::DeleteOptions())).ok());
    else
      folder.write("b.yaml", object);
    CHECK(co_await folder.soon([&] { return kept_report().empty(); }));
    CHECK(static_cast<bool>(folder.client.find(row.resource, key)) == !owner_deletes);
  });
}

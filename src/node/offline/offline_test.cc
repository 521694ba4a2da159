#include <catch2/catch.hpp>

#include "mk/api/resource.h"
#include "mk/base/files.h"
#include "mk/base/temp_dir.h"
#include "mk/client/fake_client.h"
#include "mk/kubelet/saved_pod.h"
#include "offline/node_state.h"
#include "offline/saved_objects.h"
#include "offline/start_rule.h"

using namespace mk;
using namespace mk::node::offline;
using namespace mk::api::resources;

namespace {

api::Object yaml(const std::string& text) {
  return api::Object(*api::parse_yaml(text));
}

std::optional<std::string> reloaded(const TempDir& dir, const std::string& key) {
  Journal journal(dir.path());
  (void)journal.load();
  return journal.get(key);
}

constexpr const char* kOfStatefulSet = "ownerReferences: [{kind: StatefulSet, controller: true}]";

}  // namespace

TEST_CASE("offline: a torn commit is ignored, and any damage empties the journal") {
  TempDir dir;
  const std::string path = dir.path() + "/state";
  Journal journal(dir.path());
  journal.put("a", "first value");
  REQUIRE(journal.commit().ok());
  const std::string before = *read_file(path);
  journal.put("a", "second value");
  REQUIRE(journal.commit().ok());
  const std::string after = *read_file(path);
  CHECK(reloaded(dir, "a") == "second value");
  CHECK(after.find("value") == std::string::npos);
  for (std::size_t at = 0; at < after.size(); at += 3) {
    std::string flipped = after;
    flipped[at] ^= 1;
    for (const auto& damaged : {flipped, after.substr(0, at)}) {
      REQUIRE(write_file(path, damaged).ok());
      CHECK_FALSE(reloaded(dir, "a"));
    }
  }
  REQUIRE(write_file(path, before + after.substr(before.size(), 20)).ok());
  CHECK(reloaded(dir, "a") == "first value");
  REQUIRE(write_file(dir.path() + "/key", "").ok());
  CHECK_FALSE(reloaded(dir, "a"));
}

TEST_CASE("offline: a change writes its own size, and the journal stays bounded") {
  TempDir dir;
  Journal journal(dir.path());
  for (int i = 0; i < 1000; ++i) journal.put(std::to_string(i), "value");
  REQUIRE(journal.commit().ok());
  const auto written = journal.bytes_written();
  journal.put("7", std::nullopt);
  REQUIRE(journal.commit().ok());
  CHECK(journal.bytes_written() - written < 100);
  for (char fill = 'a'; fill <= 'z'; ++fill) {
    journal.put("large", std::string(200'000, fill));
    REQUIRE(journal.commit().ok());
  }
  CHECK(read_file(dir.path() + "/state")->size() < 2'000'000);
  CHECK(reloaded(dir, "8") == "value");
  CHECK_FALSE(reloaded(dir, "7"));
}

TEST_CASE("offline: a failed commit leaves no outdated file, and the next one loses nothing") {
  TempDir dir;
  Journal journal(dir.path());
  journal.put("a", "1");
  REQUIRE(journal.commit().ok());
  REQUIRE(make_dirs(dir.path() + "/state.new").ok());
  journal.put("b", "2");
  journal.request_compaction();
  CHECK_FALSE(journal.commit().ok());
  CHECK_FALSE(journal.on_disk());
  REQUIRE(remove_tree(dir.path() + "/state.new").ok());
  REQUIRE(journal.commit().ok());
  CHECK(reloaded(dir, "a") == "1");
  CHECK(reloaded(dir, "b") == "2");
}

TEST_CASE("offline: heartbeats write nothing, and Secrets go with their pod or their permission") {
  TempDir dir;
  const std::string nodes = list_key(kNodes, "", "", ""), pods = own_pods_key("n1"),
                    secret = list_key(kSecrets, "ns", "", "metadata.name=s"),
                    token = token_key(yaml("{spec: {boundObjectRef: {uid: u}}}"));
  const auto state_at = [&](const std::string& time) {
    Batch batch;
    batch.lists = {nodes, pods, secret};
    batch.objects[nodes + "n1"] =
        yaml("{metadata: {name: n1, resourceVersion: " + time +
             "}, status: {conditions: [{type: Ready, lastHeartbeatTime: " + time + "}]}}");
    batch.objects[pods + "ns/p"] =
        yaml("{metadata: {namespace: ns, uid: u}, spec: {volumes: [{secret: {secretName: s}}]}}");
    batch.objects[secret + "ns/s"] = yaml("{metadata: {name: s}}");
    batch.objects[token] = yaml("{status: {token: " + time + "}}");
    return batch;
  };
  SavedObjects saved(dir.path(), "n1");
  REQUIRE(saved.keep_secrets(true).ok());
  REQUIRE(saved.save(state_at("t1")).ok());
  const std::string file = *read_file(dir.path() + "/state");
  REQUIRE(saved.save(state_at("t2")).ok());
  CHECK(*read_file(dir.path() + "/state") == file);
  CHECK(saved.list(secret));
  CHECK(saved.get(token));
  SECTION("the pod is deleted") {
    Batch batch;
    batch.objects[pods + "ns/p"] = {};
    REQUIRE(saved.save(batch).ok());
  }
  SECTION("the permission ends") {
    SavedObjects restarted(dir.path(), "n1");
    REQUIRE(restarted.keep_secrets(false).ok());
    REQUIRE(restarted.save(state_at("t3")).ok());
    CHECK(read_file(dir.path() + "/state")->size() < file.size());
  }
  SavedObjects rebooted(dir.path(), "n1");
  CHECK(rebooted.node());
  CHECK_FALSE(rebooted.list(secret));
  CHECK_FALSE(rebooted.get(token));
}

TEST_CASE("offline: a pod that runs once causes no write until another pod needs its Secret, or mk stops") {
  TempDir dir;
  const std::string pods = own_pods_key("n1"), secret = list_key(kSecrets, "ns", "", "metadata.name=s"),
                    token = token_key(yaml("{spec: {boundObjectRef: {uid: Never}}}"));
  const auto with_pod = [&](const std::string& policy) {
    Batch batch;
    batch.objects[pods + "ns/" + policy] =
        yaml("{metadata: {namespace: ns, uid: " + policy + "}, spec: {restartPolicy: " + policy +
             ", volumes: [{secret: {secretName: s}}]}}");
    return batch;
  };
  SavedObjects saved(dir.path(), "n1");
  REQUIRE(saved.keep_secrets(true).ok());
  REQUIRE(saved.save(Batch{{pods}, {}}).ok());
  const std::string file = *read_file(dir.path() + "/state");
  Batch job = with_pod("Never");
  job.lists = {secret};
  job.objects[secret + "ns/s"] = yaml("{metadata: {name: s}}");
  job.objects[token] = yaml("{status: {token: t}}");
  REQUIRE(saved.save(job).ok());
  CHECK(*read_file(dir.path() + "/state") == file);
  SECTION("the pod is deleted") {
    REQUIRE(saved.save(Batch{{}, {{pods + "ns/Never", {}}}}).ok());
    REQUIRE(saved.save_all().ok());
    CHECK(*read_file(dir.path() + "/state") == file);
  }
  SECTION("another pod uses the Secret") {
    REQUIRE(saved.save(with_pod("Always")).ok());
    SavedObjects rebooted(dir.path(), "n1");
    CHECK(rebooted.list(pods).value().size() == 1);
    CHECK(rebooted.list(secret).value().size() == 1);
    CHECK_FALSE(rebooted.get(token));
  }
  SECTION("mk stops") {
    REQUIRE(saved.save_all().ok());
    SavedObjects restarted(dir.path(), "n1");
    CHECK(restarted.list(pods).value().size() == 1);
    CHECK(restarted.get(token));
  }
}

TEST_CASE("offline: a pod starts only if it cannot run elsewhere") {
  std::map<std::string, api::Object> volumes{
      {"local", yaml("{spec: {accessModes: [ReadWriteOnce], nodeAffinity: {required: {nodeSelectorTerms: "
                     "[{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [a]}]}]}}}}")},
      {"disk", yaml("{spec: {accessModes: [ReadWriteOncePod]}}")},
      {"share", yaml("{spec: {accessModes: [ReadWriteMany]}}")}};
  const auto starts = [&](const std::string& owner, std::vector<std::string> claims, std::string spec = "",
                          const std::string& label = "10m") {
    spec += "volumes: [{name: e, emptyDir: {}}";
    for (const auto& claim : claims) spec += ", {persistentVolumeClaim: {claimName: " + claim + "}}";
    return reason_to_wait(yaml("{metadata: {" + owner + "}, spec: {" + spec + "]}}"),
                          yaml("{metadata: {labels: {mk.io/replace-pods-after: " + label + "}}}"),
                          [&](const std::string& claim) { return volumes[claim]; })
        .empty();
  };
  CHECK(starts("", {}));
  CHECK(starts("", {"local", "share"}));
  CHECK_FALSE(starts("", {"disk"}));
  CHECK_FALSE(starts("", {"unknown"}));
  CHECK_FALSE(starts("", {}, "restartPolicy: Never, ", "never"));
  CHECK_FALSE(starts(kOfStatefulSet, {}));
  CHECK_FALSE(starts(kOfStatefulSet, {"share"}));
  CHECK_FALSE(starts(kOfStatefulSet, {"local", "disk"}));
  CHECK_FALSE(starts(kOfStatefulSet, {}, "tolerations: [{operator: Exists, tolerationSeconds: 9999}], "));
  CHECK(starts(kOfStatefulSet, {}, "tolerations: [{operator: Exists}], "));
  CHECK(starts(kOfStatefulSet, {"local"}));
  CHECK(starts(kOfStatefulSet, {"disk"}, "", "never"));
}

TEST_CASE("offline: the end of a stateful pod is on the disk before the server learns of it") {
  TempDir dir;
  rt::Loop loop;
  rt::ManualClock clock;  // it stands still, so no batch is written
  client::FakeClient server(clock);
  const api::Object pod = server.put(
      kPods, *api::parse_yaml(std::string("{metadata: {namespace: ns, name: p, ") + kOfStatefulSet +
                              "}, spec: {nodeName: n1, tolerations: [{operator: Exists}]}}"));
  const std::string folder = dir.path() + "/agent/offline", pods = own_pods_key("n1");
  REQUIRE(SavedObjects(folder, "n1").save({{pods}, {{pods + "ns/p", pod}}}).ok());
  const auto waits = [&] {
    return kubelet::waits_for_server(SavedObjects(folder, "n1").list(pods)->front());
  };
  CHECK_FALSE(waits());
  server.intercept = [&](const client::FakeClient::Action& action) {
    if (action.verb == "delete") CHECK(waits());
    return ok();
  };
  const auto state = make_node_state(loop, clock, dir.path(), "n1", Saving::kAll);
  const auto delete_pod = [&]() -> rt::Task<> {
    state->connect(server, server, server);
    client::Client& kubelet = state->client(NodeState::User::kKubelet);
    client::ListOptions list;
    client::WatchOptions watch;
    list.field_selector = watch.field_selector = "spec.nodeName=n1";
    (void)co_await kubelet.list(kPods, "", list);
    (void)co_await kubelet.watch(kPods, "", watch);
    (void)co_await kubelet.remove(kPods, pod.key(), client::DeleteOptions());
    co_await state->stop();
  };
  rt::run_until_done(loop, delete_pod());
  CHECK(server.count("delete", kPods) == 1);
}

#include "mk/volumes/plan.h"

#include <catch2/catch.hpp>

namespace mk::volumes {
namespace {

Trashed trashed(const char* id, const char* claim, const std::string& time,
                TrashReason reason = TrashReason::kDeleted, const char* operation = "") {
  return {"a", {id, id, "shop", claim, "2027-01-01T" + time + ":00Z", reason, operation}};
}

std::string chosen_ids(const OperationSpec& spec, const std::vector<Trashed>& all,
                       const std::vector<Undeleted>& earlier = {}) {
  std::vector<std::string> notes;
  std::string out;
  for (const Trashed& each : choose_trashed(spec, all, earlier, notes).value_or(std::vector<Trashed>()))
    out += each.entry.id;
  return out;
}

TEST_CASE("an undelete takes the entries of the last event") {
  std::vector all{trashed("1", "old", "08:00"), trashed("2", "data", "10:00"), trashed("3", "wal", "10:01"),
                  trashed("4", "data", "11:00", TrashReason::kMoved)};
  CHECK(chosen_ids({.ns = "shop"}, all) == "23");
  CHECK(chosen_ids({.ns = "shop", .claim = "old"}, all) == "1");
  CHECK(chosen_ids({.trash_entry = "4"}, all) == "4");
  CHECK(chosen_ids({OperationType::kRestore, "shop", "data"}, all) == "4");
  CHECK(chosen_ids({.ns = "other"}, all).empty());
  SECTION("volumes that were replaced together return together") {
    all.push_back(trashed("5", "data", "12:00", TrashReason::kReplaced, "restore-1"));
    all.push_back(trashed("6", "wal", "13:00", TrashReason::kReplaced, "restore-1"));
    CHECK(chosen_ids({.in_place = true, .trash_entry = "5"}, all) == "56");
    CHECK(chosen_ids({.ns = "shop", .in_place = true}, all) == "23");
  }
  SECTION("a repeated command takes neither what it has replaced nor an older entry") {
    all.push_back(trashed("5", "data", "12:00", TrashReason::kReplaced, "u"));
    const std::vector<Undeleted> earlier{{"shop/data", "2027-01-01T10:02:00Z", "u"}};
    CHECK(chosen_ids({.ns = "shop", .claim = "data", .in_place = true}, all, earlier).empty());
    CHECK(chosen_ids({.ns = "shop"}, all, earlier) == "3");
    CHECK(chosen_ids({.ns = "shop"}, {all[0]}, earlier).empty());
  }
  SECTION("the owner chooses between two entries of a claim") {
    all.emplace_back(trashed("5", "data", "10:05")).entry.bytes = 4096;
    std::vector<std::string> notes;
    for (const char* claim : {"data", ""})
      CHECK_THAT(choose_trashed({.ns = "shop", .claim = claim}, all, {}, notes).error().message(),
                 Catch::Contains("--id 5 has 4 KiB") && Catch::Contains("--id 2 has 0 KiB"));
    CHECK(chosen_ids({.trash_entry = "2"}, all) == "2");
  }
  SECTION("a namespace returns without ephemeral claims") {
    all.emplace_back(trashed("5", "db-0-tmp", "12:00")).entry.claim_object =
        api::parse_yaml("metadata: {ownerReferences: [{kind: Pod}]}").value();
    CHECK(chosen_ids({.ns = "shop"}, all) == "23");
  }
  SECTION("another node cannot outbid the one that has the data") {
    all.emplace_back(trashed("5", "data", "12:00")).node = "b";
    CHECK(chosen_ids({.ns = "shop", .claim = "data"}, all).empty());
    CHECK(chosen_ids({.ns = "shop", .claim = "data", .in_place = true}, all).empty());
    CHECK(chosen_ids({.trash_entry = "2"}, all) == "2");
    all.back().entry.id = "2";
    CHECK(chosen_ids({.trash_entry = "2"}, all).empty());
  }
  SECTION("a namespace names the claim that has only an outdated copy") {
    all.emplace_back(trashed("5", "photos", "10:01")).entry.is_outdated = true;
    std::vector<std::string> notes;
    CHECK(choose_trashed({.ns = "shop"}, all, {}, notes)->size() == 2);
    CHECK_THAT(notes.back(), Catch::Contains("shop/photos is left out") && Catch::Contains("--id 5"));
  }
  SECTION("an outdated copy is not the newest") {
    all.emplace_back(trashed("5", "data", "12:00")).entry.is_outdated = true;
    CHECK(chosen_ids({.ns = "shop", .claim = "data"}, all) == "2");
    std::vector<std::string> notes;
    const auto refused = choose_trashed({.ns = "shop", .claim = "data"}, {all.back()}, {}, notes);
    CHECK_THAT(refused.error().message(),
               Catch::Contains("only an outdated replica") && Catch::Contains("--id 5"));
  }
}

TEST_CASE("an undeleted claim has its volume's last size, and needs no record") {
  TrashEntry entry{.bytes = 5};
  CHECK(claim_of(entry).text_at("spec.storageClassName") == "local-path");
  CHECK(claim_of(entry).text_at("spec.resources.requests.storage") == "1Gi");
  entry.claim_object = api::parse_yaml("spec: {resources: {requests: {storage: 1Gi}}}").value();
  entry.volume_object = api::parse_yaml("spec: {capacity: {storage: 5Gi}}").value();
  CHECK(claim_of(entry).text_at("spec.resources.requests.storage") == "5Gi");
}

TEST_CASE("a plan finds who else uses a volume's directory") {
  const auto object = [](const std::string& yaml) { return api::Object(api::parse_yaml(yaml).value()); };
  const auto [path, is_inside] = GENERATE(table<std::string, bool>(
      {{"/media", true}, {"/media//photos/", true}, {"/media2", false}, {"/", false}}));
  const api::Object node = object("{kind: Node, metadata: {name: a}}"),
                    own = object(
                        "{kind: PersistentVolume, metadata: {name: own}, spec: {local: {path: /media/}}}"),
                    other = object(
                        "{kind: PersistentVolume, metadata: {name: b}, spec: {local: {path: " + path + "}}}"),
                    pod = object("{kind: Pod, spec: {nodeName: a, volumes: [{}, {hostPath: {path: " + path +
                                 "}}]}}");
  CHECK(other_user_of(own, node, {own, other}, {}).empty() != is_inside);
  CHECK(other_user_of(own, node, {own}, {pod}).empty() != is_inside);
}

TEST_CASE("a plan names what keeps a pod from its new node") {
  const api::Object node(
      api::parse_yaml(
          "{kind: Node, metadata: {name: b, labels: {zone: b}}, spec: {taints: [{key: till, effect: "
          "NoSchedule}]}, status: {allocatable: {memory: 1Gi}}}")
          .value());
  const auto pod = [](const std::string& spec) {
    return api::Object(api::parse_yaml("{kind: Pod, spec: {" + spec + "}}").value());
  };
  const api::Object large =
      pod("tolerations: [{operator: Exists}], containers: [{resources: {requests: {memory: 600Mi}}}]");
  CHECK(why_unfit(large, node, {}).empty());
  CHECK_THAT(why_unfit(large, node, {large}), Catch::Contains("memory"));
  CHECK_THAT(why_unfit(pod("nodeSelector: {zone: a}"), node, {}), Catch::Contains("zone=a"));
  CHECK_THAT(why_unfit(pod("nodeSelector: {zone: b}"), node, {}), Catch::Contains("taint till"));
}

}  // namespace
}  // namespace mk::volumes

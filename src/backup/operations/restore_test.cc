#include "operations/restore.h"

#include <catch2/catch.hpp>

#include "mk/api/editors/corev1.h"
#include "mk/api/volume_matching.h"
#include "operations/trash_search.h"

namespace mk::backup {
namespace {

// Each of the claims has a copy of that day on one node.
Manifest backup_on(int day, const std::vector<std::string>& claims = {"db"}) {
  Manifest out{.number = day, .time = "2027-01-0" + std::to_string(day) + "T00:00:00Z"};
  for (const std::string& claim : claims)
    out.entries.push_back({.volume = claim,
                           .uid = claim,
                           .ns = "shop",
                           .claim = claim,
                           .node = "till",
                           .repository = "volumes/" + claim,
                           .snapshot = std::to_string(day),
                           .time = out.time});
  return out;
}

EarlierBackup earlier_backup(const Manifest& manifest) {
  return {manifest.number, [manifest] { return manifest; }};
}

TEST_CASE("a restore takes an intact copy of another destination before a damaged one") {
  std::vector<DestinationRecord> records{{.backups = {{"", 4}, {"", 3}}, .damage = {{"volumes/db"}}},
                                         {.backups = {{"", 2}}}};
  const auto unread = []() -> Manifest { throw std::logic_error("a backup with the same damage is read"); };
  ChosenBackup chosen{backup_on(4)};
  SECTION("the other destination is older") {
    prefer_sound(chosen, {{3, unread}, earlier_backup(backup_on(2))}, records);
    CHECK(chosen.manifest.entries[0].snapshot == "2");
    CHECK_THAT(chosen.notes.at(0), Catch::Contains("may be damaged (--number 4)"));
  }
  SECTION("the other destination has the same backup") {
    records[1].backups.push_back({"", 4});
    prefer_sound(chosen, {{2, unread}}, records);
    CHECK(chosen.manifest.entries[0].snapshot == "4");
  }
  CHECK(check_determined(chosen).ok());
}

TEST_CASE("a restore asks before it mixes the times of claims that may share a pod") {
  const std::vector<std::string> claims{"data", "wal"};
  ChosenBackup chosen{backup_on(2, claims)};
  chosen.manifest.entries[1].inconsistency = "torn";
  const bool shares_node = GENERATE(false, true), is_intact = GENERATE(false, true);
  if (is_intact) chosen.intact = {"data"};
  if (!shares_node) chosen.manifest.entries[0].node = "server";
  prefer_sound(chosen, {earlier_backup(backup_on(1, claims))}, {});
  CHECK(check_determined(chosen).ok() == (is_intact || !shares_node));
}

TEST_CASE("a directory that a node still reports after its move does not hold up an undelete") {
  api::Draft<api::corev1::Node> node;
  node.set_kind();
  node.metadata().name().set("till");
  node.metadata().annotations()[api::volume::kLocalPathLeftovers].set("/storage/pvc-1_shop_db");
  const api::Object till = node.finish();
  const auto doubts = [&till](const char* source, const std::set<std::string>& bound) {
    TrashSearch out;
    look_at_leftovers(till, {.ns = "shop", .claim = "db"},
                      {{source, {.volume = "pvc-1", .reason = volumes::TrashReason::kMoved}}}, bound, out);
    return out.doubts.size();
  };
  CHECK(doubts("till", {"pvc-1"}) == 0);
  CHECK(doubts("other", {"pvc-1"}) == 1);
  CHECK(doubts("till", {}) == 1);  // The volume may have returned before its claim was deleted.
}

TEST_CASE("the restore of a node finds the volumes that have moved there since the backup") {
  CHECK(requested_part(backup_on(1), {.node = "new"}, {}).manifest.entries.empty());
  CHECK(requested_part(backup_on(1), {.node = "new"}, {"db"}).manifest.entries.size() == 1);
}

}  // namespace
}  // namespace mk::backup

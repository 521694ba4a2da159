#include "destination/record.h"

#include <catch2/catch.hpp>

#include "destination/spare_files.h"
#include "mk/base/files.h"
#include "mk/base/temp_dir.h"
#include "mk/pki/certificate.h"

using namespace mk;
using namespace mk::backup;

namespace {

DestinationRecord place(std::string identity, std::string mount_point = "/mnt/usb",
                        std::string file_system = "first") {
  return {"",       std::move(identity), "/mnt/usb", "shop", std::move(mount_point), std::move(file_system),
          "cluster"};
}

DestinationRecord with_two_backups() {
  DestinationRecord out = place("config");
  out.name = "known";
  out.compare({{"site"}, {{"aaaaaaaa", 1}, {"bbbbbbbb", 2}}});
  return out;
}

}  // namespace

TEST_CASE("an empty destination is new only if another file system is mounted in the same place") {
  const std::vector known{with_two_backups()};
  CHECK(!identify(known, place(""), {}).ok());
  CHECK(!identify(known, place("", "/", "own"), {}).ok());
  CHECK(identify(known, place("", "/mnt/usb", "second"), {})->name.empty());
  CHECK(identify(known, place("config", "/media", "second"), {{"site"}})->name == "known");
  CHECK(identify(known, place(""), {{"site"}, {}, {{"aaaaaaaa"}}})->name == "known");
  CHECK(identify(known, place("other"), {{"site"}, {{"cccccccc", 1}}})->name.empty());
}

TEST_CASE("a copy of a destination gets its own record, and a moved one keeps its record") {
  std::vector known{with_two_backups()};
  known[0].add_damage("volumes/a", "why");
  DestinationRecord other = place("config");
  other.address = "/mnt/other";
  const Listing whole{{"site"}, {{"aaaaaaaa", 1}, {"bbbbbbbb", 2}}}, older{{"site"}, {{"aaaaaaaa", 1}}};
  CHECK(identify(known, other, whole, {"/mnt/other"})->name == "known");
  CHECK(identify(known, other, older, {"/mnt/other"})->name.empty());
  CHECK(identify(known, other, whole, {"/mnt/usb", "/mnt/other"})->name.empty());
  CHECK(identify(known, other, whole, {"/mnt/usb", "/mnt/other"})->has_new_damage());
}

TEST_CASE("the damage of a volume outlives the loss of the site's repository") {
  DestinationRecord record = with_two_backups();
  record.add_damage("volumes/a", "why");
  record.add_damage("site", "why");
  record.compare({});
  record.accept_loss();
  const DestinationRecord next = *identify({record}, place(""), {});
  CHECK(next.damage_of("volumes/a") != nullptr);
  CHECK(next.damage_of("site") == nullptr);
}

TEST_CASE("a backup stays missing until it is back or its loss is accepted") {
  DestinationRecord record = with_two_backups();
  const Listing damaged{{"site"}, {}, {{"bbbbbbbb"}}};
  record.compare(damaged);
  CHECK(describe_lost(record) == "backups 1, 2 in /mnt/usb are missing or unreadable");
  DestinationRecord returned = *api::record::decode<DestinationRecord>(api::record::encode(record));
  CHECK(returned.has_lost_backups());
  returned.compare({{"site"}, {{"aaaaaaaa", 1}, {"bbbbbbbb", 2}}});
  CHECK(!returned.has_lost_backups());
  record.accept_loss();
  record.compare(damaged);
  CHECK(!record.has_lost_backups());
  CHECK(record.last_number == 2);
}

TEST_CASE("a restored store keeps the known damage, and gives up no snapshot") {
  DestinationRecord known = with_two_backups(), seen = place("config");
  known.add_damage("volumes/a", "why");
  known.runs = {"run"};
  known.expired = {"volumes/a 0123abcd"};
  seen.cluster = "restored";
  const Listing later{{"site"}, {{"cccccccc", 3}}};
  DestinationRecord record = *identify({known}, seen, later);
  record.compare(later);
  CHECK(!record.has_lost_backups());
  CHECK(record.has_new_damage());
  const Listing earlier{{"site"}, {{"aaaaaaaa", 1}}};
  DestinationRecord shortened = *identify({known}, seen, earlier);
  shortened.compare(earlier);
  CHECK(shortened.has_lost_backups());
  CHECK(record.runs.size() + record.expired.size() == 0);
}

TEST_CASE("spare files bring back a config and a key, but no key that was replaced on purpose") {
  const TempDir root;
  const auto store = make_directory_store(root.path());
  const std::string key = "site/keys/" + pki::sha256_hex("key");
  REQUIRE(store->write("site/config", "config").ok());
  REQUIRE(store->write(key, "key").ok());
  REQUIRE(keep_spare_files(*store, "site").ok());
  CHECK(!*restore_spare_files(*store, "site"));
  for (const std::string& path : {key, std::string("site/config")}) {
    const std::string content = *store->read(path);
    REQUIRE((GENERATE(true, false) ? store->remove(path) : store->write(path, "altered")).ok());
    CHECK(*restore_spare_files(*store, "site"));
    CHECK(*store->read(path) == content);
  }
  REQUIRE(store->write("site/keys/" + pki::sha256_hex("new key"), "new key").ok());
  REQUIRE(store->remove(key).ok());
  CHECK(!*restore_spare_files(*store, "site"));
}

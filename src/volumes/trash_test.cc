#include "mk/volumes/trash.h"

#include <fmt/core.h>
#include <sched.h>
#include <sys/mount.h>

#include <catch2/catch.hpp>
#include <filesystem>
#include <future>

#include "mk/base/disk_space.h"
#include "mk/base/files.h"
#include "mk/base/saturating.h"
#include "mk/base/sys.h"
#include "mk/base/temp_dir.h"
#include "mk/host/disk_use.h"
#include "mk/host/fs.h"
#include "mk/volumes/ephemeral.h"
#include "mk/volumes/trash_collector.h"
#include "skip.h"

using namespace mk;
using namespace mk::volumes;
using namespace std::chrono_literals;

namespace {

constexpr std::int64_t kMebibyte = 1 << 20;
using Ids = std::vector<std::string>;

struct Site {
  Site() { REQUIRE(make_dirs(disk).ok()); }

  void fill(std::size_t bytes = 1) const {
    REQUIRE(make_dirs(disk + "/v").ok());
    REQUIRE(write_file(disk + "/v/file", std::string(bytes, 'x')).ok());
  }
  std::string put(const std::function<void(TrashEntry&)>& change = {}) const {
    if (!file_exists(disk + "/v")) fill();
    TrashEntry entry = trash.describe(volume, disk + "/v", TrashReason::kDeleted);
    if (change) change(entry);
    const UniqueFd parent(sys::open(disk, O_PATH));
    const auto path = trash.put(disk, parent.get(), "v", entry);
    REQUIRE(path.ok());
    return path->substr(inside.size());
  }
  Ids ids() const {
    Ids out;
    for (const TrashEntry& entry : trash.list()) out.push_back(entry.id);
    return out;
  }
  // The mounts belong to a thread's own namespace, and end with it.
  void on_disk(const std::string& mount, const std::function<void()>& test) const {
    std::async(std::launch::async, [&] {
      if (::unshare(CLONE_NEWNS) != 0 || !file_exists("/dev/loop-control")) {
        mk::skip("needs root and loop devices");
        return;
      }
      REQUIRE(::mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr) == 0);
      shell(mount + " disk");
      test();
    }).get();
  }
  void shell(const std::string& script) const {
    REQUIRE(std::system(("cd " + dir.path() + " && " + script).c_str()) == 0);
  }

  TempDir dir;
  const std::string disk = dir.path() + "/disk", inside = disk + "/.mk-trash/";
  const Scratch scratch = Scratch::beside_volume(dir.path());
  const api::Object volume{
      *api::parse_yaml("{metadata: {name: v}, spec: {claimRef: {namespace: shop, name: db, uid: u}}}")};
  Ids events;
  const Trash trash{{dir.path() + "/agent", dir.path(), kDefaultRetention, [this](std::string event) {
                       if (!event.empty()) events.push_back(std::move(event));
                     }}};
  const rt::MonoTime start;
};

constexpr char kSmallDisk[] = "mount -t tmpfs -o size=20m,nr_inodes=200 disk";

}  // namespace

TEST_CASE("a retention is 0 or has a unit") {
  CHECK(*parse_retention("0") == 0);
  CHECK(*parse_retention("90m") == 5400);
  CHECK(*parse_retention("7d") == kDefaultRetention);
  for (const char* text : {"", "7", "d", "-1d", "1.5h", "5ms", "99999999999999999d"})
    CHECK_FALSE(parse_retention(text).ok());
}

TEST_CASE("an entry of the trash has the claim that was bound to its volume") {
  Site site;
  for (const std::string uid : {"earlier", "u"}) {
    const api::Json claim = *api::parse_yaml("metadata: {name: db, uid: " + uid + "}");
    REQUIRE(site.trash.keep_claim(site.volume, api::Object(claim)).ok());
    const TrashEntry entry = *site.trash.find(site.put());
    CHECK(entry.ns + "/" + entry.claim == "shop/db");
    CHECK((entry.volume_object == site.volume.json() &&
           entry.claim_object == (uid == "u" ? claim : api::Json())));
  }
  for (const char* id : {"", ".", "..", "spare", "../../disk"})
    CHECK(site.trash.purge(id).error().is(Reason::kNotFound));
}

TEST_CASE("entries of the trash expire by running time, across restarts and whatever the wall clock said") {
  Site site;
  CHECK_FALSE(TrashCollector(site.trash).pass(site.start).next);
  CHECK(names_in(site.dir.path()) == Ids{"disk"});
  const Ids ids{site.put([](auto& entry) { entry.time = "2090-01-01T00:00:00Z"; }),
                site.put([](auto& entry) { entry.time = "1970-01-01T00:00:00Z"; })};
  site.put([](auto& entry) { entry.retention = 0; });
  TrashCollector first(site.trash), second(site.trash);
  for (const auto time : {0h, 100h}) CHECK(first.pass(site.start + time).next);
  for (const auto time : {5000h, 5067h}) CHECK(second.pass(site.start + time).next);
  CHECK(site.ids() == ids);
  CHECK_FALSE(second.pass(site.start + 5068h).next);
  CHECK(names_in(site.inside) == Ids{"spare"});
  CHECK(site.events.empty());
}

TEST_CASE("a pinned entry of the trash has one holder, and nothing deletes it") {
  Site site;
  const std::string id = site.put([](auto& entry) { entry.retention = 0; });
  for (int attempt = 0; attempt < 2; ++attempt)
    CHECK(*site.trash.recover(id, "a", site.scratch) == site.inside + id);
  CHECK(site.trash.recover(id, "b", site.scratch).error().is(Reason::kConflict));
  REQUIRE(site.trash.release("b").ok());
  CHECK(site.trash.purge(id).error().is(Reason::kConflict));
  CHECK(site.trash.reclaimable(site.disk) == 0);
  CHECK(site.trash.free_up(site.disk, INT64_MAX, 0)->inodes == 0);
  TrashCollector collector(site.trash);
  CHECK(collector.pass(site.start).result.ok());
  CHECK(site.ids() == Ids{id});
  SECTION("it is released") {
    REQUIRE(site.trash.release("a").ok());
  }
  SECTION("its data is taken") {
    std::filesystem::rename(site.inside + id, site.disk + "/back");
  }
  CHECK_FALSE(collector.pass(site.start).next);
  CHECK(names_in(site.inside) == Ids{"spare"});
}

TEST_CASE("the trash finishes an interrupted deletion, and keeps what it cannot read") {
  Site site;
  const std::string erased = site.put(), kept = site.put();
  std::filesystem::rename(site.inside + erased, site.inside + erased + ".gone");
  REQUIRE(
      write_file(site.inside + kept + ".json", GENERATE("", R"({"format":2,"entry":{"retentionSeconds":0}})"))
          .ok());
  CHECK(site.ids() == Ids{kept});
  TrashCollector collector(site.trash);
  for (const auto time : {0h, 9000h}) CHECK(collector.pass(site.start + time).result.ok());
  CHECK_THAT(names_in(site.inside), Catch::Contains(Ids{"spare", kept, kept + ".json"}));
  CHECK(names_in(site.inside).size() == 4);
}

TEST_CASE("20,000 entries of the trash are listed in pages, and one is found among them") {
  Site site;
  const std::string own = site.put(), other = site.put([](auto&entry) { entry.claim = "job"; });
  // These lack the second name of their record, as those of an earlier release do.
  for (int i = 0; i < 20'000; ++i) {
    const std::string copy = site.inside + fmt::format("{:014x}", i);
    std::filesystem::create_directory(copy);
    std::filesystem::create_hard_link(site.inside + other + ".json", copy + ".json");
  }
  const auto listed = [&site](TrashQuery query) {
    Ids out;
    do {
      const std::string text = site.trash.page(query);
      CHECK(text.size() < kMebibyte + 1000);
      const api::Json page = *api::parse_json(text, own_data());
      for (const api::Json& each : api::list(page, "items")) out.emplace_back(api::str(each, "id"));
      query.after = api::str(page, "continue");
    } while (!query.after.empty());
    return out;
  };
  const Ids all = listed({.is_brief = true});
  CHECK(all.size() == 20'002);
  CHECK(std::ranges::adjacent_find(all, std::greater_equal()) == all.end());
  CHECK(listed({.id = own}) == Ids{own});
  CHECK(listed({.id = "../../disk"}).empty());
  // A search that read the record of another claim would now find it.
  REQUIRE(write_file(site.inside + other + ".json", *read_file(site.inside + own + ".json")).ok());
  CHECK(listed({.ns = "shop", .claim = "db"}) == Ids{own});
}

TEST_CASE("large claims make neither an entry of the trash nor a page of its list large") {
  Site site;
  const auto put_with = [&site](std::size_t bytes) {
    return site.put([bytes](TrashEntry& entry) {
      entry.claim_object = api::JsonObject{{"padding", std::string(bytes, 'x')}};
    });
  };
  CHECK(site.trash.find(put_with(3 * kMebibyte))->claim_object.is_null());
  for (int i = 0; i < 40; ++i) put_with(kMebibyte / 2);
  CHECK(site.trash.page({}).size() < 2 * kMebibyte);
}

TEST_CASE("the trash of an absent disk returns with it") {
  Site site;
  const std::string id = site.put();
  TrashCollector collector(site.trash);
  collector.pass(site.start);
  site.shell("mv disk away && mkdir disk");
  CHECK(collector.pass(site.start + 2h).next);
  site.shell("rmdir disk && mv away disk");
  CHECK(site.trash.find(id)->claim == "db");
  collector.pass(site.start + 168h);
  CHECK(site.ids().empty());
}

TEST_CASE("a disk that needs room loses the oldest entries of its trash") {
  Site site;
  site.on_disk(kSmallDisk, [&] {
    Ids ids;
    for (int i = 0; i < 3; ++i) {
      site.fill(6 * kMebibyte);
      site.shell("cd disk/v && touch $(seq 50)");
      ids.push_back(site.put());
    }
    TrashCollector collector(site.trash);
    collector.pass(site.start);
    CHECK(site.trash.reclaimable(site.disk + "/not/yet") == 18 * kMebibyte);
    CHECK(site.trash.reclaimable(site.dir.path()) == 0);
    CHECK_FALSE(site.trash.make_room(site.disk, 21 * kMebibyte).ok());
    REQUIRE(site.ids() == ids);
    SECTION("for a volume") {
      CHECK(site.trash.make_room(site.disk, 5 * kMebibyte).ok());
    }
    SECTION("bytes") {
      site.fill(kMebibyte + kMebibyte / 2);
    }
    SECTION("inodes") {
      site.shell("cd disk && touch $(seq 33)");
    }
    collector.pass(site.start);
    CHECK(site.ids() == Ids{ids[1], ids[2]});
    REQUIRE(site.events.size() == 1);
    CHECK_THAT(site.events[0], Catch::Contains(ids[0] + " (claim shop/db, 6 MiB)"));
  });
}

TEST_CASE("volumes get into the trash of a completely full disk") {
  Site site;
  site.on_disk(
      GENERATE(+kSmallDisk, "truncate -s 8M image && mkfs.ext4 -q -m0 -N64 image && mount -o loop image"),
      [&] {
        site.fill();
        REQUIRE(site.trash.prepare(site.disk).ok());
        site.shell(
            "mkdir disk/w; for n in $(seq 200); do cat /dev/zero > disk/$n || true; done 2> /dev/null");
        REQUIRE_FALSE(write_file(site.disk + "/more", "x").ok());
        CHECK(site.trash.find(site.put())->claim == "db");
        site.shell("mv disk/w disk/v");
        site.put();
        CHECK(site.ids().size() == 2);
        CHECK(TrashCollector(site.trash).pass(site.start).result.ok());
        CHECK(site.ids().empty());
      });
}

TEST_CASE("the trash copies an entry to another mount, and out of an image") {
  Site site;
  const bool is_image = GENERATE(false, true);
  site.on_disk("mount --bind disk", [&] {
    site.shell(
        "mkdir -p root/data && cd root/data && echo kept > a && ln a b && truncate -s 64M holes && echo end "
        ">> holes && chown 7:8 . && chmod 2750 .");
    site.shell(is_image
                   ? "mkdir disk/v && truncate -s 8M disk/v/data.img && mkfs.ext4 -q -d root disk/v/data.img"
                   : "cp -a root/data disk/v");
    const std::string id = site.put([&](auto& entry) { entry.is_image = is_image; });
    for (int attempt = 0; attempt < 2; ++attempt)
      CHECK(site.trash.recover(id, "v", site.scratch).value_or("") == site.scratch.path() + "/tree/data");
    site.shell(
        "diff -r root/data .mk-backup-*/tree/data && cd .mk-backup-*/tree/data && test a -ef b -a $(stat -c "
        "%u:%g:%a "
        ".) = 7:8:2750");
    CHECK(host::disk_use(site.scratch.path()).bytes < kMebibyte);
    CHECK_FALSE(file_exists(site.scratch.path() + "/image"));
    CHECK(site.ids() == Ids{id});
  });
}

TEST_CASE("the data of an ephemeral volume has no retention until another claim gets the volume") {
  Site site;
  const auto retention = [&site](const std::string& claim, TrashReason reason) {
    const api::Object volume(*api::parse_yaml(
        "{metadata: {name: v, annotations: {mk.io/ephemeral: u}}, spec: {claimRef: {name: a, uid: " + claim +
        "}}}"));
    return site.trash.describe(volume, site.disk, reason).retention;
  };
  CHECK(retention("u", TrashReason::kDeleted) == 0);
  CHECK(retention("u", TrashReason::kReplaced) == kDefaultRetention);
  CHECK(retention("other", TrashReason::kDeleted) == kDefaultRetention);
}

TEST_CASE("the claim of a StatefulSet's pod is not ephemeral") {
  const auto claim_of = [](const std::string& pod) {
    return api::Object(*api::parse_yaml(
        "metadata: {name: web-0, ownerReferences: [{kind: Pod, controller: true, name: '" + pod + "'}]}"));
  };
  CHECK(is_ephemeral_claim(claim_of("web")));
  CHECK(!is_ephemeral_claim(claim_of("0")));
}

TEST_CASE("the trash gives up scratch data, then what has a better copy, and a deleted claim last") {
  Site site;
  const std::string deleted = site.put();
  const std::string replaced = site.put([](auto& entry) { entry.reason = TrashReason::kReplaced; });
  const auto put_moved = [&site] {
    return site.put([](auto& entry) { entry.reason = TrashReason::kMoved; });
  };
  const std::string moved = put_moved(), outdated = site.put([](auto&entry) { entry.is_outdated = true; });
  const std::string moved_to_lost_node = put_moved();
  const std::string scratch = site.put([](auto& entry) { entry.retention = 0; });
  CHECK(site.trash.superseded().size() == 3);
  const Ids confirmed{moved, outdated};
  REQUIRE(site.trash.set_better_copies(confirmed).ok());
  REQUIRE(site.trash.free_up(site.disk, INT64_MAX / 2, 0).ok());
  const Ids order{scratch, moved, outdated, deleted, replaced, moved_to_lost_node};
  REQUIRE(site.events.size() == order.size());
  for (std::size_t i = 0; i < order.size(); ++i) CHECK_THAT(site.events[i], Catch::Contains(order[i]));
}

TEST_CASE("a trash with few files does not give way for a great lack of inodes") {
  Site site;
  const std::string id = site.put([](auto& entry) { entry.inodes = 3; });
  const auto room = disk_space(site.disk);
  REQUIRE(site.trash.free_up(site.disk, 0, saturating_add(room->free_inodes, 1'000'000)).ok());
  CHECK(site.ids() == Ids{id});
}

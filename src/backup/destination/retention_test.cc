#include "destination/retention.h"

#include <boost/json/object.hpp>
#include <catch2/catch.hpp>

#include "mk/rt/clock.h"

using namespace mk;
using namespace mk::backup;

namespace {

using Indexes = std::vector<std::size_t>;

std::string after_hours(std::int64_t hours) {
  return rt::format_time(rt::parse_time("2027-01-04T00:00:00Z").value_or(rt::WallTime()) +
                         std::chrono::hours(hours));
}

Manifest backup_of(const std::string& cluster, const std::string& inconsistency = "",
                   const std::string& repository = "volumes/a") {
  return {.time = after_hours(0),
          .cluster = cluster,
          .entries = {{.volume = "pv",
                       .uid = "a",
                       .repository = repository,
                       .snapshot = "0123abcd",
                       .inconsistency = inconsistency,
                       .claim_object = api::JsonObject{{"kind", "claim"}}}}};
}

}  // namespace

TEST_CASE("retention spares other clusters' backups and the last consistent one") {
  const std::vector<Manifest> all{backup_of("other"), backup_of("former"), backup_of("own"),
                                  backup_of("own", "torn"), backup_of("own", "torn")};
  CHECK(expired_backups(all, {1, 0, 0, {"own", "former"}}) == Indexes{1, 3});
  CHECK(expired_backups(all, {3, 0, 0, {"own", "former"}}) == Indexes{1});
  CHECK(expired_backups(all, {3, 0, 0, {"own"}}).empty());
  CHECK(expired_backups(all, {0, 0, 0, {"own", "former"}}).empty());
}

TEST_CASE("the last backup of a namespace stays as long as the copy of its last claim") {
  std::vector<Manifest> all{backup_of("own"), backup_of("own"), {.time = after_hours(1), .cluster = "own"}};
  for (const std::size_t i : Indexes{0, 1}) all[i].entries[0].ns = all[i].entries[0].claim = "shop";
  keep_deleted_claims(all[2], all[1]);
  CHECK(expired_backups(all, {1, 0, 0, {"own"}}) == Indexes{0});
  all[2].entries.push_back({.volume = "other", .uid = "b", .ns = "shop", .claim = "other"});
  CHECK(expired_backups(all, {1, 0, 0, {"own"}}) == Indexes{0, 1});
}

TEST_CASE("copies in a damaged repository stay until the volume has one elsewhere") {
  std::vector<Manifest> all{backup_of("own"), backup_of("own")};
  const Retention retention{1, 0, 0, {"own"}, {"volumes/a"}};
  CHECK(expired_backups(all, retention).empty());
  all.push_back(backup_of("own", "", "volumes/a.2"));
  CHECK(expired_backups(all, retention) == Indexes{0, 1});
}

TEST_CASE("a backup stays for 30 days if no later one names its copy of a claim") {
  std::vector<Manifest> all{backup_of("own"), {.time = after_hours(12), .cluster = "own"}};
  all[0].entries[0].time = all[0].time;
  const Retention retention{1, 0, 0, {"own"}};
  CHECK(expired_backups(all, retention).empty());
  SECTION("it has expired") {
    all[1].time = after_hours(std::int64_t{24} * 30);
  }
  SECTION("the claim has opted out") {
    all[1].omitted = {{.uid = "a"}};
  }
  SECTION("the later one names it") {
    keep_deleted_claims(all[1], all[0]);
  }
  CHECK(expired_backups(all, retention) == Indexes{0});
}

TEST_CASE("two years of backups leave the newest, 8 weeks and 12 months, whatever the clock does") {
  const std::int64_t jump = GENERATE(0, 24 * 3650, -24 * 3650);
  const Retention retention{30, 8, 12, {"own"}};
  std::vector<Manifest> all;
  for (std::int64_t run = 0; run < 1460; ++run) {
    all.emplace_back(backup_of("own")).time = after_hours(12 * run + (run == 1450 ? jump : 0));
    const Indexes expired = expired_backups(all, retention);
    for (auto i = expired.rbegin(); i != expired.rend(); ++i)
      all.erase(all.begin() + static_cast<std::ptrdiff_t>(*i));
  }
  CHECK(all.back().time == "2029-01-02T12:00:00Z");
  CHECK(all.front().time == (jump == 0 ? "2028-02-29T12:00:00Z" : "2028-03-31T12:00:00Z"));
  CHECK(all.size() == (jump == 0 ? 45 : 43));
}

TEST_CASE("each retention setting keeps its backups whatever the other two are") {
  std::vector<Manifest> all;
  for (const std::int64_t day : {0, 1, 35, 42, 43, 44})
    all.emplace_back(backup_of("own")).time = after_hours(24 * day);
  CHECK(expired_backups(all, {2, 8, 12, {"own"}}) == Indexes{0, 3});
  CHECK(expired_backups(all, {2, 0, 12, {"own"}}) == Indexes{0, 2, 3});
  CHECK(expired_backups(all, {2, 0, 0, {"own"}}) == Indexes{0, 1, 2, 3});
}

TEST_CASE("the last copy of a deleted claim stays for 30 days, and a jump of the clock counts as one week") {
  const auto runs_kept = [](std::int64_t hours_apart) {
    Manifest previous = backup_of("own");
    for (int run = 1;; ++run) {
      Manifest next{.time = after_hours(run * hours_apart)};
      keep_deleted_claims(next, previous);
      if (next.deleted.empty()) return run - 1;
      previous = *Manifest::from_json(next.to_json());
    }
  };
  CHECK(runs_kept(12) == 60);
  CHECK(runs_kept(std::int64_t{24} * 365) == 5);
  Manifest opted_out{.omitted = {{.uid = "a"}}}, same = backup_of("own");
  keep_deleted_claims(opted_out, backup_of("own"));
  keep_deleted_claims(same, backup_of("own"));
  Manifest released{.excluded = {"a"}};
  keep_deleted_claims(released, backup_of("own"));
  CHECK(released.deleted.size() == 1);
  CHECK(opted_out.deleted.size() + same.deleted.size() == 0);
}

TEST_CASE("a deleted claim is remembered as long as its retained volume is saved") {
  Manifest previous = backup_of("own");
  for (std::int64_t week = 1; week < 10; ++week) {
    Manifest next = backup_of("own");
    next.time = after_hours(week * 7 * 24);
    next.entries[0].claim_object = nullptr;
    keep_deleted_claims(next, previous);
    REQUIRE(next.deleted.size() == 1);
    previous = next;
  }
}

TEST_CASE("a claim counts as deleted when another one has bound its volume") {
  Manifest next = backup_of("own");
  next.entries[0].claim = "other";
  keep_deleted_claims(next, backup_of("own"));
  CHECK(next.deleted.size() == 1);
}

TEST_CASE("a repository's generations follow each other") {
  CHECK(next_generation("site") == "site.2");
  CHECK(next_generation("site.9") == "site.10");
  CHECK(first_generation("images/pi.1_uid.3") == "images/pi.1_uid");
  CHECK(next_generation("images/pi.1_uid") == "images/pi.1_uid.2");
}

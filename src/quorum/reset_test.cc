#include "mk/quorum/reset.h"

#include <catch2/catch.hpp>
#include <optional>

#include "mk/base/files.h"
#include "mk/base/temp_dir.h"
#include "mk/quorum/replicated_store.h"
#include "run_task.h"

using namespace mk;
using namespace mk::quorum;

namespace {

// A life of a store: opened, used, killed (nothing is stopped in order).
struct Life {
  Life(const TempDir& dir, const std::string& cluster) {
    quorum::Options options;
    options.dir = dir.path() + "/db";
    options.cluster = cluster;
    store = open_single_store(loop, std::move(options)).value();
    REQUIRE(run_task(loop, store->linearize()).ok());
  }
  Result<store::Revision> put(std::string key, std::string value) {
    std::vector<store::Operation> operations;
    operations.emplace_back(store::Operation::Kind::kPut, std::move(key), SharedBytes(std::move(value)),
                            store::Operation::kAny);
    return run_task(loop, store->commit(std::move(operations), store::Durability::kDurable));
  }
  std::string state() {
    std::string out;
    const auto all = run_task(loop, store->range("", "", 0, 0)).value();
    for (const auto& entry : all.entries) out += entry.key + "=" + std::string(entry.value.view()) + " ";
    return out;
  }

  rt::Loop loop;
  std::unique_ptr<ReplicatedStore> store;
};

Result<store::Revision> reset(const TempDir& dir, const std::string& snapshot, rt::WallTime now = {}) {
  rt::Loop loop;
  const auto disk = store::make_real_disk();
  Reset options{dir.path() + "/db", "old", now, Peer{1, "10.0.0.1:2380"}, snapshot};
  return run_task(loop,
                  reset_cluster(loop, *disk, store::make_thread_worker(loop, "state"), std::move(options)));
}

}  // namespace

TEST_CASE("a reset keeps all that the server had, and its revisions go on above what anybody has seen") {
  TempDir dir;
  store::Revision before = 0;
  {
    Life life(dir, "old");
    REQUIRE(life.put("a", "1").ok());
    before = life.put("b", "2").value();
  }
  const auto after = reset(dir, "");
  REQUIRE(after.ok());
  CHECK(*after > before + 1000);
  Life life(dir, "new");
  CHECK(life.state() == "a=1 b=2 ");
  CHECK(life.put("c", "3").value() > *after);
  CHECK(run_task(life.loop, life.store->history(before, 10)).error().is(Reason::kExpired));
  REQUIRE(life.store->status().members.size() == 1);
  CHECK(life.store->status().members[0].peer.address == "10.0.0.1:2380");
}

TEST_CASE("a reset to a snapshot has what it held, and its revisions are above what came after it") {
  TempDir dir;
  const std::string file = dir.path() + "/snapshot";
  store::Revision before = 0;
  {
    Life life(dir, "old");
    REQUIRE(life.put("a", "1").ok());
    REQUIRE(run_task(life.loop, life.store->save_snapshot(file)).ok());
    before = life.put("b", "2").value();
  }
  const auto after = reset(dir, file);
  REQUIRE(after.ok());
  CHECK(*after > before);
  CHECK(!file_exists(file));
  Life life(dir, "new");
  CHECK(life.state() == "a=1 ");
}

TEST_CASE("a snapshot makes a server of an empty directory") {
  TempDir old_dir, dir;
  const std::string file = dir.path() + "/snapshot";
  {
    Life life(old_dir, "old");
    REQUIRE(life.put("a", "1").ok());
    REQUIRE(run_task(life.loop, life.store->save_snapshot(file)).ok());
  }
  REQUIRE(reset(dir, file).ok());
  CHECK(Life(dir, "new").state() == "a=1 ");
}

TEST_CASE("each restore of a snapshot gets revisions above those of the one before") {
  TempDir first, second, third;
  const std::string file = first.path() + "/snapshot";
  const auto restore = [&file](const TempDir& dir, rt::WallTime now) {
    REQUIRE(write_file(file + ".copy", read_file(file).value()).ok());
    return reset(dir, file + ".copy", now).value();
  };
  rt::WallTime now = std::chrono::sys_days(std::chrono::year(2026) / 6 / 1);
  {
    Life life(first, "old");
    REQUIRE(life.put("a", "1").ok());
    REQUIRE(run_task(life.loop, life.store->save_snapshot(file)).ok());
  }
  restore(second, now);
  const store::Revision used = Life(second, "new").put("b", "2").value();
  CHECK(restore(third, now + std::chrono::seconds(5)) > used);

  // A machine without a clock boots into 1970.
  const rt::WallTime booted{std::chrono::seconds(40)};
  CHECK(restore(TempDir(), booted + std::chrono::milliseconds(10)) > restore(TempDir(), booted) + 1'000'000);

  // A clock that has gone back is not used.
  {
    Life life(third, "new");
    REQUIRE(run_task(life.loop, life.store->save_snapshot(file)).ok());
  }
  CHECK(restore(TempDir(), now - std::chrono::hours(24)) > used + 1'000'000'000);
}

TEST_CASE("what is no snapshot is refused, and the state stays") {
  TempDir dir;
  {
    Life life(dir, "old");
    REQUIRE(life.put("a", "1").ok());
    auto stop = [&]() -> rt::Task<> { co_await life.store->stop(); };
    rt::run_until_done(life.loop, stop());
  }
  const std::string file = dir.path() + "/snapshot";
  REQUIRE(write_file(file, "this is no database, however long it may be").ok());
  CHECK(reset(dir, file).error().is(Reason::kInvalid));
  REQUIRE(reset(dir, "").ok());
  CHECK(Life(dir, "new").state() == "a=1 ");
}

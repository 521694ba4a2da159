#include <catch2/catch.hpp>

#include "quiet.h"
#include "seeds.h"
#include "world.h"

using namespace mk;
using namespace mk::sim;
using namespace std::chrono_literals;

namespace {

enum class Harm { kFlip, kShorten, kRemove };

std::string newest_segment(Server& server) {
  return "/db/log/" + server.disk().list("/db/log").value().back();
}

void harm(World& world, Server& server, const std::string& path, Harm how) {
  rt::Random& random = *world.house().random;
  const auto file = server.disk().open(path, store::Disk::Open::kExisting).value();
  const std::string content = file->read(0, file->size().value()).value();
  const auto at = content.find_first_not_of('\0', random.below(content.find_last_not_of('\0') + 1));
  if (how == Harm::kFlip) server.disk().flip_bit(path, at * 8 + random.below(8));
  if (how == Harm::kShorten) REQUIRE((file->truncate(at).ok() && file->sync().ok()));
  if (how == Harm::kRemove) REQUIRE(server.disk().remove(path).ok());
}

Harm any_harm(World& world) {
  return static_cast<Harm>(world.house().random->below(3));
}

// A snapshot makes the server write what it holds in memory to state.db.
void write_state(World& world, Server& server) {
  const auto save = [](Server* of) -> rt::Task<> { (void)co_await of->store().save_snapshot("/kept.db"); };
  world.pass(1s);
  server.spawn("snapshot", save(&server));
  world.pass(1s);
}

rt::Task<> hand_over(Server* leader, quorum::ServerId to) {
  CHECK((co_await leader->store().transfer_leadership(to)).ok());
}

// `fresh` 0: the server is only removed.
rt::Task<> replace(Server* leader, quorum::ServerId old, quorum::ServerId fresh) {
  if (fresh != 0) {
    CHECK((co_await leader->store().add(peer_of(fresh))).ok());
    CHECK((co_await leader->store().promote(fresh)).ok());
  }
  CHECK((co_await leader->store().remove(old)).ok());
}

void expect_no_loss(World& world) {
  world.settle();
  CAPTURE(world.violations());
  CHECK(world.violations().empty());
}

}  // namespace

TEST_CASE("damage: one of three servers loses its state, its log or both, and nothing is lost") {
  const Quiet quiet;
  for (std::uint64_t seed = 1; seed <= seeds(3); ++seed) {
    INFO("seed " << seed);
    World world(seed, {3, Plant::kNone, true});
    rt::Random& random = *world.house().random;
    for (int round = 0; round < 3; ++round) {
      Server& server = *world.servers().at(1 + random.below(3));
      world.run(20);
      write_state(world, server);
      world.house().network->isolate(1 + random.below(3));
      world.run(20);
      server.kill();
      const auto what = random.below(3);
      if (what != 0) harm(world, server, "/db/state.db", any_harm(world));
      if (what != 1) harm(world, server, newest_segment(server), any_harm(world));
      REQUIRE(server.start());
      world.house().network->heal();
      world.house().network->isolate(1 + random.below(3));
      world.pass(2s);
      world.run(20);
      world.house().network->heal();
      world.pass(std::chrono::milliseconds(random.below(1000)));
      server.cut_power();
      REQUIRE(server.start());
      world.pass(10s);
      REQUIRE(!server.store().status().rebuilding);
      REQUIRE(!server.store().status().lacks_state);
    }
    expect_no_loss(world);
  }
}

TEST_CASE("damage: a server that lost its log does not elect one that lacks acknowledged writes") {
  const Quiet quiet;
  World world(1, {3, Plant::kNone, true});
  Server& leader = *world.leader();
  Server& behind = *world.servers().at(leader.id() % 3 + 1);
  Server& damaged = *world.servers().at(behind.id() % 3 + 1);
  behind.kill();
  world.run(50);
  leader.kill();
  damaged.kill();
  harm(world, damaged, newest_segment(damaged), Harm::kRemove);
  REQUIRE((damaged.start() && behind.start()));
  world.pass(3min);
  CHECK(world.leader() == nullptr);
  expect_no_loss(world);
}

TEST_CASE("damage: a server that lost only its state keeps the quorum while the third is down") {
  const Quiet quiet;
  for (std::uint64_t seed = 1; seed <= 2 * seeds(2); ++seed) {
    INFO("seed " << seed);
    World world(seed, {.servers = 3, .calm = true, .witness = seed % 4 >= 2});
    world.pass(3s);
    Server& other = *world.leader();
    Server& damaged = *world.servers().at(other.id() == 1 ? 2 : 1);
    damaged.kill();
    world.run(1000);  // it then needs a snapshot, and its log begins there
    REQUIRE(damaged.start());
    world.pass(3s);
    for (auto& [id, server] : world.servers())
      if (id != other.id() && id != damaged.id()) server->kill();
    if (seed % 2 == 0) {  // its log is then the longest, so that only it can win an election
      other.spawn("transfer", hand_over(&other, damaged.id()));
      world.pass(1s);
      REQUIRE(damaged.leads());
      world.house().network->isolate(other.id());
    }
    world.run(20);
    damaged.kill();
    harm(world, damaged, "/db/state.db", any_harm(world) == Harm::kRemove ? Harm::kRemove : Harm::kShorten);
    world.house().network->heal();
    REQUIRE(damaged.start());
    REQUIRE(damaged.store().status().lacks_state);
    if (seed % 3 == 0) {
      world.pass(std::chrono::milliseconds(world.house().random->below(1500)));
      damaged.cut_power();
      REQUIRE(damaged.start());
    }
    for (int round = 0; round < 8; ++round) {
      world.run(10);
      world.pass(1s);
    }
    CHECK(damaged.ready());
    CHECK(world.leader() != nullptr);
    expect_no_loss(world);
  }
}

TEST_CASE("damage: a server that lost its log learns that a member was replaced meanwhile") {
  const Quiet quiet;
  World world(1, {3, Plant::kNone, true});
  Server& leader = *world.leader();
  Server& replaced = *world.servers().at(leader.id() % 3 + 1);
  Server& damaged = *world.servers().at(replaced.id() % 3 + 1);
  world.run(20);
  damaged.kill();
  auto& fresh = world.servers()[4] =
      std::make_unique<Server>(world.house(), 4, std::vector<quorum::Member>());
  REQUIRE(fresh->start());
  leader.spawn("replace", replace(&leader, replaced.id(), 4));
  world.pass(5s);
  replaced.kill();
  world.run(20);
  harm(world, damaged, newest_segment(damaged), Harm::kRemove);
  REQUIRE(damaged.start());
  REQUIRE(damaged.store().status().rebuilding);
  world.pass(5s);
  CHECK(!damaged.store().status().rebuilding);
  CHECK(damaged.ready());
  expect_no_loss(world);
}

TEST_CASE("damage: a server that lost its whole store learns that it was removed meanwhile") {
  const Quiet quiet;
  World world(1, {3, Plant::kNone, true});
  Server& leader = *world.leader();
  Server& damaged = *world.servers().at(leader.id() % 3 + 1);
  world.run(20);
  damaged.kill();
  leader.spawn("remove", replace(&leader, damaged.id(), 0));
  world.pass(2s);
  harm(world, damaged, newest_segment(damaged), Harm::kRemove);
  harm(world, damaged, "/db/state.db", Harm::kRemove);
  REQUIRE(damaged.start());
  world.pass(5s);
  REQUIRE(damaged.failure());
  CHECK(damaged.failure()->is(Reason::kForbidden));
}

TEST_CASE("damage: one of three servers keeps running when its background check finds it") {
  const Quiet quiet;
  World world(1, {3, Plant::kNone, true});
  Server& server = *world.servers().at(world.leader()->id() % 3 + 1);
  world.run(50);
  write_state(world, server);
  harm(world, server, "/db/state.db", Harm::kShorten);
  world.house().clock.run(world.house().loop, 11min);
  CHECK(!server.failure());
  CHECK(server.store().figures().state_damaged);
  server.kill();
  expect_no_loss(world);
}

TEST_CASE("damage: one of two servers rebuilds from the other") {
  const Quiet quiet;
  World world(1, {2, Plant::kNone, true});
  world.run(50);
  Server& server = *world.leader();
  server.kill();
  harm(world, server, newest_segment(server), Harm::kRemove);
  expect_no_loss(world);
}

TEST_CASE("damage: one of two servers rebuilds from the other beside a learner") {
  const Quiet quiet;
  World world(1, {2, Plant::kNone, true});
  Server& server = *world.leader();
  auto& learner = world.servers()[3] = std::make_unique<Server>(world.house(), 3, std::vector<quorum::Member>());
  REQUIRE(learner->start());
  const auto add = [](Server* leader) -> rt::Task<> { CHECK((co_await leader->store().add(peer_of(3))).ok()); };
  server.spawn("add", add(&server));
  world.pass(5s);
  world.run(50);
  server.kill();
  harm(world, server, newest_segment(server), Harm::kRemove);
  REQUIRE(server.start());
  REQUIRE(server.store().status().rebuilding);
  world.pass(20s);
  CHECK(!server.store().status().rebuilding);
  expect_no_loss(world);
}

TEST_CASE("damage: a single server rebuilds its log and then its state from its own files") {
  const Quiet quiet;
  for (std::uint64_t seed = 1; seed <= seeds(4); ++seed) {
    INFO("seed " << seed);
    World world(seed, {1, Plant::kNone, true});
    Server& server = *world.leader();
    world.run(30);
    write_state(world, server);
    if (seed % 2 == 0) {
      harm(world, server, newest_segment(server), Harm::kFlip);
      world.run(30);
      server.kill();
      REQUIRE(server.start());
      world.pass(11min);  // the background check makes a checkpoint
    }
    world.run(30);
    server.cut_power();
    harm(world, server, "/db/state.db", any_harm(world));
    expect_no_loss(world);
  }
}

TEST_CASE("damage: a single server whose log has lost acknowledged writes does not start") {
  const Quiet quiet;
  for (const Harm how : {Harm::kShorten, Harm::kRemove}) {
    World world(1, {1, Plant::kNone, true});
    Server& server = *world.leader();
    world.run(30);
    server.kill();
    harm(world, server, newest_segment(server), how);
    for (int attempt = 0; attempt < 2; ++attempt) {
      REQUIRE(!server.start());
      CHECK(server.failure()->is(Failure::kCorruption));
      server.kill();
    }
  }
}

TEST_CASE("damage: the background check finds it, and the next start repairs it") {
  const Quiet quiet;
  World world(1, {1, Plant::kNone, true});
  Server& server = *world.leader();
  world.run(50);
  write_state(world, server);
  harm(world, server, "/db/state.db", Harm::kShorten);
  world.house().clock.run(world.house().loop, 11min);
  REQUIRE(server.failure());
  server.kill();
  expect_no_loss(world);
}

TEST_CASE("damage: a single server with a failing disk serves reads until the disk works again") {
  const Quiet quiet;
  World world(1, {1, Plant::kNone, true});
  Server& server = *world.leader();
  world.run(30);
  server.disk().set_faults({.write_error = 1});
  world.run(30);
  world.pass(1min);
  const auto reads = world.house().witness.reads();
  world.run(30);
  CHECK(world.house().witness.reads() > reads);
  server.disk().set_faults({});
  world.house().clock.run(world.house().loop, 10s);
  REQUIRE(server.failure());
  server.kill();
  expect_no_loss(world);
}

TEST_CASE("slow disks and links: three servers elect a leader, and another, within 30 s") {
  const Quiet quiet;
  for (std::uint64_t seed = 1; seed <= seeds(4); ++seed) {
    INFO("seed " << seed);
    World world(seed, {3, Plant::kNone, true});
    House& house = world.house();
    if (seed % 4 == 0) house.network->set_faults({.shortest = 300ms, .longest = 350ms});
    for (auto& [id, server] : world.servers()) {
      server->kill();
      if (id <= seed % 4) server->set_sync_time(3s);
      server->start();
    }
    for (int round = 0; round < 2; ++round) {
      REQUIRE(house.clock.run_until(house.loop, 30s, [&] { return world.leader() != nullptr; }));
      world.leader()->kill();
    }
  }
}

TEST_CASE("a day of heartbeats and compactions writes less than 4 MB on a single server") {
  const Quiet quiet;
  World world(1, {1, Plant::kNone, true});
  Server& server = *world.leader();
  const auto beat = [](Server* of, std::uint64_t count) -> rt::Task<> {
    const std::string key = apiserver::Cacher::store_key(kLazy, api::Key("", "node"));
    std::vector<store::Operation> operations;
    operations.emplace_back(store::Operation::Kind::kPut, key, object_of(key, count, 500),
                            store::Operation::kAny);
    (void)co_await of->store().commit(std::move(operations), store::Durability::kLazy);
    if (count % 30 == 0) (void)co_await of->store().compact(of->store().revision() - 30);
  };
  for (std::uint64_t count = 1; count <= 8640; ++count) {
    server.spawn("heartbeat", beat(&server, count));
    world.house().clock.run(world.house().loop, 10s);
  }
  CHECK(server.disk().bytes_written() < 4'000'000);
  CHECK(server.disk().sync_count() < 500);
}

#include <catch2/catch.hpp>

#include "mk/quorum/witness.h"
#include "quiet.h"
#include "seeds.h"
#include "world.h"

using namespace mk;
using namespace mk::sim;
using namespace std::chrono_literals;

namespace {

constexpr quorum::ServerId kWitnessId = quorum::kWitnessBit | 3;
constexpr World::Options kTwoAndWitness{.servers = 3, .calm = true, .witness = true};

bool full_server_leads(World& world) {
  return world.leader() != nullptr && world.leader()->id() != kWitnessId;
}

bool becomes(World& world, rt::Duration limit, const std::function<bool()>& holds) {
  return world.house().clock.run_until(world.house().loop, limit, holds);
}

void set_witness_delay(World& world, rt::Duration each_way) {
  world.house().network->set_extra_delay(kWitnessId, each_way);
}

// How long 20 durable writes take, one after the other.
rt::Duration time_writes(World& world, Server& server) {
  bool done = false;
  const auto write = [](Server* by, bool* finished) -> rt::Task<> {
    const std::string key = apiserver::Cacher::store_key(kDurable, api::Key("", "timed"));
    for (int count = 0; count < 20; ++count) {
      std::vector<store::Operation> operations;
      operations.emplace_back(store::Operation::Kind::kPut, key, object_of(key, 0, 10),
                              store::Operation::kAny);
      const auto committed = co_await by->store().commit(std::move(operations), store::Durability::kDurable);
      CHECK(committed.ok());
      CHECK((co_await by->store().linearize()).ok());
    }
    *finished = true;
  };
  const rt::MonoTime began = world.house().clock.mono();
  server.spawn("timed writes", write(&server, &done));
  REQUIRE(becomes(world, 1min, [&] { return done; }));
  return world.house().clock.mono() - began;
}

}  // namespace

TEST_CASE("a witness: when either server loses power, the other one leads within seconds") {
  const Quiet quiet;
  for (std::uint64_t seed = 1; seed <= seeds(3, 12); ++seed) {
    INFO("seed " << seed);
    World world(seed, kTwoAndWitness);
    set_witness_delay(world, (seed % 3) * 100ms);
    for (int round = 0; round < 4; ++round) {
      REQUIRE(becomes(world, 5s, [&] { return full_server_leads(world); }));
      world.run(40);
      Server& lost = *world.servers().at(1 + world.house().random->below(2));
      world.house().network->isolate(lost.id());  // no connection is closed
      lost.cut_power();
      REQUIRE(becomes(world, 5s, [&] { return full_server_leads(world); }));
      world.run(40);
      world.house().network->heal();
      REQUIRE(lost.start());
      world.pass(2s);
    }
    world.settle();
    CAPTURE(world.violations());
    CHECK(world.violations().empty());
  }
}

TEST_CASE("a witness: it leads only until a server that was away has caught up") {
  const Quiet quiet;
  for (std::uint64_t seed = 1; seed <= seeds(3, 12); ++seed) {
    INFO("seed " << seed);
    World world(seed, kTwoAndWitness);
    set_witness_delay(world, (seed % 3) * 100ms);
    world.pass(5s);
    Server& first = *world.leader();
    REQUIRE(first.id() != kWitnessId);
    Server& second = *world.servers().at(3 - first.id());
    second.kill();
    world.run(seed % 2 == 0 ? 20 : 1000);  // the longer absence needs a snapshot
    world.pass(2s);
    first.cut_power();
    REQUIRE(second.start());
    REQUIRE(becomes(world, 5s, [&] { return world.servers().at(kWitnessId)->leads(); }));
    REQUIRE(becomes(world, 5s, [&] { return second.leads(); }));
    world.run(20);
    world.settle();
    CAPTURE(world.violations());
    CHECK(world.violations().empty());
  }
}

TEST_CASE("a witness: a distant one does not slow reads and writes until a server is lost") {
  const Quiet quiet;
  World world(1, kTwoAndWitness);
  set_witness_delay(world, 200ms);
  world.pass(5s);
  Server& leader = *world.leader();
  Server& follower = *world.servers().at(3 - leader.id());
  CHECK(time_writes(world, leader) < 200ms);
  CHECK(time_writes(world, follower) < 200ms);
  follower.kill();
  CHECK(time_writes(world, leader) > 20 * 400ms);
}

TEST_CASE("a witness: a leader that stops hands over to the other server") {
  const Quiet quiet;
  for (std::uint64_t seed = 1; seed <= seeds(2, 6); ++seed) {
    World world(seed, kTwoAndWitness);
    world.pass(5s);
    world.run(20);
    Server& leader = *world.leader();
    leader.spawn("stop", leader.store().stop());
    REQUIRE(becomes(world, 1s, [&] { return world.leader() != nullptr && !leader.leads(); }));
    CHECK(world.leader()->id() == 3 - leader.id());
  }
}

TEST_CASE("a witness: storms lose nothing") {
  const Quiet quiet;
  for (std::uint64_t seed = 1; seed <= seeds(3, 15); ++seed) {
    INFO("seed " << seed);
    World world(seed, {.servers = 3, .witness = true});
    world.run(300);
    world.settle();
    CAPTURE(world.violations());
    CHECK(world.violations().empty());
  }
}

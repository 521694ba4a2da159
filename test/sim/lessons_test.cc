#include <catch2/catch.hpp>

#include <algorithm>

#include "seeds.h"
#include "testing/test_cluster.h"
#include "world.h"

// Consistency bugs that etcd had and published, where they could happen here too; README.md has the table.
using namespace mk;
using namespace mk::sim;
using store::Operation;

namespace {

World::Options calm(std::size_t servers) {
  World::Options options;
  options.servers = servers;
  options.calm = true;
  return options;
}

template <class T>
T outcome(World& world, Server& server, rt::Task<T> task) {
  auto out = std::make_shared<std::optional<T>>();
  auto body = [](rt::Task<T> work, std::shared_ptr<std::optional<T>> to) -> rt::Task<> {
    to->emplace(co_await std::move(work));
  };
  server.spawn("outcome", body(std::move(task), out));
  REQUIRE(world.house().clock.run_until(world.house().loop, std::chrono::seconds(30),
                                        [&] { return out->has_value(); }));
  return std::move(**out);
}

const std::string kKey = apiserver::Cacher::store_key(kDurable, api::Key("", "k"));

Revision write(World& world, Server& server, std::uint64_t value, Revision expected = Operation::kAny) {
  std::vector<Operation> operations;
  const auto kind = value == 0 ? Operation::Kind::kRemove : Operation::Kind::kPut;
  operations.emplace_back(kind, kKey, value == 0 ? SharedBytes() : object_of(kKey, value, 0), expected);
  return outcome(world, server, server.door().commit(std::move(operations), store::Durability::kDurable))
      .value();
}

Server& restarted(World& world, Server& server, bool power) {
  power ? server.cut_power() : server.kill();
  REQUIRE(server.start());
  REQUIRE(world.house().clock.run_until(world.house().loop, std::chrono::seconds(30),
                                        [&] { return server.ready(); }));
  return server;
}

}  // namespace

TEST_CASE("etcd 14370: a lone server acknowledges nothing before it is on its disk") {
  World world(1, calm(1));
  Server& server = *world.servers().at(1);
  for (std::uint64_t value = 1; value <= 20; ++value) {
    const Revision revision = write(world, server, value);
    restarted(world, server, true);
    const auto object = server.cacher().get(kDurable, api::Key("", "k"));
    CHECK(value_of(object) == value);
    CHECK(object.resource_version() == std::to_string(revision));
  }
}

TEST_CASE("etcd 13766, 14685: a crash while changes are applied and compacted skips none and repeats none") {
  for (std::uint64_t seed = 1; seed <= seeds(5, 20); ++seed) {
    World world(seed, calm(3));
    for (int round = 0; round < 4; ++round) {
      world.run(15);
      Server* leader = world.leader();
      if (leader == nullptr) continue;
      auto compaction = [](Server* by) -> rt::Task<> {
        (void)(co_await by->store().compact(by->store().revision())).ok();
      };
      leader->spawn("compact", compaction(leader));
      world.pass(std::chrono::microseconds(100 * seed));
      for (auto& [id, server] : world.servers()) server->kill();
      for (auto& [id, server] : world.servers()) server->start();
    }
    world.settle();  // compares states and the hashes of all servers
    REQUIRE(world.violations() == std::vector<std::string>());
  }
}

TEST_CASE(
    "etcd 17780: revisions do not go back when the last changes were removals, compacted before a crash") {
  World world(1, calm(1));
  Server& server = *world.servers().at(1);
  write(world, server, 1);
  const Revision removal = write(world, server, 0);
  REQUIRE(outcome(world, server, server.store().compact(removal)).ok());
  restarted(world, server, false);
  CHECK(server.store().revision() >= removal);
  CHECK(write(world, server, 2) > removal);
}

TEST_CASE("etcd 18089: a compaction up to a removal hides it from nobody who has not seen it") {
  World world(1, calm(1));
  Server& server = *world.servers().at(1);
  const Revision made = write(world, server, 1), removal = write(world, server, 0);
  REQUIRE(outcome(world, server, server.store().compact(removal)).ok());
  const auto before = outcome(world, server, server.store().history(made, 10));
  CHECK(before.error().is(Reason::kExpired));  // told to look anew
  CHECK(outcome(world, server, server.store().history(removal, 10)).value().empty());
  // Nor does the API cache, before or after it has read everything anew.
  for (int round = 0; round < 2; ++round) {
    const auto watch = server.cacher().resource(kDurable).watch(apiserver::Filter(), made);
    if (watch.ok()) {
      const auto item = (*watch)->try_next();
      REQUIRE(item);
      CHECK(item->revision == removal);
    }
    restarted(world, server, false);
  }
}

TEST_CASE(
    "etcd 20221, 17247: a watch that goes on at a server that is behind is shown nothing old and nothing "
    "twice") {
  World world(1, calm(3));
  Server* leader = world.leader();
  REQUIRE(leader != nullptr);
  Server& behind = *world.servers().at(leader->id() == 1 ? 2 : 1);
  REQUIRE(world.house().clock.run_until(world.house().loop, std::chrono::seconds(30),
                                        [&] { return leader->ready() && behind.ready(); }));
  world.house().network->isolate(behind.id());
  Revision seen = 0;
  for (std::uint64_t value = 1; value <= 5; ++value) seen = write(world, *leader, value);
  REQUIRE(behind.cacher().revision() < seen);
  REQUIRE(behind.cacher().may_be_behind(std::to_string(seen)));
  world.house().network->heal();
  REQUIRE(outcome(world, behind, behind.door().linearize()).ok());
  const auto watch = behind.cacher().resource(kDurable).watch(apiserver::Filter(), seen).value();
  CHECK(!watch->try_next());
  const Revision next = write(world, *world.leader(), 6);
  world.pass(std::chrono::seconds(1));
  const auto item = watch->try_next();
  REQUIRE(item);
  CHECK(item->revision == next);
  CHECK(!watch->try_next());
}

TEST_CASE("a watch that has seen heartbeats which no server has any more is told to look again") {
  World world(1, calm(3));
  Server* leader = world.leader();
  REQUIRE(leader != nullptr);
  const std::string key = apiserver::Cacher::store_key(kLazy, api::Key("", "k"));
  std::vector<Operation> operations;
  operations.emplace_back(Operation::Kind::kPut, key, object_of(key, 1, 0), Operation::kAny);
  auto commit = leader->door().commit(std::move(operations), store::Durability::kLazy);
  const Revision seen = outcome(world, *leader, std::move(commit)).value();
  for (auto& [id, server] : world.servers()) server->kill();
  for (auto& [id, server] : world.servers()) server->start();
  const auto all_ready = [&] {
    return std::all_of(world.servers().begin(), world.servers().end(),
                       [](const auto& each) { return each.second->ready(); });
  };
  REQUIRE(world.house().clock.run_until(world.house().loop, std::chrono::seconds(30), all_ready));
  std::vector<std::shared_ptr<apiserver::CacheWatcher>> watches;
  for (auto& [id, server] : world.servers()) {
    const auto watch = server->cacher().resource(kLazy).watch(apiserver::Filter(), seen);
    if (watch.ok()) watches.push_back(*watch);
  }
  // The first entry of the new leader says which revisions are lost.
  write(world, *world.leader(), 2);
  world.pass(std::chrono::seconds(1));
  for (const auto& watch : watches) CHECK(!watch->caught_up());
}

namespace {

// Another server begins to lead while the past is read.
class SkippingStore : public apiserver::testing::FakeStore {
 public:
  void set_skipped(Skipped skipped) override { skipped_ = std::move(skipped); }
  rt::Task<Result<std::vector<store::Change>>> history(Revision, std::size_t) override {
    if (std::exchange(now_, 100) != 100) skipped_(100);
    co_return std::vector<store::Change>();
  }
  rt::Task<Result<std::vector<store::Change>>> replay(Revision since, std::size_t limit) override {
    return history(since, limit);
  }
  Revision revision() const override { return now_; }

 private:
  Revision now_ = 10;
  Skipped skipped_;
};

}  // namespace

TEST_CASE("a server that starts while revisions are skipped takes no watch from below them") {
  SkippingStore store;
  apiserver::Cacher cacher(store);
  rt::Loop loop;
  auto load = [&]() -> rt::Task<> { REQUIRE((co_await cacher.load()).ok()); };
  rt::run_until_done(loop, load());
  CHECK(cacher.resource(kLazy).watch(apiserver::Filter(), 50).error().is(Reason::kExpired));
  CHECK(cacher.resource(kLazy).watch(apiserver::Filter(), 100).ok());
}

#include <catch2/catch.hpp>

#include "quiet.h"
#include "raft/messages.h"
#include "seeds.h"
#include "world.h"

// The checkers are worth what they find: each test does one thing that no store may do.
using namespace mk;
using namespace mk::sim;
using quorum::ServerId;

namespace {

// Does a violation of some seed say so? Every other seed may be lucky.
template <class Run>
bool finds(std::string_view what, World::Options options, Run run, std::uint64_t count = 10) {
  const Quiet quiet;
  bool found = false;
  for (std::uint64_t seed = 1; seed <= count && !found; ++seed) {
    World world(seed, options);
    run(world);
    for (const auto& violation : world.violations())
      found = found || violation.find(what) != std::string::npos;
  }
  return found;
}

World::Options calm(std::size_t servers, Plant plant = Plant::kNone) {
  World::Options options;
  options.servers = servers;
  options.plant = plant;
  options.calm = true;
  return options;
}

void work(World& world) {
  world.run(100);
  world.settle();
}

}  // namespace

TEST_CASE("nothing is found where nothing is planted") {
  CHECK(!finds("", calm(3), work, seeds(3, 10)));
}

TEST_CASE("a sync that makes nothing durable is found") {
  const auto run = [](World& world) {
    for (auto& [id, server] : world.servers()) server->disk().set_lying_sync(true);
    world.run(60);
    for (auto& [id, server] : world.servers()) server->cut_power();
    for (auto& [id, server] : world.servers()) {
      server->disk().set_lying_sync(false);
      server->start();
    }
    world.run(60);
    world.settle();
  };
  CHECK(finds("", calm(3), run));
}

TEST_CASE("a write that is acknowledged before a quorum has it is found") {
  // Followers say that they have what they never got; then who led is gone.
  const auto run = [](World& world) {
    world.run(30);
    Server* leader = world.leader();
    if (leader == nullptr) return;
    const ServerId first = leader->id();
    world.house().network->set_filter([&world, first](ServerId from, ServerId to, SharedBytes frame) {
      const auto message = quorum::decode_message(frame.view());
      const auto* append = message.ok() ? std::get_if<quorum::Append>(&*message) : nullptr;
      if (from != first || append == nullptr || append->entries.empty()) return true;
      const quorum::Index last = append->entries.back().index;
      world.servers().at(to)->links().send(
          from, quorum::encode_message(quorum::AppendResult{append->term, 0, last, last, false}));
      return false;
    });
    world.run(4);  // few writes: the witness lists no more than 20 violations
    leader->kill();
    world.house().network->set_filter({});
    world.pass(std::chrono::seconds(5));
    world.run(30);
    world.settle();
  };
  CHECK(finds("not linearizable", calm(3), run));
}

TEST_CASE("a commit that happens twice is found") {
  CHECK(finds("happened twice", calm(3, Plant::kTwice), work));
}

TEST_CASE("a watch event that is dropped is found") {
  CHECK(finds("missed revision", calm(3, Plant::kLostEvent), work));
}

TEST_CASE("a revision that names two changes is found") {
  CHECK(finds("names two changes", calm(3, Plant::kUsedRevision), work));
}

TEST_CASE(
    "a server whose state differs is found, ends with advice, does not come back, and the others go on") {
  auto quiet = std::make_unique<Quiet>();
  bool flipped = false, sending = false;  // the world's destructor still calls the filter
  World world(1, calm(3));
  Server* leader = world.leader();
  REQUIRE(leader != nullptr);
  const ServerId odd = leader->id() == 3 ? 2 : 3;
  // One bit of each frame with values, in the memory of one server.
  world.house().network->set_filter([&, odd](ServerId from, ServerId to, SharedBytes frame) {
    const auto at = frame.view().find(R"("v":")");
    if (sending || to != odd || at == std::string_view::npos) return true;
    std::string changed(frame.view());
    changed[at + 5] ^= 1;  // of the value's first digit
    sending = flipped = true;
    world.servers().at(from)->links().send(to, SharedBytes(std::move(changed)));
    sending = false;
    return false;
  });
  world.run(200);
  // A server applies what is little when it has waited for some minutes.
  for (int i = 0; i < 20 && world.servers().at(odd)->runs(); ++i) world.pass(std::chrono::minutes(1));
  quiet.reset();
  REQUIRE(flipped);
  Server& ended = *world.servers().at(odd);
  REQUIRE(!ended.runs());
  CHECK(ended.failure()->message().find("mk members remove " + std::to_string(odd)) != std::string::npos);
  CHECK(!ended.start());
  CHECK(ended.failure()->message().find("mk members remove") != std::string::npos);
  for (auto& [id, server] : world.servers()) {
    if (id == odd) continue;
    REQUIRE(server->ready());
    CHECK(server->store().status().differing == std::vector<ServerId>{odd});
  }
  const std::size_t before = world.house().witness.acknowledged();
  world.run(30);
  CHECK(world.house().witness.acknowledged() > before);
}

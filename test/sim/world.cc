#include "world.h"

#include <fmt/format.h>

#include <algorithm>

#include "mk/quorum/witness.h"

namespace mk::sim {
namespace {

using store::Durability;
using store::Operation;

constexpr std::size_t kKeys = 6;  // of each resource: few, so that clients get in each other's way

}  // namespace

World::World(std::uint64_t seed, Options options) : house_(seed), calm_(options.calm) {
  house_.plant = options.plant;
  const std::size_t count = options.servers != 0 ? options.servers : 1 + house_.random->below(5);
  std::vector<quorum::Member> founders;
  for (quorum::ServerId id = 1; id <= count; ++id)
    founders.push_back({peer_of(options.witness && id == count ? id | quorum::kWitnessBit : id)});
  for (const quorum::Member& founder : founders) {
    const quorum::ServerId id = founder.peer.id;
    servers_[id] = std::make_unique<Server>(house_, id, founders);
    servers_[id]->start();
  }
  for (int i = 0; i < 2; ++i) {
    watches_.push_back(std::make_unique<Watch>(house_, kDurable));
    watches_.push_back(std::make_unique<Watch>(house_, kLazy));
  }
  house_.clock.run_until(house_.loop, std::chrono::seconds(30), [this] { return any_ready() != nullptr; });
}

World::~World() {
  for (auto& [id, server] : servers_) server->kill();
}

void World::pass(rt::Duration time) {
  house_.clock.run(house_.loop, time);
  for (auto& watch : watches_) watch->turn(any_ready());
  look();
}

void World::run(int steps) {
  for (int step = 0; step < steps; ++step) {
    const auto shortly = std::chrono::microseconds(house_.random->below(1500));
    const auto longer = std::chrono::milliseconds(house_.random->below(40));
    pass(house_.random->below(3) != 0 ? rt::Duration(shortly) : rt::Duration(longer));
    for (auto count = house_.random->below(4); count > 0; --count) ask();
    if (!calm_ && house_.random->below(8) == 0) strike();
  }
}

// Servers.

Server& World::any() {
  auto at = servers_.begin();
  std::advance(at, house_.random->below(servers_.size()));
  return *at->second;
}

Server* World::any_ready() {
  std::vector<Server*> ready;
  for (auto& [id, server] : servers_)
    if (server->ready() && !server->failure()) ready.push_back(server.get());
  return ready.empty() ? nullptr : ready[house_.random->below(ready.size())];
}

Server* World::leader() {
  for (auto& [id, server] : servers_)
    if (server->leads()) return server.get();
  return nullptr;
}

void World::look() {
  for (auto& [id, server] : servers_) {
    if (!server->runs()) continue;
    const auto figures = server->store().figures();
    if (figures.hashed_index != 0) house_.witness.hashed(figures.hashed_index, figures.hash);
    if (!server->failure()) continue;
    // Ended by itself: because its disk was full, or it was removed.
    if (server->failure()->is(Reason::kInternalError))
      house_.witness.violate(fmt::format("server {} ended: {}", id, server->failure()->message()));
    server->kill();
  }
}

// Clients, each asking as the API server does (registry/): what it read decides what it writes.

std::string World::any_key() {
  const api::Gvr& resource = house_.random->below(4) == 0 ? kLazy : kDurable;
  return apiserver::Cacher::store_key(resource,
                                      api::Key("", fmt::format("k{}", house_.random->below(kKeys))));
}

void World::ask() {
  Server* server = any_ready();
  if (server == nullptr) return;
  const auto what = house_.random->below(10);
  if (what < 4) return server->spawn("read", read(this, server, any_key()));
  if (what < 6) return server->spawn("overwrite", overwrite(this, server, any_key()));
  server->spawn("write", write(this, server, any_key(), what == 9));
}

rt::Task<> World::read(World* world, Server* server, std::string key) {
  Witness& witness = world->house_.witness;
  const auto id = witness.ask({KeyOperation::Kind::kRead, key});
  if (server->cacher().may_be_behind("")) {
    auto known = co_await server->door().linearize();
    if (!known.ok()) co_return;
  }
  const auto& resource = is_lazy(key) ? kLazy : kDurable;
  const auto object = server->cacher().get(resource, apiserver::Cacher::object_key(key));
  witness.answer_read(id, value_of(object), object ? std::stoll(std::string(object.resource_version())) : 0);
}

Witness::Id World::ask_to_put(const std::string& key, Revision expected, std::vector<Operation>& operations) {
  const std::uint64_t value = ++last_value_;
  const std::size_t padding = house_.random->below(8) == 0 ? house_.random->below(8000) : 20;
  operations.emplace_back(Operation::Kind::kPut, key, object_of(key, value, padding), expected);
  return house_.witness.ask({KeyOperation::Kind::kPut, key, value, expected});
}

rt::Task<> World::overwrite(World* world, Server* server, std::string key) {
  std::vector<Operation> operations;
  const auto id = world->ask_to_put(key, Operation::kAny, operations);
  auto done = co_await server->door().commit(std::move(operations),
                                             is_lazy(key) ? Durability::kLazy : Durability::kDurable);
  world->house_.witness.answer_write(id, done);
}

rt::Task<> World::write(World* world, Server* server, std::string key, bool remove) {
  if (server->cacher().may_be_behind("")) {
    auto known = co_await server->door().linearize();
    if (!known.ok()) co_return;
  }
  const auto& resource = is_lazy(key) ? kLazy : kDurable;
  const auto object = server->cacher().get(resource, apiserver::Cacher::object_key(key));
  const Revision expected = object ? std::stoll(std::string(object.resource_version())) : Operation::kAbsent;
  if (remove && !object) co_return;
  std::vector<Operation> operations;
  Witness::Id id = 0;
  if (remove) {
    operations.emplace_back(Operation::Kind::kRemove, key, SharedBytes(), expected);
    id = world->house_.witness.ask({KeyOperation::Kind::kRemove, key, 0, expected});
  } else {
    id = world->ask_to_put(key, expected, operations);
  }
  auto done = co_await server->door().commit(std::move(operations),
                                             is_lazy(key) ? Durability::kLazy : Durability::kDurable);
  world->house_.witness.answer_write(id, done);
}

// The end.

bool World::is_member(quorum::ServerId id) {
  Server* server = leader();
  if (server == nullptr) return false;
  const auto members = server->store().status().members;
  return std::any_of(members.begin(), members.end(),
                     [id](const auto& member) { return member.peer.id == id; });
}

bool World::agree() {
  Server* first = leader();
  if (first == nullptr || !first->ready()) return false;
  for (auto& [id, server] : servers_) {
    if (!is_member(id)) continue;
    if (!server->ready() || server->store().status().applied != first->store().status().applied ||
        server->cacher().revision() != first->cacher().revision())
      return false;
  }
  return std::all_of(watches_.begin(), watches_.end(), [](const auto& watch) { return watch->caught_up(); });
}

// After the faults ended: 40 s are more than lazy_delay, so that what was only in memory is everywhere.
void World::settle() {
  house_.network->heal();
  house_.network->set_faults({});
  for (auto& [id, server] : servers_) server->disk().set_faults({});
  bool agreed = false;
  for (int second = 0; second < 100 && !agreed; ++second) {
    for (auto& [id, server] : servers_)
      if (!server->runs()) server->start();
    // A leader's followers learn from its first entry where its revisions began.
    Server* first = second % 10 == 5 ? leader() : nullptr;
    if (first != nullptr && first->ready()) first->spawn("mark", overwrite(this, first, any_key()));
    pass(std::chrono::seconds(1));
    agreed = second >= 40 && agree();
  }
  if (!agreed) {
    std::string who;
    for (auto& [id, server] : servers_)
      who += fmt::format("; {}: runs {} ready {} leads {} applied {} member {}", id, server->runs(),
                         server->ready(), server->leads(),
                         server->runs() ? server->store().status().applied : 0, is_member(id));
    return house_.witness.violate("the servers do not come to agree" + who);
  }
  Witness& witness = house_.witness;
  for (auto& [id, server] : servers_) {
    if (!is_member(id)) continue;
    for (const auto* resource : {&kDurable, &kLazy}) {
      const std::string prefix = apiserver::Cacher::store_prefix(*resource, "");
      if (!is_lazy(prefix))
        witness.state(prefix, server->cacher().revision(), state_of(server->cacher(), *resource));
    }
    for (auto& watch : watches_) watch->check(*server);
    auto done = std::make_shared<bool>(false);
    server->spawn("past", check_past(this, server.get(), done));
    house_.clock.run_until(house_.loop, std::chrono::seconds(20), [done] { return *done; });
    if (!*done) witness.violate(fmt::format("server {} does not tell its past", id));
  }
  pass(std::chrono::seconds(1));  // reading made them apply all they had: their hashes are known now
  witness.check_requests();
}

// The state at some revisions that no compaction has reached, as the database has it.
rt::Task<> World::check_past(World* world, Server* server, std::shared_ptr<bool> done) {
  const std::string prefix = apiserver::Cacher::store_prefix(kDurable, "");
  const Revision first = server->store().compacted(), last = server->store().revision();
  for (int i = 0; i < 4; ++i) {
    const auto span = static_cast<std::uint64_t>(last - first);
    const Revision at = i == 0 ? last : first + static_cast<Revision>(world->house_.random->below(span + 1));
    if (at == 0) continue;
    auto range = co_await server->store().range(prefix, "", 0, at);
    if (!range.ok()) {
      world->house_.witness.violate(fmt::format("revision {} is gone: {}", at, range.error().message()));
      continue;
    }
    Witness::State state;
    for (const auto& entry : range->entries)
      state[entry.key] = Witness::Live{value_in(entry.value), entry.revision};
    world->house_.witness.state(prefix, at, state);
  }
  *done = true;
}

}  // namespace mk::sim

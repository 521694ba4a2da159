#include "world.h"

// What happens to the servers of a World.
namespace mk::sim {

using quorum::Member;
using quorum::ServerId;

void World::strike() {
  Server& server = any();
  switch (house_.random->below(16)) {
    case 0:
    case 1:
      if (server.runs()) ++counts_.crashes;
      return server.kill();
    case 2:
      if (server.runs()) ++counts_.crashes;
      return server.cut_power();
    case 3:  // of the whole house
      for (auto& [id, other] : servers_) other->cut_power();
      ++counts_.crashes;
      return;
    case 4:
    case 5:
    case 6:
    case 7:
      if (!server.runs()) server.start();
      return;
    case 8:
    case 9:
      return strike_network();
    case 10:
      return strike_disk(server);
    case 11:
      return strike_clock(server);
    case 12:
      if (server.ready()) server.spawn("transfer", transfer(&server));
      return;
    case 13:
      if (server.ready()) server.spawn("snapshot", snapshot(this, &server));
      return;
    case 14: {
      if (!server.ready()) return;
      const auto revision = static_cast<std::uint64_t>(server.cacher().revision());
      return server.spawn("compact",
                          compact(this, &server, static_cast<Revision>(house_.random->below(revision + 1))));
    }
    default:
      if (server.ready()) change_members(server);
  }
}

void World::strike_network() {
  rt::Random& random = *house_.random;
  switch (random.below(5)) {
    case 0:
      return house_.network->cut(any().id(), any().id());
    case 1:
      return house_.network->isolate(any().id());
    case 2: {
      quorum::SimNetwork::Faults faults;
      faults.drop = random.below(3) == 0 ? 0.2 * random.unit() : 0;
      faults.duplicate = random.below(3) == 0 ? 0.2 * random.unit() : 0;
      faults.overtake = random.below(3) == 0 ? 0.2 * random.unit() : 0;
      faults.longest = random.below(4) == 0 ? std::chrono::milliseconds(80) : std::chrono::milliseconds(1);
      return house_.network->set_faults(faults);
    }
    default:
      return house_.network->heal();
  }
}

void World::strike_disk(Server& server) {
  rt::Random& random = *house_.random;
  if (random.below(2) == 0) {
    const bool slow = random.below(2) == 0;
    return server.slow_down(slow ? std::chrono::milliseconds(30) : std::chrono::microseconds(900));
  }
  store::SimDisk::Faults faults;
  server.disk().set_faults(faults);
  const std::uint64_t used = UINT64_MAX - server.disk().free_bytes("/").value_or(0);
  if (random.below(3) != 0) faults.capacity = used + random.below(24 << 20);  // quorum keeps 16 MiB free
  server.disk().set_faults(faults);
}

void World::strike_clock(Server& server) {
  if (!server.runs()) return;
  const auto by = std::chrono::milliseconds(house_.random->below(5000));
  if (house_.random->below(2) == 0) return server.clock().skip(by);
  server.clock().jump_wall(house_.random->below(2) == 0 ? rt::Duration(by * 100) : -rt::Duration(by * 100));
}

// Asked of any server. Those that were removed stay gone: their ids are not used again.
void World::change_members(Server& server) {
  const auto members = server.store().status().members;
  const ServerId next = servers_.size() + 1;
  const auto choice = house_.random->below(4);
  if (choice < 2 && next <= 7 && members.size() < 5) {
    servers_[next] = std::make_unique<Server>(house_, next, std::vector<Member>());
    servers_[next]->start();
    server.spawn("add", add(this, &server, next));
  } else if (choice == 2 && members.size() > 2) {
    server.spawn("remove", remove(this, &server, members[house_.random->below(members.size())].peer.id));
  } else {
    for (const Member& member : members)
      if (member.role == Member::Role::kLearner)
        server.spawn("promote", promote(this, &server, member.peer.id));
  }
}

rt::Task<> World::add(World* world, Server* by, ServerId id) {
  auto done = co_await by->store().add(peer_of(id));
  if (done.ok()) ++world->counts_.changes_of_members;
}

rt::Task<> World::promote(World* world, Server* by, ServerId id) {
  auto done = co_await by->store().promote(id);
  if (done.ok()) ++world->counts_.changes_of_members;
}

rt::Task<> World::remove(World* world, Server* by, ServerId id) {
  auto done = co_await by->store().remove(id);
  if (done.ok()) ++world->counts_.changes_of_members;
}

rt::Task<> World::transfer(Server* by) {
  (void)(co_await by->store().transfer_leadership(0)).ok();
}

rt::Task<> World::snapshot(World* world, Server* by) {
  auto saved = co_await by->store().save_snapshot("/kept.db");
  if (saved.ok()) ++world->counts_.snapshots;
}

rt::Task<> World::compact(World* world, Server* by, Revision up_to) {
  auto done = co_await by->store().compact(up_to);
  if (done.ok()) ++world->counts_.compactions;
}

}  // namespace mk::sim

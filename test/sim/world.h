#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "server.h"
#include "watch.h"

namespace mk::sim {

// One to five servers, clients who write, read and watch through any of them, and everything that may happen
// to either; all of it by a seed.
class World {
 public:
  struct Options {
    std::size_t servers = 0;  // 0: one to five, by chance
    Plant plant = Plant::kNone;
    bool calm = false;     // nothing happens but what the test does
    bool witness = false;  // the last server is a witness (mk/quorum/witness.h)
  };
  explicit World(std::uint64_t seed) : World(seed, Options()) {}
  World(std::uint64_t seed, Options options);
  ~World();

  void run(int steps);
  // Faults end; every server must come back, agree and know all that was acknowledged.
  void settle();

  // For tests that plant something.
  void pass(rt::Duration time);
  Server* leader();
  std::map<quorum::ServerId, std::unique_ptr<Server>>& servers() { return servers_; }
  House& house() { return house_; }
  const std::vector<std::string>& violations() const { return house_.witness.violations(); }
  struct Counts {
    std::size_t crashes = 0, changes_of_members = 0, snapshots = 0, compactions = 0;
  };
  const Counts& counts() const { return counts_; }

 private:
  // Clients.
  void ask();
  static rt::Task<> read(World* world, Server* server, std::string key);
  static rt::Task<> write(World* world, Server* server, std::string key, bool remove);
  static rt::Task<> overwrite(World* world, Server* server, std::string key);
  Witness::Id ask_to_put(const std::string& key, Revision expected,
                         std::vector<store::Operation>& operations);
  std::string any_key();

  // What happens to servers.
  void strike();
  void strike_network();
  void strike_disk(Server& server);
  void strike_clock(Server& server);
  void change_members(Server& server);
  static rt::Task<> add(World* world, Server* by, quorum::ServerId id);
  static rt::Task<> promote(World* world, Server* by, quorum::ServerId id);
  static rt::Task<> remove(World* world, Server* by, quorum::ServerId id);
  static rt::Task<> transfer(Server* by);
  static rt::Task<> snapshot(World* world, Server* by);
  static rt::Task<> compact(World* world, Server* by, Revision up_to);

  void look();  // at what servers say of themselves
  Server& any();
  Server* any_ready();
  bool is_member(quorum::ServerId id);
  bool agree();
  static rt::Task<> check_past(World* world, Server* server, std::shared_ptr<bool> done);

  House house_;
  std::map<quorum::ServerId, std::unique_ptr<Server>> servers_;
  std::vector<std::unique_ptr<Watch>> watches_;
  std::uint64_t last_value_ = 0;
  Counts counts_;
  const bool calm_;
};

}  // namespace mk::sim

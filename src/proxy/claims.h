#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "lan.h"
#include "mk/rt/task.h"

namespace mk::proxy {

// Addresses that several machines may have, and one has at a time. Each knows in which turn it is, and needs
// nobody to tell it what becomes of the others: the first takes the address, the next ones ask the network
// for it and take it when nobody answers. Who has it out of turn says so every second. An earlier one that
// hears this takes it, and a later one that has it too lets go.
class Claims {
 public:
  static constexpr int kNever = 1000;      // behind all turns: others may have it
  using Turns = std::map<IpAddress, int>;  // 0: the first
  using Tell = std::function<void(const IpAddress&, bool bad, const std::string& what)>;

  static constexpr auto kEvery = std::chrono::milliseconds(250);  // between two calls of look()

  Claims(Lan& lan, rt::MonoTime start, Tell tell);  // has what an earlier process had

  void keep_only(const std::set<IpAddress>& wanted);  // lets go of all others at once
  void set(const Turns& turns, rt::MonoTime now);
  void look(rt::MonoTime now);
  std::string complaint(const IpAddress& address) const;  // why it is not held in this turn; "": no problem
  bool empty() const { return claims_.empty(); }

 private:
  struct Claim {
    int turn = 0;
    rt::MonoTime turn_since, asked, announced, renewed;
    bool held = false;
    int offered = 0;        // by a machine whose turn is later: so many looks until this one takes it
    int unanswered = 0;     // questions
    int strange = 0;        // answers since anybody announced the address as nodes do
    int announcements = 0;  // still to be made
    std::string mac;        // who answered the last question; "": nobody
    std::string complaint;  // the last one, since it was held
  };

  void hear(const Lan::Heard& heard);
  void want(const IpAddress& address, Claim& claim, rt::MonoTime now);
  void take(const IpAddress& address, Claim& claim, rt::MonoTime now);
  void complain(const IpAddress& address, Claim& claim, std::string what) const;
  void tend(const IpAddress& address, Claim& claim, rt::MonoTime now);
  void let_go(const IpAddress& address, Claim& claim);

  Lan& lan_;
  rt::MonoTime start_;
  Tell tell_;
  std::map<IpAddress, Claim> claims_;
};

}  // namespace mk::proxy

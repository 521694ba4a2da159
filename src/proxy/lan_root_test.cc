#include "lan.h"

#include <unistd.h>

#include <catch2/catch.hpp>
#include <chrono>
#include <cstdio>
#include <set>
#include <thread>

#include "network/namespaces.h"

using namespace mk;
using namespace mk::proxy;
using namespace mk::testing;

namespace {

// A machine of its own, where all of it happens.
struct Machine {
  Namespace where;
  std::unique_ptr<Lan> lan;

  void start() {
    where.run([this] { lan = make_lan(); });
  }
  void announce(const IpAddress& address, int turn) {
    where.run([&] { lan->announce(address, turn); });
  }
};

// The turns that are heard until the last of them is; what is sent before cards are ready is lost.
std::set<int> turns_until(int last, Lan& lan, const std::function<void()>& send) {
  std::set<int> out;
  for (int i = 0; i < 400 && !out.contains(last); ++i) {
    send();
    std::this_thread::sleep_for(std::chrono::milliseconds(25));
    for (const auto& heard : lan.listen()) out.insert(heard.turn);
  }
  return out;
}

}  // namespace

TEST_CASE("machines of one network hear who has an address, and pods have no say in it", "[lan][root]") {
  if (skipped()) return;
  const NodeScope scope;
  Machine other, pod;
  sh("ip link set lo up; ip link add lan type veth peer name eth0 netns " + other.where.path() +
     "; ip link add pod type veth peer name eth0 netns " + pod.where.path() +
     "; ip link set lan up; ip link set pod up; ip addr add 10.9.0.1/24 dev lan; ip addr add 10.42.0.1/24 "
     "dev pod"
     "; ip addr add fd09::1/64 dev lan nodad; ip addr add fd42::1/64 dev pod nodad");
  for (Machine* machine : {&other, &pod}) {
    machine->where.sh(
        "ip link set eth0 up; ip addr add 10.9.0.2/24 dev eth0; ip addr add fd09::2/64 dev eth0 nodad");
    machine->start();
  }
  const auto own = make_lan();
  CHECK(!own->reaches(*IpAddress::parse("10.10.0.1")));
  CHECK(!own->hold(*IpAddress::parse("10.10.0.1")).ok());
  for (const char* text : {"10.9.0.240", "fd09::f0"}) {
    INFO(text);
    const IpAddress address = *IpAddress::parse(text);
    REQUIRE(own->reaches(address));
    CHECK(turns_until(5, *own, [&] {
            pod.announce(address, 0);
            other.announce(address, 5);
          }) == std::set<int>{5});
    // An answer of the kernel's, which knows of no turns.
    other.where.run([&] { REQUIRE(other.lan->hold(address).ok()); });
    CHECK(turns_until(-1, *own, [&] { own->ask(address, ""); }).contains(-1));
    REQUIRE(own->hold(address).ok());
    REQUIRE(own->hold(address).ok());  // again: for longer
    CHECK(make_lan()->held() == std::vector<IpAddress>{address});
    own->drop(address);
    CHECK(own->held().empty());
  }
}

#include <catch2/catch.hpp>
#include <deque>
#include <set>

#include "mk/quorum/health.h"

using namespace mk;
using namespace mk::quorum;

namespace {

// Three servers whose leader, links and disks the test decides. Heartbeats pass between the leader and each
// follower at every tick.
class Trio {
 public:
  struct Server : ClusterHealth::Environment {
    Server(Trio& trio_, ServerId id_) : trio(trio_), id(id_) {}

    Status status() const override {
      Status out;
      out.leader = trio.passes(trio.leader, id) ? trio.leader : 0;
      out.leading = trio.leader == id;
      out.rebuilding = rebuilding;
      out.committed = trio.last_index;
      for (ServerId each = 1; each <= trio.size; ++each) out.members.push_back({Peer{each, ""}});
      return out;
    }
    Figures figures() const override {
      Figures out;
      out.log_full = log_full;
      out.state_damaged = damaged;
      out.stored = trio.last_index - disk_lag;
      for (const Server& other : trio.servers)
        if (trio.leader == id && other.id != id)
          out.lags.push_back({other.id, trio.last_index - other.stored, other.stored});
      return out;
    }
    std::uint32_t local_conditions() const override { return local; }
    bool connected(ServerId to) const override {
      return !trio.closed.contains(to) && !trio.closed.contains(id);
    }
    void send(ServerId to, SharedBytes frame) override {
      ++trio.reports;
      if (trio.passes(id, to)) trio.in_flight.push_back({id, to, std::move(frame)});
    }

    Trio& trio;
    const ServerId id;
    ClusterHealth health{id, *this};
    std::uint32_t local = 0;
    std::uint64_t stored = 0, disk_lag = 0;
    rt::Duration late{};
    bool damaged = false, log_full = false, rebuilding = false, paused = false;
  };

  Trio() {
    for (ServerId id = 1; id <= 3; ++id) servers.emplace_back(*this, id);
    pass(1);
  }

  Server& operator[](ServerId id) { return servers[id - 1]; }
  bool passes(ServerId from, ServerId to) const { return from == to || !dropped.contains({from, to}); }
  void isolate(ServerId id) {
    for (ServerId other = 1; other <= 3; ++other) dropped.insert({{id, other}, {other, id}});
  }

  void pass(double seconds) {
    for (; seconds > 0; seconds -= 0.25) {
      for (Server& each : servers) {
        if (leader == 0 || each.id == leader || each.paused || (*this)[leader].paused) continue;
        if (passes(leader, each.id)) each.health.receive(leader, "\x01");
        if (passes(each.id, leader)) (*this)[leader].health.receive(each.id, "\x01");
      }
      for (Server& each : servers)
        if (!each.paused) each.health.tick(each.late);
      for (; !in_flight.empty(); in_flight.pop_front()) {
        const Frame frame = in_flight.front();
        CHECK((*this)[frame.to].health.receive(frame.from, frame.bytes.view()) ==
              ClusterHealth::Frame::kReport);
      }
    }
  }

  // Whether `id` serves in the opinion of servers 1, 2 and 3.
  std::string serving(ServerId id) {
    std::string out;
    for (const Server& each : servers) out += each.health.of(id).serves() ? 'y' : 'n';
    return out;
  }

  struct Frame {
    ServerId from, to;
    SharedBytes bytes;
  };
  std::deque<Server> servers;
  std::deque<Frame> in_flight;
  ServerId leader = 1, size = 3;
  std::uint64_t last_index = 0;
  std::set<std::pair<ServerId, ServerId>> dropped;
  std::set<ServerId> closed;  // their connections have ended
  int reports = 0;
};

}  // namespace

TEST_CASE("health: a healthy cluster sends no reports, also across an election and a pause") {
  Trio trio;
  trio.pass(60);
  const auto all_serve = [&trio] {
    for (ServerId id = 1; id <= 3; ++id) CHECK(trio.serving(id) == "yyy");
  };
  trio.leader = 0;
  trio.pass(3);
  all_serve();
  trio.leader = 2;
  trio.pass(1);
  trio[3].paused = true;
  trio.pass(2);
  all_serve();
  trio[3].paused = false;
  trio.pass(60);
  all_serve();
  CHECK(trio.reports == 0);
}

TEST_CASE("health: a server that was paused for long does not refuse requests afterwards") {
  Trio trio;
  trio[3].paused = true;
  trio.pass(20);
  CHECK(trio.serving(3) == "nny");
  trio[3].paused = false;
  for (int tick = 0; tick < 8; ++tick) {
    trio.pass(0.25);
    CHECK(trio.serving(3).back() == 'y');
  }
  CHECK(trio.serving(3) == "yyy");
}

TEST_CASE("health: all servers know of one that is cut off, and it serves again as soon as it has a leader") {
  Trio trio;
  trio.isolate(3);
  trio.pass(4);
  CHECK(trio.serving(3) == "nnn");
  CHECK(trio.serving(2).starts_with("yy"));
  trio.closed = {3};
  trio.leader = 2;
  for (int tick = 0; tick < 20; ++tick) {
    trio.pass(0.25);
    CHECK(trio.serving(3) == "nnn");
  }
  trio.dropped.clear();
  trio.closed.clear();
  trio.pass(1);
  CHECK(trio.serving(3) == "yyy");
}

TEST_CASE("health: a follower that hears the leader but cannot reach it does not serve") {
  Trio trio;
  trio.dropped = {{3, 1}};
  trio.pass(8);
  CHECK(trio.serving(3) == "nnn");
}

TEST_CASE("health: a full follower neither serves nor stores, and a full leader still serves") {
  Trio trio;
  trio[1].log_full = trio[3].log_full = true;
  trio.pass(2);
  CHECK(trio.serving(1) == "yyy");
  CHECK(trio.serving(3) == "nnn");
  CHECK_FALSE(trio[2].health.of(1).stores());
  CHECK(trio[2].health.of(3).problems() ==
        std::vector<std::string>{"its disk is full, so it stores no writes"});
}

TEST_CASE("health: a rebuilding server does not count for a quorum, and a lost recovery report expires") {
  Trio trio;
  trio[3].rebuilding = true;
  trio.pass(20);
  CHECK_FALSE(trio[1].health.of(3).stores());
  CHECK_FALSE(trio[2].health.of(3).stores());
  trio[3].rebuilding = false;
  trio.dropped = {{3, 2}};
  trio.pass(6);
  CHECK(trio[2].health.of(3).stores());
}

TEST_CASE("health: a server that is always behind is stalled only once it stores nothing") {
  Trio trio;
  trio[2].local = Health::kDiskLow;
  for (int round = 0; round < 10; ++round) {  // slow, and always behind
    trio[2].stored = trio.last_index += 2;
    ++trio[3].stored;
    trio.pass(6);
    CHECK(trio[1].health.of(3).conditions == 0);
  }
  trio.pass(6);
  CHECK(trio[1].health.of(3).conditions == Health::kStalled);
  CHECK_FALSE(trio[2].health.of(3).stores());
  trio[3].stored = trio.last_index;
  trio.pass(1);
  CHECK(trio[2].health.of(3).conditions == 0);
}

TEST_CASE("health: a leader hands over only to a server that would lead better") {
  const auto successor = [](std::uint32_t first, std::uint32_t second, std::uint32_t third) {
    Trio trio;
    trio[1].local = first;
    trio[2].local = second;
    trio[3].local = third;
    trio.pass(2);
    CHECK(trio[2].health.take_successor() == 0);
    const ServerId out = trio[1].health.take_successor();
    trio.pass(5);
    CHECK(trio[1].health.take_successor() == 0);
    trio.pass(7);
    CHECK(trio[1].health.take_successor() == out);
    return out;
  };
  constexpr std::uint32_t kLow = Health::kDiskLow, kSafe = Health::kSafeMode;
  CHECK(successor(0, 0, 0) == 0);
  CHECK(successor(kLow, 0, 0) == 2);
  CHECK(successor(kLow, kSafe, 0) == 3);
  CHECK(successor(kLow, kLow, kSafe) == 3);
  CHECK(successor(kLow, kLow, kLow) == 0);
  CHECK(successor(kSafe, Health::kStarting, 0) == 3);
  CHECK(successor(kSafe, kSafe, kLow) == 0);
}

TEST_CASE("health: a single server has no conditions") {
  Trio trio;
  trio.size = 1;
  trio[1].log_full = true;
  trio[1].local = Health::kDiskLow | Health::kSafeMode;
  trio.pass(10);
  CHECK(trio[1].health.alone());
  CHECK(trio[1].health.of(1).conditions == 0);
}

TEST_CASE("health: malformed reports are dropped, and unknown conditions and fields are ignored") {
  Trio trio;
  for (const std::string_view frame :
       {"\x04", "\x04\x01\x02", "\x04\xff\xff\xff\x7f\x02\x08", "\x04\x02\x02\x08"}) {
    CHECK(trio[1].health.receive(2, frame) == ClusterHealth::Frame::kReport);
    CHECK(trio[1].health.of(2).conditions == 0);
  }
  trio[1].health.receive(2, "\x04\x01\x02\x80\x40later");
  CHECK(trio[1].health.of(2).serves());
  CHECK(trio[1].health.of(2).problems().empty());
}

TEST_CASE("health: a leader that is much slower than its followers hands over, but not after one hiccup") {
  Trio trio;
  trio.last_index = trio[2].stored = trio[3].stored = 100;
  const bool of_disk = GENERATE(false, true);
  const auto slow_for = [&](ServerId id, double seconds) {
    trio[id].disk_lag = of_disk ? 5 : 0;
    trio[id].late = std::chrono::milliseconds(of_disk ? 0 : 300);
    trio.pass(seconds);
    trio[id].disk_lag = 0;
    trio[id].late = {};
  };
  for (int round = 0; round < 10; ++round) {
    slow_for(1, 2);
    trio.pass(10);
    CHECK(trio[1].health.take_successor() == 0);
  }
  slow_for(2, 10);
  slow_for(1, 5);
  CHECK(trio[3].health.of(1).has(Health::kSlow));
  CHECK(trio.serving(1) == "yyy");
  CHECK(trio[1].health.take_successor() == 3);
  trio.pass(61);
  CHECK(trio[3].health.of(1).conditions == 0);
}

TEST_CASE("health: a damaged server restarts only if the others have a quorum and an intact leader") {
  Trio trio;
  trio[2].damaged = true;
  trio.isolate(3);
  trio.pass(5);
  CHECK_FALSE(trio[2].health.should_restart());
  trio.dropped.clear();
  trio[1].damaged = true;
  trio.pass(2);
  CHECK_FALSE(trio[1].health.should_restart());
  CHECK_FALSE(trio[2].health.should_restart());
  trio[1].damaged = false;
  trio.pass(2);
  CHECK(trio[2].health.should_restart());
  CHECK_FALSE(trio[3].health.should_restart());
}

#include "front/fake_cluster.h"

using namespace mk;
using namespace mk::quorum::testing;

TEST_CASE("a write that no quorum stores ends with a timeout, and so does one that conflicts with it") {
  Cluster cluster(3);
  cluster.lead(1);
  cluster.hold = true;
  const auto first = cluster.begin(cluster.write(1, Cluster::put("a", "1", 0)));
  const auto second = cluster.begin(cluster.write(1, Cluster::put("a", "2", 0)));
  cluster.pass(std::chrono::seconds(59), std::chrono::seconds(1));
  CHECK_FALSE(first->result);
  cluster.pass(std::chrono::seconds(2), std::chrono::seconds(1));
  REQUIRE((first->result && second->result));
  CHECK(first->result->error().is(Reason::kTimeout));
  CHECK(second->result->error().is(Reason::kServiceUnavailable));
  cluster.commit();
  CHECK(cluster.state(2).starts_with("a=1@"));
}

TEST_CASE("a write on a single server whose disk hangs ends with a timeout") {
  Cluster cluster(1);
  cluster.lead(1);
  cluster.hold = true;
  const auto write = cluster.begin(cluster.write(1, Cluster::put("a", "1", 0)));
  cluster.pass(std::chrono::seconds(61), std::chrono::seconds(1));
  REQUIRE(write->result);
  CHECK(write->result->error().is(Reason::kTimeout));
}

TEST_CASE("a read fails on a follower that gets no entries") {
  Cluster cluster(3);
  cluster.lead(1);
  cluster.stalled = {3};
  REQUIRE(cluster.run(cluster.write(1, Cluster::put("a", "1"))).ok());
  CHECK(cluster.run(cluster.front(3).linearize()).error().is(Reason::kServiceUnavailable));
  cluster.stalled.clear();
  cluster.deliver();
  CHECK(cluster.run(cluster.front(3).linearize()).ok());
}

#include <catch2/catch.hpp>

#include "testing/pods_on_node.h"

using namespace mk;
using namespace mk::kubelet;
using namespace std::chrono_literals;

TEST_CASE("a step of the clock does not lengthen a back-off") {
  PodsOnNode node;
  node.create("bad", R"({"containers":[{"name":"a","image":"img"}]})");
  for (int failure = 0; failure < 2; ++failure) {
    node.containers().finish("uid-bad", "a", 1);
    node.settle();
  }
  REQUIRE(api::str(node.status_of("bad"), "state.waiting.reason") == "CrashLoopBackOff");
  node.clock.ahead -= 12h;
  node.advance(11s);
  CHECK(api::num(node.status_of("bad"), "restartCount") == 2);
}

TEST_CASE("a step of the clock does not change a grace period") {
  PodsOnNode node;
  node.create(
      "web",
      R"({"containers":[{"name":"a","image":"img","lifecycle":{"preStop":{"sleep":{"seconds":20}}}}]})");
  node.containers().ignores_signal.insert("a");
  node.remove("web", 30);
  node.clock.ahead += GENERATE(12h, -12h);
  node.advance(20s);
  node.advance(9s);
  CHECK(node.get("web"));
  node.advance(2s);
  CHECK(!node.get("web"));
}

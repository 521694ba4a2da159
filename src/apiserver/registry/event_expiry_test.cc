#include "registry/event_expiry.h"

#include "testing/test_api.h"

using namespace mk;
using namespace mk::apiserver;
using namespace mk::apiserver::testing;
using namespace std::chrono_literals;

namespace {

std::string event(const std::string& name) {
  return "{apiVersion: v1, kind: Event, metadata: {name: " + name +
         ", namespace: default}, involvedObject: {kind: Pod, namespace: default, name: p},"
         " lastTimestamp: '2001-01-01T00:00:00Z'}";
}

}  // namespace

TEST_CASE("an Event expires an hour after its last write, whatever its timestamps say") {
  TestApi api;
  const auto older = api.create(event("older"));
  api.restart();
  EventExpiry expiry(api.cacher(), api.clock, 1h);
  const auto left_after = [&](rt::Duration time) {
    api.clock.advance(time);
    REQUIRE(api.run(expiry.expire()).ok());
    return api.cacher().stored("events").size();
  };
  const auto repeated = api.create(event("repeated"));
  REQUIRE(api.try_remove(api.create(event("deleted"))).ok());
  for (int i = 0; i < 450; ++i) api.create(event("e" + std::to_string(i)));
  CHECK(left_after(59min) == 452);
  api.patch(client::PatchType::kMerge, repeated, "{count: 2}");
  CHECK(left_after(1min) == 1);
  CHECK(api.get(repeated));
  CHECK(left_after(58min) == 1);
  CHECK(left_after(1min) == 0);
  api.restart();
  CHECK_FALSE(api.get(older));
}

TEST_CASE("an Event expires on a server whose runs are short, and a Warning outlasts a wrong date") {
  TestApi api;
  const auto normal = api.create(event("normal"));
  const auto warning = api.create("{type: Warning, " + event("warning").substr(1));
  const auto pause = GENERATE(rt::Duration(70min), rt::Duration(24h * 400));
  api.clock.advance(pause);
  api.restart();
  EventExpiry expiry(api.cacher(), api.clock, 1h);
  api.clock.advance(10min);
  REQUIRE(api.run(expiry.expire()).ok());
  CHECK_FALSE(api.get(normal));
  CHECK(api.get(warning));
}

TEST_CASE("a quota does not count Events") {
  TestApi api;
  api.create(
      "{apiVersion: v1, kind: ResourceQuota, metadata: {name: q, namespace: default},"
      " spec: {hard: {count/events: 0}}}");
  CHECK(api.try_create(event("a")).ok());
}

TEST_CASE("a Warning stays for a week, and a noisy namespace loses only its own") {
  TestApi api;
  EventExpiry expiry(api.cacher(), api.clock, 1h);
  api.create("{apiVersion: v1, kind: Namespace, metadata: {name: quiet}}");
  const auto warn = [&api](const std::string& ns, int number) {
    return api.create("{apiVersion: v1, kind: Event, type: Warning, metadata: {name: w" +
                      std::to_string(number) + ", namespace: " + ns +
                      "}, involvedObject: {kind: Pod, name: p, namespace: " + ns +
                      "}, message: " + std::string(20'000, 'm') + "}");
  };
  const auto left_after = [&](rt::Duration time) {
    api.clock.advance(time);
    REQUIRE(api.run(expiry.expire()).ok());
    return api.cacher().stored("events").size();
  };
  const auto quiet = warn("quiet", 0), deleted = warn("quiet", 1), oldest = warn("default", 0);
  CHECK(left_after(1h) == 3);
  REQUIRE(api.try_remove(deleted).ok());
  for (int i = 1; i < 100; ++i) warn("default", i);
  CHECK(left_after(59min) == 101);
  const auto kept = left_after(1min);
  CHECK((kept >= 48 && kept <= EventExpiry::kKeptBytesMax / 20'000));
  CHECK(api.get(quiet));
  CHECK_FALSE(api.get(oldest));
  CHECK(left_after(165h) == kept);
  CHECK(left_after(2h) == 0);
}

#include <fmt/core.h>
#include <catch2/catch.hpp>

#include "mk/controller/plan_window.h"
#include "upgradeplan/drain.h"

using namespace mk;
using namespace controller::upgradeplan;

namespace {

api::Object from_yaml(const std::string& yaml) {
  return api::Object(api::parse_yaml(yaml).value());
}

rt::WallTime on_thursday(const std::string& time) {
  return rt::parse_time("2026-07-02T" + time + "Z").value_or(rt::WallTime());
}

std::string window_at(const std::string& window, const std::string& time) {
  const auto open = is_in_window(from_yaml("spec: {window: {" + window + "}}"), on_thursday(time));
  return open.ok() ? (*open ? "open" : "closed") : open.error().message();
}

// "1" if the drain removes the pod, "0" if it stays, or the refusal. The node was cordoned a minute ago.
std::string drained(const std::string& drain, const std::string& metadata, const std::string& rest = "") {
  const auto pods = pods_to_drain(
      from_yaml("spec: {drain: {" + drain + "}}"),
      from_yaml("metadata: {annotations: {upgrade.mk.io/cordoned: 'all 2026-07-02T10:00:00Z'}}"),
      {from_yaml(fmt::format("{{metadata: {{name: p, namespace: n, {}}}, {}}}", metadata, rest))},
      on_thursday("10:01:00"));
  return pods.ok() ? std::to_string(pods->size()) : pods.error().message();
}

}  // namespace

TEST_CASE("a window has days, times in several spellings, and a time zone", "[upgradeplan]") {
  CHECK(window_at("", "23:59:59") == "open");
  CHECK(window_at("days: [thu, '0']", "12:00:00") == "open");
  CHECK(window_at("days: ['4']", "12:00:00") == "open");
  CHECK(window_at("days: [tuesday]", "12:00:00") == "closed");
  CHECK(window_at("startTime: '9', endTime: '05:30pm'", "17:30:00") == "open");
  CHECK(window_at("startTime: '9', endTime: '05:30pm'", "17:30:01") == "closed");
  CHECK(window_at("startTime: 12am, endTime: 12pm", "00:10:00") == "open");
  CHECK(window_at("startTime: '22:00', endTime: '04:00:00'", "03:00:00") == "open");
  CHECK(window_at("startTime: '22:00', endTime: '04:00:00'", "21:00:00") == "closed");
  CHECK(window_at("days: [fri], endTime: '1', timeZone: Europe/Berlin", "22:30:00") == "open");
  CHECK_THAT(window_at("timeZone: Mars", "12:00:00"), Catch::Contains("unknown time zone"));
  for (const std::string time : {"24:00", "13pm", "pm", "1:60", "1:2:3:4", "-1", "1:", "noon"})
    CHECK_THAT(window_at("startTime: '" + time + "'", "12:00:00"), Catch::Contains("is not a time"));
}

TEST_CASE("a drain chooses and refuses pods as that of kubectl does", "[upgradeplan]") {
  using Catch::Contains;
  const std::string owned = "ownerReferences: [{kind: ReplicaSet, controller: true}]",
                    daemon = "ownerReferences: [{kind: DaemonSet, controller: true}]",
                    scratch = "spec: {volumes: [{name: v, emptyDir: {}}]}";
  CHECK(drained("", owned, scratch) == "1");
  CHECK_THAT(drained("deleteEmptydirData: false", owned, scratch), Contains("emptyDir"));
  CHECK(drained("", daemon) == "0");
  CHECK_THAT(drained("ignoreDaemonSets: false", daemon), Contains("DaemonSet"));
  CHECK_THAT(drained("", ""), Contains("pod n/p has no controller"));
  CHECK(drained("force: true", "") == "1");
  CHECK(drained("", "", "status: {phase: Succeeded}") == "1");
  CHECK(drained("", "annotations: {kubernetes.io/config.mirror: x}") == "0");
  CHECK(drained("podSelector: {matchLabels: {a: b}}", "") == "0");
  CHECK(drained("skipWaitForDeleteTimeout: 30", "deletionTimestamp: '2026-07-02T10:00:00Z'") == "0");
  CHECK(drained("timeout: 2m", owned) == "1");
  CHECK_THAT(drained("timeout: 30s", owned), Contains("still there"));
  CHECK_THAT(drained("timeout: soon", owned), Contains("not a duration"));
}

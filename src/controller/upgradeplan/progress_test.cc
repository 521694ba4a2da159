#include "upgradeplan/progress.h"

#include <fmt/core.h>
#include <catch2/catch.hpp>

#include "mk/api/mirror.h"

using namespace mk;
using namespace controller::upgradeplan;

namespace {

constexpr const char *kOld = "v1.36.0+mk.2", *kNew = "v1.36.1+mk.3";

api::Object parsed(const std::string& yaml) {
  return api::Object(api::parse_yaml(yaml).value());
}

api::Object plan(const std::string& more = "", int generation = 1) {
  return parsed(fmt::format(
      "{{metadata: {{name: all, uid: u, generation: {}}}, spec: {{url: https://r, version: {}, {}}}}}",
      generation, kNew, more));
}

struct Node {
  std::string name, version = kOld;
  bool ready = true, server = false;
  std::string annotations = {};

  api::Object object() const {
    return parsed(
        fmt::format("{{metadata: {{name: {}, labels: {{{}}}, annotations: {{{}}}}}, status: {{nodeInfo: "
                    "{{kubeletVersion: {}}}, "
                    "conditions: [{{type: Ready, status: '{}'}}]}}}}",
                    name, server ? "node-role.kubernetes.io/control-plane: 'true'" : "shop: a", annotations,
                    version, ready ? "True" : "False"));
  }
};

constexpr const char* kTurn = "upgrade.mk.io/plan: all";

std::vector<std::string> names(const std::vector<api::Key>& keys) {
  std::vector<std::string> out;
  out.reserve(keys.size());
  for (const auto& key : keys) out.push_back(key.name);
  return out;
}

using Names = std::vector<std::string>;

auto step(const api::Object& of, const std::vector<Node>& nodes) {
  std::vector<api::Object> objects;
  objects.reserve(nodes.size());
  for (const auto& node : nodes) objects.push_back(node.object());
  return next_step(of, std::move(objects), rt::WallTime());
}

constexpr const char *kSecond = "v1.37.3+mk.2", *kThird = "v1.37.3+mk.3", *kFourth = "v1.37.3+mk.4";

api::Object follower(const std::string& channel = "https://r/stable") {
  return parsed("{metadata: {name: all, uid: u, generation: 1}, spec: {channel: '" + channel + "'}}");
}

api::Object resolved(const api::Object& of, const std::string& version,
                     const std::string& url = "https://r") {
  return with_release(of, api::PlannedRelease{version, url}, {});
}

}  // namespace

TEST_CASE("nodes have their turns one by one, servers first", "[upgradeplan]") {
  const std::vector<Node> nodes = {{"a"}, {"b"}, {"s", kOld, true, true}};
  const auto first = step(plan(), nodes);
  CHECK(names(first.begin) == Names{"s"});
  CHECK(first.complete.message == std::string("0 of 3 nodes run ") + kNew + "; now: s");
  CHECK(step(plan(), {{"a"}, {"b"}, {"s", kOld, true, true, kTurn}}).begin.empty());
  CHECK(step(plan(), {{"a"}, {"b"}, {"s", kNew, false, true, kTurn}}).begin.empty());
  const auto next = step(plan(), {{"a"}, {"b"}, {"s", kNew, true, true, kTurn}});
  CHECK(names(next.end) == Names{"s"});
  CHECK(names(next.begin) == Names{"a"});
  CHECK(names(step(plan("concurrency: 2"), nodes).begin) == Names{"s", "a"});
  const auto last = step(plan(), {{"a", kNew}, {"b", kNew}, {"s", kNew, true, true}});
  CHECK((last.begin.empty() && last.end.empty() && last.complete.status == "True"));
}

TEST_CASE("a node waits while a mirrored volume is copied from it", "[upgradeplan]") {
  api::mirror::Record record = api::mirror::new_record("a");
  record.copies[1] = api::mirror::new_copy("b");
  const auto next = [&record](bool is_b_ready) {
    return next_step(plan(), {Node{"a"}.object(), Node{"b", kNew, is_b_ready}.object()}, rt::WallTime(),
                     {api::mirror::with_record(parsed("{metadata: {name: v}}"), record)});
  };
  CHECK(next(true).begin.empty());
  CHECK_THAT(next(true).complete.message, Catch::Contains("mirrored volumes to be copied from: a"));
  CHECK(names(next(false).begin) == Names{"a"});
  record.copies[1].state = api::mirror::State::kCurrent;
  CHECK(names(next(true).begin) == Names{"a"});
}

TEST_CASE("no node begins outside the window, and one that has begun goes on", "[upgradeplan]") {
  const auto closed = step(plan("window: {startTime: '5'}"), {{"a", kOld, true, false, kTurn}, {"b"}});
  CHECK((closed.begin.empty() && closed.end.empty() && closed.busy == Names{"a"}));
  CHECK(closed.complete.message.ends_with("now: a; waiting for the window"));
  CHECK(step(plan("window: {startTime: '5'}"), {{"a"}}).begin.empty());
  CHECK(names(step(plan("window: {endTime: '5'}"), {{"a"}}).begin) == Names{"a"});
  CHECK(step(plan("window: {endTime: late}"), {{"a"}}).complete.reason == "InvalidWindow");
}

TEST_CASE("a node that went back ends the plan until it is changed", "[upgradeplan]") {
  const std::string told = std::string(kTurn) + ", upgrade.mk.io/failed: 'u/1: not Ready'";
  const auto stopped = step(plan(), {{"a", kOld, true, false, told}, {"b"}});
  CHECK((stopped.begin.empty() && names(stopped.end) == Names{"a"}));
  CHECK(stopped.complete.reason == "WentBack");
  CHECK(stopped.complete.message.find("a went back to v1.36.0+mk.2: not Ready") == 0);
  const std::string earlier = "upgrade.mk.io/failed: 'u/1: not Ready'";
  CHECK(names(step(plan("", 2), {{"a", kOld, true, false, earlier}, {"b"}}).begin) == Names{"a"});
}

TEST_CASE("a plan waits for servers and nodes that are away, and knows whom it is for", "[upgradeplan]") {
  const auto waits = step(plan(), {{"one", kOld, false, true}, {"two", kOld, true, true}});
  CHECK(waits.begin.empty());
  CHECK(waits.complete.message.find("waiting for servers and nodes to be Ready: one, two") !=
        std::string::npos);
  CHECK(names(step(plan(), {{"one", kOld, false, true}, {"w"}}).begin) == Names{"w"});
  const auto some = plan("nodeSelector: {matchLabels: {shop: b}}");
  const auto others = step(some, {{"a", kOld, true, false, kTurn}});
  CHECK((others.begin.empty() && names(others.end) == Names{"a"} && others.complete.status == "True"));
  CHECK(step(plan("nodeSelector: {matchExpressions: [{key: a, operator: Near}]}"), {{"a"}}).complete.reason ==
        "InvalidSelector");
}

TEST_CASE("a plan without TLS needs a key", "[upgradeplan]") {
  const auto by_http = [](const std::string& more) {
    return plan(more).with([](api::Json& json) { api::set(json, "spec.url", "http://r"); });
  };
  const auto refused = step(by_http(""), {{"a"}, {"b", kOld, true, false, kTurn}});
  CHECK(refused.begin.empty());
  CHECK(names(refused.end) == Names{"b"});
  CHECK(refused.complete.reason == "InsecureURL");
  CHECK(step(by_http(""), {{"a", kNew}}).complete.status == "True");
  CHECK(names(step(by_http("publicKey: k"), {{"a"}}).begin) == Names{"a"});
}

TEST_CASE("a channel upgrades older nodes and downgrades none", "[upgradeplan]") {
  const auto third = resolved(follower(), kThird);
  CHECK(names(step(third, {{"a", kFourth}, {"b", kSecond}}).begin) == Names{"b"});
  const auto last = step(third, {{"a", kFourth, true, false, kTurn}, {"b", kThird}});
  CHECK((last.begin.empty() && names(last.end) == Names{"a"} && last.complete.status == "True"));
  CHECK(last.complete.message == "1 of 2 nodes run v1.37.3+mk.3; newer, and not downgraded: a");
  CHECK(step(third, {{"a", kFourth, false, false, kTurn}, {"b", kSecond}}).begin.empty());
  // A version in the spec does downgrade, and takes precedence.
  CHECK(names(step(plan("channel: https://r/stable"), {{"a", kFourth}}).begin) == Names{"a"});
}

TEST_CASE("a channel that cannot be read pauses the plan and keeps its release", "[upgradeplan]") {
  const Error away(Reason::kServiceUnavailable, "no route");
  const auto paused = with_release(resolved(follower(), kThird), away, {});
  CHECK(api::planned_release(paused).version == kThird);
  const auto waits = step(paused, {{"a", kThird, true, false, kTurn}, {"b", kSecond}});
  CHECK((waits.begin.empty() && names(waits.end) == Names{"a"}));
  CHECK(waits.complete.message == "cannot read the channel: no route");
  CHECK(names(step(resolved(paused, kThird), {{"b", kSecond}}).begin) == Names{"b"});
  // The release of another channel is not kept.
  const auto edited = paused.with([](api::Json& json) { api::set(json, "metadata.generation", 2); });
  CHECK(api::planned_release(edited).version.empty());
  CHECK(api::planned_release(with_release(edited, away, {})).version.empty());
}

TEST_CASE("the next release of a channel is tried after a node went back", "[upgradeplan]") {
  const std::vector<Node> nodes = {
      {"a", kSecond, true, false, "upgrade.mk.io/failed: 'u/1/v1.37.3+mk.3: no'"}};
  CHECK(step(resolved(follower(), kThird), nodes).complete.reason == "WentBack");
  CHECK(names(step(resolved(follower(), "v1.37.4+mk.1"), nodes).begin) == Names{"a"});
}

TEST_CASE("a channel needs TLS or a key", "[upgradeplan]") {
  CHECK(step(resolved(follower("http://r"), kThird), {{"a", kSecond}}).complete.reason == "InsecureURL");
  CHECK(step(resolved(follower(), kThird, "http://r"), {{"a", kSecond}}).complete.reason == "InsecureURL");
}

TEST_CASE("a plan takes no node over a release, except for a single machine on its way up", "[upgradeplan]") {
  const auto fourth = resolved(follower(), kFourth);
  const auto refused = step(fourth, {{"a", kSecond, true, false, kTurn}, {"s", kThird, true, true}});
  CHECK((refused.begin.empty() && names(refused.end) == Names{"a"}));
  CHECK(refused.complete.reason == "ReleaseSkipped");
  CHECK_THAT(refused.complete.message, Catch::StartsWith("a runs v1.37.3+mk.2, and only adjacent releases"));
  CHECK(names(step(fourth, {{"s", kSecond, true, true}}).begin) == Names{"s"});
  CHECK(step(fourth, {{"a", kSecond}}).complete.reason == "ReleaseSkipped");  // its server has no Node
  CHECK(step(plan(), {{"s", "v1.36.1+mk.5", true, true}}).complete.reason == "ReleaseSkipped");
  CHECK(step(fourth, {{"a", "v1.37.3+mk.6"}, {"b", kFourth}}).complete.status == "True");
}

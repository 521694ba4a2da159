#include <catch2/catch.hpp>
#include <csignal>

#include "mk/kubelet/shutdown.h"
#include "pods/container_config.h"
#include "probes/action.h"
#include "server/logged_attempt.h"
#include "testing/pods_on_node.h"
#include "testing/viewed.h"

using namespace mk;
using namespace mk::kubelet;
using namespace std::chrono_literals;

namespace {

using Calls = std::vector<std::string>;

std::int64_t restarts_of(PodsOnNode& node, const std::string& pod, std::size_t index = 0) {
  return api::num(node.status_of(pod, index), "restartCount");
}

void reboot(PodsOnNode& node) {
  rt::run_until_done(node.loop, node.pods->stop());
  node.containers().reboot();
  node.containers().calls.clear();
  node.restart();
}

std::string log_of(PodsOnNode& node, const std::string& pod, bool previous) {
  const auto attempt = logged_attempt(Viewed(node.status_of(pod)), pod, previous);
  return attempt.ok() ? std::to_string(*attempt) : attempt.error().message();
}

}  // namespace

TEST_CASE("a running container restarts with its new image, whatever the restart policy") {
  PodsOnNode node;
  node.images().add("next");
  node.create(
      "web",
      R"({"restartPolicy":"Never","containers":[{"name":"a","image":"img"},{"name":"b","image":"img"}]})");
  node.change_container("web", "image", R"("next")");
  CHECK(node.phase("web") == "Running");
  CHECK(node.containers().configs.at("a").image_id == "sha256:next");
  CHECK(restarts_of(node, "web", 0) == 0);  // the status does not show the time between the two containers
  node.advance(1s);
  CHECK(node.ready("web"));
  CHECK(restarts_of(node, "web", 0) == 1);
  CHECK(restarts_of(node, "web", 1) == 0);
}

TEST_CASE("a new image ends the back-off of crashes and of pulls") {
  PodsOnNode node;
  node.images().add("repaired");
  node.containers().exits_at_once["a"] = 1;
  node.create("crashes", R"({"containers":[{"name":"a","image":"img"}]})");
  node.create("misspelled", R"({"containers":[{"name":"b","image":"imq"}]})");
  for (int i = 0; i < 8; ++i) node.advance(20s);
  REQUIRE(api::str(node.status_of("crashes"), "state.waiting.reason") == "CrashLoopBackOff");
  REQUIRE(node.phase("misspelled") == "Pending");
  node.containers().exits_at_once.clear();
  for (const char* pod : {"crashes", "misspelled"}) {
    node.change_container(pod, "image", R"("repaired")");
    CHECK(node.ready(pod));
  }
}

TEST_CASE("a reboot does not run a container again that has had its last run") {
  PodsOnNode node;
  node.create("once", R"({"restartPolicy":"Never","containers":[{"name":"once","image":"img"}]})");
  node.create("init", R"({"restartPolicy":"Never","initContainers":[{"name":"init","image":"img"}],
    "containers":[{"name":"after","image":"img"}]})");
  node.create(
      "job",
      R"({"restartPolicy":"OnFailure","containers":[{"name":"done","image":"img"},{"name":"busy","image":"img"}]})");
  node.containers().finish("uid-job", "done", 0);
  node.settle();
  reboot(node);
  CHECK(node.containers().calls == Calls{"sandbox job", "start busy"});
  CHECK(node.phase("once") == "Failed");
  CHECK(api::str(node.status_of("once"), "state.terminated.reason") == "ContainerStatusUnknown");
  CHECK(node.phase("init") == "Failed");
  CHECK(api::str(node.status_of("job"), "state.terminated.reason") == "Completed");
  node.containers().finish("uid-job", "busy", 0);
  node.settle();
  CHECK(node.phase("job") == "Succeeded");
}

TEST_CASE("a new sandbox does not repeat a container that has succeeded") {
  PodsOnNode node;
  node.create(
      "job",
      R"({"restartPolicy":"OnFailure","containers":[{"name":"done","image":"img"},{"name":"busy","image":"img"}]})");
  node.containers().finish("uid-job", "done", 0);
  node.containers().kill_sandbox("uid-job");
  node.settle();
  CHECK(restarts_of(node, "job", 0) == 0);
  CHECK(restarts_of(node, "job", 1) == 1);
}

TEST_CASE("the previous log is that of the last crash, also after a reboot") {
  PodsOnNode node;
  node.create("web", R"({"containers":[{"name":"a","image":"img"}]})");
  CHECK(log_of(node, "web", true) == "previous terminated container \"a\" in pod \"web\" not found");
  reboot(node);
  CHECK(log_of(node, "web", false) == "1");
  CHECK(log_of(node, "web", true) == "0");
  node.containers().exits_at_once["a"] = 1;
  node.containers().finish("uid-web", "a", 1);
  node.settle();
  REQUIRE(api::str(node.status_of("web"), "state.waiting.reason") == "CrashLoopBackOff");
  CHECK(log_of(node, "web", true) == "2");
  CHECK(log_of(node, "web", false) == "2");
  node.create("absent", R"({"containers":[{"name":"b","image":"none"}]})");
  node.advance(2s);
  CHECK(log_of(node, "absent", false).ends_with("is waiting to start: trying and failing to pull image"));
}

TEST_CASE("a pod whose container survives SIGKILL keeps its volumes and its object") {
  PodsOnNode node;
  node.containers().unkillable.insert("a");
  node.create("db", R"({"containers":[{"name":"a","image":"img"}],"volumes":[{"name":"v","emptyDir":{}}]})");
  node.remove("db", 1);
  for (int i = 0; i < 3; ++i) node.advance(11s);
  CHECK(node.get("db"));
  CHECK(file_exists(node.options.data_dir + "/pods/uid-db"));
  CHECK(node.has_event("FailedKillPod"));
  node.containers().unkillable.clear();
  node.advance(11s);
  CHECK(!node.get("db"));
}

TEST_CASE("the largest grace period does not overflow into none") {
  PodsOnNode node;
  node.containers().ignores_signal.insert("a");
  node.create("web", R"({"containers":[{"name":"a","image":"img"}]})");
  node.remove("web", 9'000'000'000'000);
  node.advance(1h);
  CHECK(node.get("web"));
}

TEST_CASE("a pod's deadline ends a pull") {
  PodsOnNode node;
  node.images().in_registry.insert("slow");
  node.images().pulled = PullProgress{1, 100};
  node.create("job", R"({"activeDeadlineSeconds":30,"containers":[{"name":"a","image":"slow"}]})");
  node.advance(31s);
  CHECK(api::str(node.get("job").json(), "status.reason") == "DeadlineExceeded");
  CHECK(node.phase("job") == "Failed");
}

TEST_CASE("a container is not ready before its postStart hook has ended") {
  PodsOnNode node;
  node.create(
      "web",
      R"({"containers":[{"name":"a","image":"img","lifecycle":{"postStart":{"sleep":{"seconds":20}}}}]})");
  node.pods->wake_all();
  node.advance(10s);
  CHECK(!node.ready("web"));
  node.advance(11s);
  CHECK(node.ready("web"));
}

TEST_CASE("a debug container starts beside an init container that does not end") {
  PodsOnNode node;
  node.create("web",
              R"({"initContainers":[{"name":"init","image":"img"}],"containers":[{"name":"a","image":"img"}],
    "ephemeralContainers":[{"name":"debug","image":"img"}]})");
  CHECK(node.containers().configs.contains("debug"));
  CHECK(!node.containers().configs.contains("a"));
}

TEST_CASE("a pod that does not tolerate a NoExecute taint of its node is rejected") {
  PodsOnNode node;
  node.node = node.node.with([](Json& json) {
    api::set(
        json, "spec.taints",
        api::parse_json(R"([{"key":"k","effect":"NoExecute"},{"key":"s","effect":"NoSchedule"}])", own_data())
            .value());
  });
  node.create("plain", R"({"containers":[{"name":"a","image":"img"}]})");
  node.create(
      "tolerant",
      R"({"tolerations":[{"key":"k","operator":"Exists"}],"containers":[{"name":"a","image":"img"}]})");
  CHECK(api::str(node.get("plain").json(), "status.reason") == "TaintToleration");
  CHECK(node.phase("tolerant") == "Running");
}

TEST_CASE("neither a slow runtime nor a probe that cannot run restarts a container") {
  PodsOnNode node;
  node.containers().exec_start_time = 3s;
  node.containers().missing_programs.insert("missing");
  node.create("web", R"json({"containers":[
    {"name":"a","image":"img","env":[{"name":"PORT","value":"80"}],
     "livenessProbe":{"exec":{"command":["check","$(PORT)","$(OTHER)"]},"failureThreshold":1}},
    {"name":"b","image":"img","livenessProbe":{"exec":{"command":["missing"]},"failureThreshold":1}}]})json");
  for (int i = 0; i < 20; ++i) node.advance(2s);
  CHECK(restarts_of(node, "web", 0) == 0);
  CHECK(restarts_of(node, "web", 1) == 0);
  CHECK(node.containers().calls.back() == "exec a check 80 $(OTHER)");
  CHECK(node.has_event("Unhealthy"));
}

TEST_CASE("an HTTP action repeats headers, removes empty defaults and escapes its path") {
  using Headers = std::vector<std::pair<std::string, std::string>>;
  const auto headers = [](const std::string& list) {
    return http_action_headers(Viewed(api::parse_yaml("{httpHeaders: [" + list + "]}").value()), "agent");
  };
  CHECK(headers("") == Headers{{"Accept", "*/*"}, {"User-Agent", "agent"}});
  CHECK(headers("{name: accept, value: ''}, {name: User-Agent, value: ''}").empty());
  CHECK(headers("{name: Accept, value: a}, {name: Accept, value: b}") ==
        Headers{{"Accept", "a"}, {"Accept", "b"}, {"User-Agent", "agent"}});
  CHECK(http_action_target("") == "/");
  CHECK(http_action_target("is up?a=%2F#part") == "/is%20up?a=%2F");
}

TEST_CASE("every stop signal of Linux is known, in any spelling") {
  const std::pair<const char*, int> kCases[] = {{"SIGPWR", SIGPWR},
                                                {"sigterm", SIGTERM},
                                                {"SYS", SIGSYS},
                                                {"SIGPOLL", SIGIO},
                                                {"SIGSTKFLT", SIGSTKFLT},
                                                {"SIGWINCH", SIGWINCH},
                                                {"SIGRTMIN+3", 37},
                                                {"SIGRTMAX-1", 63},
                                                {"RTMIN", 34},
                                                {"9", 9},
                                                {"", 0},
                                                {"65", 0},
                                                {"-1", 0},
                                                {"SIGNAL", 0},
                                                {"SIGRTMIN+99", 0}};
  for (const auto& [name, number] : kCases) CHECK(signal_number(name) == number);
}

TEST_CASE("a shutdown runs preStop hooks, and stops sidecars and critical pods last") {
  PodsOnNode node;
  node.containers().ignores_signal.insert("app");
  node.create("driver", R"({"priority":2000001000,"containers":[{"name":"driver","image":"img"}]})");
  node.create("storage", R"({"priority":1000000000,"containers":[{"name":"storage","image":"img"}]})");
  node.create("web", R"({"terminationGracePeriodSeconds":600,
    "initContainers":[{"name":"first","image":"img","restartPolicy":"Always"},{"name":"second","image":"img","restartPolicy":"Always"}],
    "containers":[{"name":"app","image":"img","lifecycle":{"preStop":{"exec":{"command":["flush"]}}}}]})");
  rt::run_until_done(node.loop, node.pods->stop());
  node.containers().calls.clear();
  auto shut_down = [](PodsOnNode& on) -> rt::Task<> {
    const auto errors = co_await shut_down_pods(on.loop, on.clock, on.containers(), std::chrono::seconds(80));
    CHECK(errors.empty());
  };
  node.group.spawn("shutdown", shut_down(node));
  node.settle();
  node.advance(59s);
  CHECK(node.containers().calls == Calls{"exec app flush", "stop app"});
  node.advance(2s);
  CHECK(node.containers().calls == Calls{"exec app flush", "stop app", "stop second", "stop first",
                                         "stop sandbox", "stop storage", "stop sandbox", "stop driver",
                                         "stop sandbox"});
}

TEST_CASE("a shutdown follows the configured periods, and shortens them to its limit") {
  const auto [limit, first_ends] = GENERATE(std::pair(80s, 20s), std::pair(20s, 10s));
  PodsOnNode node;
  node.containers().ignores_signal.insert("web");
  node.create("database", R"({"priority":1000,"containers":[{"name":"database","image":"img"}]})");
  node.create("web", R"({"priority":-5,"containers":[{"name":"web","image":"img"}]})");
  rt::run_until_done(node.loop, node.pods->stop());
  node.containers().calls.clear();
  auto shut_down = [](PodsOnNode& on, rt::Duration within) -> rt::Task<> {
    std::vector<std::string> arguments{"shutdown-grace-period-by-pod-priority=0=20,1000=20"};
    const auto errors =
        co_await shut_down_pods(on.loop, on.clock, on.containers(), within, std::move(arguments));
    CHECK(errors.empty());
  };
  node.group.spawn("shutdown", shut_down(node, limit));
  node.settle();
  node.advance(first_ends - 1s);
  CHECK(node.containers().calls == Calls{"stop web"});
  node.advance(2s);
  CHECK(node.containers().calls == Calls{"stop web", "stop sandbox", "stop database", "stop sandbox"});
}

TEST_CASE("the node's setting limits the delay between the restarts of a container") {
  const auto delays = [](rt::Duration longest) {
    Backoff backoff(longest);
    std::vector<rt::Duration> out;
    for (int failure = 0; failure < 3; ++failure) {
      backoff.next("a", rt::WallTime() + 1h);
      out.push_back(backoff.delay("a"));
    }
    return out;
  };
  CHECK(delays(25s) == std::vector<rt::Duration>{10s, 20s, 25s});
  CHECK(delays(2s) == std::vector<rt::Duration>{2s, 2s, 2s});
}

TEST_CASE("a sidecar's preStop hook runs while the other containers stop") {
  PodsOnNode node;
  node.containers().ignores_signal.insert("app");
  node.create("web", R"({"initContainers":[{"name":"proxy","image":"img","restartPolicy":"Always",
    "lifecycle":{"preStop":{"exec":{"command":["drain"]}}}}],"containers":[{"name":"app","image":"img"}]})");
  node.containers().calls.clear();
  node.remove("web", 30);
  CHECK(node.containers().calls == Calls{"exec proxy drain", "stop app"});
}

TEST_CASE("a pod's status says why its sandbox cannot be created") {
  PodsOnNode node;
  node.create("web", R"({"runtimeClassName":"vm","containers":[{"name":"a","image":"img"}]})");
  CHECK(api::str(node.status_of("web"), "state.waiting.reason") == "ContainerCreating");
  CHECK(api::str(node.status_of("web"), "state.waiting.message") == "RuntimeClass \"vm\" not found");
}

TEST_CASE(
    "a postStart hook that a restart of the kubelet interrupts runs again, and a finished one does not") {
  PodsOnNode node;
  const auto hooks = [&node] { return std::ranges::count(node.containers().calls, "exec a up"); };
  node.containers().exec_start_time = 5s;
  node.create(
      "web",
      R"({"containers":[{"name":"a","image":"img","lifecycle":{"postStart":{"exec":{"command":["up"]}}}}]})");
  node.restart();
  CHECK(!node.ready("web"));
  CHECK(hooks() == 0);
  node.advance(5s);
  CHECK(node.ready("web"));
  node.restart();
  node.advance(5s);
  CHECK(node.ready("web"));
  CHECK(hooks() == 1);
  CHECK(std::ranges::count(node.containers().calls, "start a") == 1);
}

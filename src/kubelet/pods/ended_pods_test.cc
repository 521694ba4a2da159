#include <catch2/catch.hpp>

#include "testing/pods_on_node.h"

using namespace mk;
using namespace mk::kubelet;
using namespace std::chrono_literals;

namespace {

// A pod whose container has failed once, and runs again.
struct NodeWithJob : PodsOnNode {
  NodeWithJob() {
    create("job", R"({"restartPolicy":"OnFailure","containers":[{"name":"a","image":"img"}]})");
    containers().finish("uid-job", "a", 3);
    advance(1s);
    REQUIRE(api::num(status_of("job"), "restartCount") == 1);
    for (const char* name : {"/a/0.log", "/a/1.log"}) REQUIRE(write_file(logs + name, "a line").ok());
  }
  void succeed() {
    const api::Object pod = get("job");
    REQUIRE(write_file(PodPaths(options, pod).termination("a", 1), "all done").ok());
    containers().finish("uid-job", "a", 0);
    advance(1s);
  }
  std::string status() { return api::to_json(get("job").json().at("status")); }
  void check_ended() {
    CHECK(phase("job") == "Succeeded");
    CHECK(api::str(status_of("job"), "state.terminated.message") == "all done");
    CHECK(api::num(status_of("job"), "lastState.terminated.exitCode") == 3);
    CHECK(std::ranges::count(containers().calls, "start a") == 2);
    const auto look = [this]() -> rt::Task<> {
      const auto left = co_await containers().snapshot();
      CHECK(left.empty());
    };
    rt::run_until_done(loop, look());
    CHECK(pods->workers().empty());
    CHECK(pods->find_ended("default", "job"));
    CHECK(names_in(logs + "/a").size() == 2);
    CHECK(names_in(options.log_links).size() == 2);
  }
  void stop_kubelet() { rt::run_until_done(loop, pods->stop()); }

  const std::string logs = options.log_dir + "/default_job_uid-job";
};

}  // namespace

TEST_CASE_METHOD(NodeWithJob, "an ended pod keeps only its status and its logs, until it is deleted") {
  succeed();
  check_ended();
  const std::string before = status();
  restart();
  advance(2s);
  check_ended();
  CHECK(status() == before);
  SECTION("while the kubelet runs") {
    remove("job", 0);
  }
  SECTION("with a grace period") {
    remove("job", 30);
  }
  SECTION("while the kubelet is down") {
    stop_kubelet();
    api.erase(api::resources::kPods, api::Key("default", "job"));
    restart();
  }
  for (int i = 0; i < 3; ++i) advance(1s);
  CHECK(!get("job"));
  CHECK(names_in(options.log_dir).empty());
  CHECK(names_in(options.log_links).empty());
}

TEST_CASE_METHOD(NodeWithJob, "an ended pod does not run again when the API forgets its end") {
  const Json running = get("job").json();
  succeed();
  const bool restarts = GENERATE(false, true);
  if (restarts) stop_kubelet();
  api.put(api::resources::kPods, running);
  if (restarts) restart();
  for (int i = 0; i < 3; ++i) advance(1s);
  check_ended();
}

TEST_CASE_METHOD(NodeWithJob, "what an earlier kubelet has left of an ended pod goes, and the status stays") {
  succeed();
  const std::string before = status();
  stop_kubelet();
  REQUIRE(remove_tree(logs + "/.status").ok());
  SECTION("a sandbox") {
    SandboxConfig sandbox;
    sandbox.pod_uid = "uid-job";
    const auto make = [&]() -> rt::Task<> { (void)co_await containers().run_sandbox(sandbox); };
    rt::run_until_done(loop, make());
    containers().kill_sandbox("uid-job");
  }
  SECTION("a directory, as after a reboot") {
    REQUIRE(make_dirs(options.data_dir + "/pods/uid-job").ok());
  }
  restart();
  advance(1s);
  check_ended();
  CHECK(status() == before);
  CHECK(names_in(options.data_dir + "/pods").empty());
}

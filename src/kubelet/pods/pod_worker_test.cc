#include <catch2/catch.hpp>

#include <future>

#include "mk/base/files.h"
#include "testing/pods_on_node.h"

using namespace mk;
using namespace mk::kubelet;
using namespace std::chrono_literals;

namespace {

namespace res = api::resources;

}  // namespace

TEST_CASE("a pod of a runtime class starts with its handler, one of an unknown class does not") {
  PodsOnNode node;
  node.api.put(api::Gvr{"node.k8s.io", "v1", "runtimeclasses"},
               *api::parse_json(R"({"metadata":{"name":"small"},"handler":"crun"})", own_data()));
  node.create("a", R"({"runtimeClassName":"small","containers":[{"name":"c","image":"img"}]})");
  CHECK(node.phase("a") == "Running");
  const auto& calls = node.containers().calls;
  CHECK(std::find(calls.begin(), calls.end(), "sandbox a by crun") != calls.end());
  node.create("b", R"({"runtimeClassName":"none","containers":[{"name":"c","image":"img"}]})");
  CHECK(node.phase("b") == "Pending");
}

TEST_CASE("a pod runs, is deleted gracefully and leaves nothing") {
  PodsOnNode node;
  node.create("web", R"({"containers":[{"name":"a","image":"img"}],"terminationGracePeriodSeconds":30})");
  CHECK(node.phase("web") == "Running");
  CHECK(node.ready("web"));
  CHECK(api::str(node.get("web").json(), "status.podIP") == "10.42.0.2");
  CHECK(api::str(node.status_of("web"), "containerID") == "mk://uid-web-a-0");
  node.containers().ignores_signal.insert("a");
  node.remove("web", 30);
  CHECK(node.get("web").deleting());
  node.advance(29s);
  CHECK(node.get("web"));
  node.advance(2s);
  CHECK(!node.get("web"));
  CHECK(node.pods->workers().empty());
  CHECK(!file_exists(node.options.data_dir + "/pods/uid-web"));
}

TEST_CASE("a failing container is restarted with growing delays") {
  PodsOnNode node;
  node.create("bad", R"({"containers":[{"name":"a","image":"img"}]})");
  node.containers().finish("uid-bad", "a", 1);
  node.settle();
  CHECK(api::num(node.status_of("bad"), "restartCount") == 1);
  CHECK(api::num(node.status_of("bad"), "lastState.terminated.exitCode") == 1);
  node.containers().finish("uid-bad", "a", 1);
  node.settle();
  CHECK(api::str(node.status_of("bad"), "state.waiting.reason") == "CrashLoopBackOff");
  node.advance(9s);
  CHECK(api::str(node.status_of("bad"), "state.waiting.reason") == "CrashLoopBackOff");
  node.advance(2s);
  CHECK(api::num(node.status_of("bad"), "restartCount") == 2);
  CHECK(api::find(node.status_of("bad"), "state.running") != nullptr);
}

TEST_CASE("a pod that never restarts ends with the phase of its exit codes") {
  PodsOnNode node;
  node.create("good", R"({"restartPolicy":"Never","containers":[{"name":"a","image":"img"}]})");
  node.containers().finish("uid-good", "a", 0);
  node.settle();
  CHECK(node.phase("good") == "Succeeded");
  CHECK(!node.ready("good"));
  node.create("poor", R"({"restartPolicy":"Never","containers":[{"name":"a","image":"img"}]})");
  node.containers().finish("uid-poor", "a", 3);
  node.settle();
  CHECK(node.phase("poor") == "Failed");
  CHECK(api::num(node.status_of("poor"), "state.terminated.exitCode") == 3);
  node.remove("good", 30);
  CHECK(!node.get("good"));
}

TEST_CASE("a restarted kubelet adopts what runs without touching it") {
  PodsOnNode node;
  node.create("web", R"({"containers":[{"name":"a","image":"img"}]})");
  node.containers().calls.clear();
  node.restart();
  CHECK(node.containers().calls.empty());
  INFO(api::to_json(node.get("web").json()));
  CHECK(node.phase("web") == "Running");
  CHECK(node.ready("web"));
}

TEST_CASE("log collectors find a link to the log of each container for as long as there is one") {
  PodsOnNode node;
  const auto target = [&node](const std::string& name) {
    char buffer[4096];
    const auto length = ::readlink((node.options.log_links + "/" + name).c_str(), buffer, sizeof buffer);
    return std::string(buffer, static_cast<std::size_t>(std::max<ssize_t>(length, 0)));
  };
  const std::string first = "web_default_a-uid-web-a-0.log",
                    log = node.options.log_dir + "/default_web_uid-web/a/";
  node.create("web", R"({"containers":[{"name":"a","image":"img"}]})");
  CHECK(target(first) == log + "0.log");
  REQUIRE(::unlink((node.options.log_links + "/" + first).c_str()) == 0);
  node.restart();  // an older kubelet made none
  CHECK(target(first) == log + "0.log");
  for (int i = 0; i < 2; ++i) {
    node.containers().finish("uid-web", "a", 1);
    node.advance(30s);
  }
  CHECK(target("web_default_a-uid-web-a-2.log") == log + "2.log");
  CHECK(target(first).empty());
  node.remove("web", 0);
  REQUIRE(!node.get("web"));
  CHECK(::rmdir(node.options.log_links.c_str()) == 0);
}

TEST_CASE("volumes that are not there yet are looked for again soon, and then less often") {
  PodsOnNode node;
  const std::string folder = node.options.data_dir + "/later";
  node.create("web",
              R"({"containers":[{"name":"a","image":"img","volumeMounts":[{"name":"v","mountPath":"/v"}]}],
    "volumes":[{"name":"v","hostPath":{"type":"Directory","path":")" +
                  folder + R"("}}]})");
  CHECK(!node.ready("web"));
  REQUIRE(make_dirs(folder).ok());
  node.advance(1s);
  CHECK(node.ready("web"));
}

TEST_CASE("what was deleted while the kubelet was down is stopped") {
  PodsOnNode node;
  node.create("web", R"({"containers":[{"name":"a","image":"img"}]})");
  auto stop = [&]() -> rt::Task<> { co_await node.pods->stop(); };
  rt::run_until_done(node.loop, stop());
  node.api.erase(res::kPods, api::Key("default", "web"));
  node.restart();
  auto look = [&]() -> rt::Task<> { CHECK((co_await node.containers().snapshot()).empty()); };
  rt::run_until_done(node.loop, look());
  CHECK(!file_exists(node.options.data_dir + "/pods/uid-web"));
}

TEST_CASE("pods that come and go while the kubelet starts are not missed") {
  PodsOnNode node;
  node.create("old", R"({"containers":[{"name":"a","image":"img"}]})");
  rt::run_until_done(node.loop, node.pods->stop());
  std::promise<void> go_on;
  rt::Group group(node.loop.executor());
  const auto hold = [](rt::BlockingPool& pool, std::shared_future<void> until) -> rt::Task<> {
    auto work = [until = std::move(until)] { until.wait(); };
    co_await pool.run(std::move(work));
  };
  const std::shared_future<void> until = go_on.get_future().share();
  for (int i = 0; i < kPoolThreads; ++i) group.spawn("hold", hold(node.pool, until));
  const auto start = [](PodsOnNode& of) -> rt::Task<> {
    of.pods = std::make_unique<PodManager>(of.context);
    co_await of.pods->start([&of]() -> const api::Object& { return of.node; });
  };
  group.spawn("start", start(node));
  while (node.loop.poll() > 0) continue;
  node.api.erase(res::kPods, api::Key("default", "old"));
  node.api.put(res::kPods,
               *api::parse_json(R"({"metadata":{"name":"new","namespace":"default","uid":"uid-new"},
      "spec":{"nodeName":"n1","containers":[{"name":"a","image":"img"}]},"status":{"phase":"Pending"}})",
                                own_data()));
  while (node.loop.poll() > 0) continue;
  go_on.set_value();
  node.settle();
  CHECK(node.phase("new") == "Running");
  CHECK(node.pods->workers().size() == 1);
}

TEST_CASE("images are pulled by policy, and failures back off") {
  PodsOnNode node;
  node.create("web", R"({"containers":[{"name":"a","image":"far"}]})");
  const auto first = std::string(api::str(node.status_of("web"), "state.waiting.reason"));
  CHECK((first == "ErrImagePull" || first == "ImagePullBackOff"));  // the second follows at the next look
  node.advance(2s);
  CHECK(api::str(node.status_of("web"), "state.waiting.reason") == "ImagePullBackOff");
  CHECK(node.images().pulls == 1);
  node.images().in_registry.insert("far");
  node.advance(9s);
  CHECK(node.phase("web") == "Running");
}

TEST_CASE("events tell how far a long pull is") {
  PodsOnNode node;
  node.images().in_registry.insert("far");
  node.images().pulled = PullProgress{4'500'000, 60'000'000};
  node.create("web", R"({"containers":[{"name":"a","image":"far"}]})");
  const auto told = [&node] {
    for (const auto& event : node.api.all(res::kEvents))
      if (api::str(event.json(), "message") == "Pulling image \"far\": 4.5 of 60.0 MB downloaded")
        return true;
    return false;
  };
  CHECK_FALSE(told());
  node.advance(31s);
  CHECK(told());
  node.images().pulled.reset();
  node.images().go_on.notify_all();
  node.settle();
  CHECK(node.phase("web") == "Running");
}

TEST_CASE("a projected token is renewed in time") {
  PodsOnNode node;
  node.api.put(res::kServiceAccounts,
               *api::parse_json(R"({"metadata":{"name":"default","namespace":"default"}})", own_data()));
  int asked = 0;
  node.api.intercept = [&asked](const client::FakeClient::Action& action) {
    asked += action.subresource == "token" ? 1 : 0;
    return ok();
  };
  node.create("web",
              R"({"containers":[{"name":"a","image":"img","volumeMounts":[{"name":"v","mountPath":"/v"}]}],
                  "volumes":[{"name":"v","projected":{"sources":[{"serviceAccountToken":{"path":"t"}}]}}]})");
  CHECK(node.phase("web") == "Running");
  CHECK(asked == 1);
  node.advance(47min);  // it is good for an hour, and four fifths of that are used
  CHECK(asked == 1);
  node.advance(2min);
  CHECK(asked == 2);
  for (const auto corrected : {24h * 1000, -24h * 1000, -2h}) {
    node.clock.ahead += corrected;
    node.advance(1min);
  }
  CHECK(asked == 5);
  node.advance(10min);
  CHECK(asked == 5);
}

TEST_CASE("a volume waits for its ConfigMap and follows it") {
  PodsOnNode node;
  node.create("web",
              R"({"containers":[{"name":"a","image":"img","volumeMounts":[{"name":"v","mountPath":"/v"}]}],
                         "volumes":[{"name":"v","configMap":{"name":"c","defaultMode":420}}]})");
  CHECK(api::str(node.status_of("web"), "state.waiting.reason") == "ContainerCreating");
  const auto config = [](const char* value) {
    return *api::parse_json(
        std::string(
            R"({"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"c","namespace":"default"},"data":{"k":")") +
            value + "\"}}",
        own_data());
  };
  node.api.put(res::kConfigMaps, config("one"));
  node.settle();
  CHECK(node.phase("web") == "Running");
  const std::string file = node.options.data_dir + "/pods/uid-web/volumes/kubernetes.io~configmap/v/k";
  CHECK(read_file(file).value_or("") == "one");
  node.api.put(res::kConfigMaps, config("two"));
  node.settle();
  CHECK(read_file(file).value_or("") == "two");
  node.containers().ignores_signal.insert("a");
  node.remove("web", 0);
  REQUIRE(!node.pods->workers().empty());  // its container is still being stopped
  node.api.put(res::kConfigMaps, config("three"));
  node.settle();
  CHECK(read_file(file).value_or("") == "two");
  node.advance(2s);
  CHECK(node.pods->workers().empty());
  CHECK(node.objects.size() == 0);
}

TEST_CASE("a liveness probe that fails restarts its container, a readiness probe only unreadies it") {
  PodsOnNode node;
  bool alive = true, ready = true;
  node.containers().exec_answer = [&](const std::string&, const std::vector<std::string>& argv) {
    ExecResult result;
    result.exit_code = (argv[0] == "live" ? alive : ready) ? 0 : 1;
    return result;
  };
  node.create("web", R"({"containers":[{"name":"a","image":"img",
    "livenessProbe":{"exec":{"command":["live"]},"periodSeconds":5,"failureThreshold":2},
    "readinessProbe":{"exec":{"command":["ready"]},"periodSeconds":5,"failureThreshold":1}}]})");
  CHECK(node.ready("web"));
  ready = false;
  node.advance(6s);
  CHECK(!node.ready("web"));
  CHECK(api::num(node.status_of("web"), "restartCount") == 0);
  const auto& counts = node.pods->workers().front()->prober().counts();
  CHECK(counts.at({"a", ProbeType::kReadiness}).failed == 1);
  CHECK(counts.at({"a", ProbeType::kLiveness}).successful >= 1);
  ready = true;
  alive = false;
  node.advance(6s);
  CHECK(node.ready("web"));
  node.advance(6s);
  CHECK(api::num(node.status_of("web"), "restartCount") == 1);
}

TEST_CASE("a pod that is ending says when it is not ready any more") {
  PodsOnNode node;
  int exit_code = 0;
  node.containers().exec_answer = [&exit_code](const std::string&, const std::vector<std::string>&) {
    ExecResult result;
    result.exit_code = exit_code;
    return result;
  };
  node.containers().ignores_signal.insert("a");
  node.create("web", R"({"terminationGracePeriodSeconds":60,"containers":[{"name":"a","image":"img",
    "readinessProbe":{"exec":{"command":["ready"]},"periodSeconds":5,"failureThreshold":1}}]})");
  node.remove("web", 60);
  node.advance(6s);
  CHECK(node.ready("web"));
  exit_code = 1;
  node.advance(6s);
  CHECK_FALSE(node.ready("web"));
  CHECK(node.get("web"));
}

TEST_CASE("a failed probe grants what it says, not what the pod would") {
  PodsOnNode node;
  node.containers().exec_answer = [](const std::string&, const std::vector<std::string>&) {
    ExecResult result;
    result.exit_code = 1;
    return result;
  };
  node.containers().ignores_signal.insert("a");
  node.create("web", R"({"terminationGracePeriodSeconds":500,"containers":[{"name":"a","image":"img",
    "livenessProbe":{"exec":{"command":["no"]},"failureThreshold":1,"terminationGracePeriodSeconds":5}}]})");
  node.advance(10s);
  node.advance(6s);
  CHECK(api::num(node.status_of("web"), "restartCount") == 1);
}

TEST_CASE("hooks run, and sidecars stop after the containers they serve") {
  PodsOnNode node;
  node.create("web", R"({"initContainers":[{"name":"s","image":"img","restartPolicy":"Always"}],
    "containers":[{"name":"a","image":"img","lifecycle":{"postStart":{"exec":{"command":["up"]}},"preStop":{"exec":{"command":["down"]}}}}]})");
  CHECK(node.phase("web") == "Running");
  node.remove("web", 30);
  CHECK(node.get("web"));  // for a moment
  node.advance(100ms);
  CHECK(!node.get("web"));
  CHECK(node.containers().calls == std::vector<std::string>{"sandbox web", "start s", "start a", "exec a up",
                                                            "exec a down", "stop a", "stop s",
                                                            "stop sandbox"});
}

TEST_CASE("sidecars stop too when the pod has changed since its deletion") {
  PodsOnNode node;
  node.create("web", R"({"initContainers":[{"name":"s","image":"img","restartPolicy":"Always"}],
    "containers":[{"name":"a","image":"img"}]})");
  node.containers().ignores_signal.insert("a");
  node.remove("web", 30);
  const auto label = [](Json& pod) { api::set(pod, "metadata.labels.step", "two"); };
  node.api.put(res::kPods, node.get("web").with(label).json());
  node.settle();
  node.api.end_watches(Error(Reason::kExpired, "compacted"));  // nobody holds the pod as it was any more
  node.advance(1s);
  node.advance(31s);
  CHECK(!node.get("web"));
  const auto& calls = node.containers().calls;
  CHECK(std::find(calls.begin(), calls.end(), "stop s") != calls.end());
}

TEST_CASE("a pod past its deadline fails") {
  PodsOnNode node;
  node.create("slow", R"({"activeDeadlineSeconds":20,"containers":[{"name":"a","image":"img"}]})");
  node.advance(19s);
  CHECK(node.phase("slow") == "Running");
  node.advance(2s);
  CHECK(node.phase("slow") == "Failed");
  CHECK(api::str(node.get("slow").json(), "status.reason") == "DeadlineExceeded");
}

TEST_CASE("what does not fit the node is refused") {
  PodsOnNode node;
  node.create("big", R"({"containers":[{"name":"a","image":"img","resources":{"requests":{"cpu":"5"}}}]})");
  CHECK(node.phase("big") == "Failed");
  CHECK(api::str(node.get("big").json(), "status.reason") == "OutOfcpu");
  node.create("other", R"({"nodeSelector":{"disk":"ssd"},"containers":[{"name":"a","image":"img"}]})");
  CHECK(api::str(node.get("other").json(), "status.reason") == "NodeAffinity");
}

TEST_CASE("a missing ConfigMap in the environment holds the container back") {
  PodsOnNode node;
  node.create(
      "web",
      R"({"containers":[{"name":"a","image":"img","env":[{"name":"X","valueFrom":{"configMapKeyRef":{"name":"c","key":"k"}}}]}]})");
  CHECK(api::str(node.status_of("web"), "state.waiting.reason") == "CreateContainerConfigError");
  node.api.put(
      res::kConfigMaps,
      *api::parse_json(
          R"({"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"c","namespace":"default"},"data":{"k":"v"}})",
          own_data()));
  node.advance(11s);
  CHECK(node.phase("web") == "Running");
  const auto& env = node.containers().configs["a"].env;
  CHECK(std::find(env.begin(), env.end(), "X=v") != env.end());
}

TEST_CASE("a program that does not exist ends its container with 128") {
  PodsOnNode node;
  node.containers().cannot_create = {"a"};
  node.create("never", R"({"restartPolicy":"Never","containers":[{"name":"a","image":"img"}]})");
  CHECK(node.phase("never") == "Failed");
  CHECK(api::str(node.status_of("never"), "state.terminated.reason") == "StartError");
  CHECK(api::num(node.status_of("never"), "state.terminated.exitCode") == 128);
  node.containers().cannot_create.clear();
  node.containers().cannot_start = {"a"};
  node.create("always", R"({"containers":[{"name":"a","image":"img"}]})");
  CHECK(api::str(node.status_of("always"), "state.waiting.reason") == "CrashLoopBackOff");
  CHECK(api::str(node.status_of("always"), "lastState.terminated.reason") == "StartError");
  node.containers().cannot_start.clear();
  node.advance(11s);
  CHECK(node.phase("always") == "Running");
}

TEST_CASE("another failure to create a container does not count as its run") {
  PodsOnNode node;
  node.containers().create_error = Error(Reason::kBadRequest, "malformed seccomp profile");
  node.create("never", R"({"restartPolicy":"Never","containers":[{"name":"a","image":"img"}]})");
  CHECK(api::str(node.status_of("never"), "state.waiting.reason") == "CreateContainerError");
  node.containers().create_error.reset();
  node.advance(11s);
  CHECK(node.phase("never") == "Running");
}

TEST_CASE("a lost sandbox is replaced, and its containers start again") {
  PodsOnNode node;
  node.create("web", R"({"containers":[{"name":"a","image":"img"}]})");
  node.containers().kill_sandbox("uid-web");
  node.settle();
  CHECK(node.phase("web") == "Running");
  CHECK(api::num(node.status_of("web"), "restartCount") == 1);
  CHECK(api::num(node.status_of("web"), "lastState.terminated.exitCode") == 137);
}

TEST_CASE("a forced deletion stops what ignores its signal") {
  PodsOnNode node;
  node.create("web", R"({"containers":[{"name":"a","image":"img"}]})");
  node.containers().ignores_signal.insert("a");
  node.remove("web", 30);
  node.remove("web", 0);
  CHECK(!node.get("web"));
  node.advance(2s);
  CHECK(node.pods->workers().empty());
}

namespace {

std::string condition(const api::Object& pod, std::string_view type) {
  for (const Json& condition : api::list(pod.json(), "status.conditions"))
    if (api::str(condition, "type") == type) return std::string(api::str(condition, "reason", "True"));
  return "";
}

// What the resize subresource does.
void resize(PodsOnNode& node, const std::string& name, const char* resources) {
  Json pod = node.get(name).json();
  pod.at("spec").at("containers").as_array()[0].as_object()["resources"] =
      api::parse_json(resources, own_data()).value();
  node.api.put(res::kPods, pod);
  node.settle();
}

const char* const kSized = R"({"containers":[{"name":"a","image":"img","resources":
  {"requests":{"cpu":"1","memory":"64Mi"},"limits":{"memory":"64Mi"}},
  "resizePolicy":[{"resourceName":"memory","restartPolicy":"RestartContainer"}]}]})";

}  // namespace

TEST_CASE("a resize changes the running container, and the pod's group around it") {
  PodsOnNode node;
  node.create("web", kSized);
  node.containers().calls.clear();
  resize(node, "web", R"({"requests":{"cpu":"2","memory":"64Mi"},"limits":{"memory":"64Mi"}})");
  CHECK(node.containers().calls == std::vector<std::string>{"resize pod shares=2048 memory=67108864",
                                                            "resize a shares=2048 memory=67108864",
                                                            "resize pod shares=2048 memory=67108864"});
  CHECK(api::str(node.status_of("web"), "allocatedResources.cpu") == "2");
  CHECK(api::str(node.status_of("web"), "resources.requests.cpu") == "2");
  CHECK(condition(node.get("web"), "PodResizeInProgress").empty());
  node.restart();  // what was granted is known from the status
  CHECK(node.containers().calls.size() == 3);
}

TEST_CASE("a container without a limit follows the pod's, also when that changes") {
  PodsOnNode node;
  node.create("web",
              R"({"resources":{"limits":{"memory":"64Mi"}},"containers":[{"name":"a","image":"img"}]})");
  CHECK(node.containers().configs["a"].resources.memory_limit == 64 << 20);
  node.containers().calls.clear();
  Json pod = node.get("web").json();
  api::set(pod, "spec.resources.limits.memory", "128Mi");
  node.api.put(res::kPods, pod);
  node.settle();
  CHECK(node.containers().calls == std::vector<std::string>{"resize pod shares=2 memory=134217728",
                                                            "resize a shares=2 memory=134217728",
                                                            "resize pod shares=2 memory=134217728"});
  node.settle();
  CHECK(node.containers().calls.size() == 3);
}

TEST_CASE("a change of the pod's limit restarts the containers that follow it and ask for a restart") {
  PodsOnNode node;
  const std::string policy =
      R"("resizePolicy":[{"resourceName":"memory","restartPolicy":"RestartContainer"}])";
  node.create("web", R"({"resources":{"limits":{"memory":"64Mi"}},"containers":[{"name":"a","image":"img",)" +
                         policy +
                         R"(},{"name":"own","image":"img","resources":{"limits":{"memory":"32Mi"}},)" +
                         policy + "}]}");
  node.containers().calls.clear();
  Json pod = node.get("web").json();
  api::set(pod, "spec.resources.limits.memory", "128Mi");
  node.api.put(res::kPods, pod);
  node.settle();
  node.advance(30s);
  CHECK(std::ranges::count(node.containers().calls, "start a") == 1);
  CHECK(std::ranges::count(node.containers().calls, "start own") == 0);
  CHECK(node.containers().configs["a"].resources.memory_limit == 128 << 20);
}

TEST_CASE("a resize that does not fit waits, or never comes") {
  PodsOnNode node;
  node.create("web", kSized);
  node.create("other", R"({"containers":[{"name":"b","image":"img","resources":{"requests":{"cpu":"2"}}}]})");
  node.containers().calls.clear();
  resize(node, "web", R"({"requests":{"cpu":"9","memory":"64Mi"},"limits":{"memory":"64Mi"}})");
  CHECK(condition(node.get("web"), "PodResizePending") == "Infeasible");
  resize(node, "web", R"({"requests":{"cpu":"3","memory":"64Mi"},"limits":{"memory":"64Mi"}})");
  CHECK(condition(node.get("web"), "PodResizePending") == "Deferred");
  CHECK(api::str(node.status_of("web"), "resources.requests.cpu") == "1");
  CHECK(node.containers().calls.empty());
  node.remove("other", 0);
  node.advance(11s);
  CHECK(condition(node.get("web"), "PodResizePending").empty());
  CHECK(api::str(node.status_of("web"), "allocatedResources.cpu") == "3");
}

TEST_CASE("room that became free goes to the pod of higher priority, not to who waits longer") {
  PodsOnNode node;
  const auto sized = [](int priority) {
    return R"({"priority":)" + std::to_string(priority) +
           R"(,"containers":[{"name":"a","image":"img","resources":{"requests":{"cpu":"1"}}}]})";
  };
  node.create("low", sized(1).c_str());
  node.create("high", sized(9).c_str());
  node.create("other", R"({"containers":[{"name":"b","image":"img","resources":{"requests":{"cpu":"2"}}}]})");
  for (const char* name : {"low", "high"}) {
    resize(node, name, R"({"requests":{"cpu":"3"}})");
    CHECK(condition(node.get(name), "PodResizePending") == "Deferred");
    node.advance(1s);
  }
  node.remove("other", 0);
  node.advance(20s);
  CHECK(api::str(node.status_of("high"), "allocatedResources.cpu") == "3");
  CHECK(condition(node.get("high"), "PodResizePending").empty());
  CHECK(api::str(node.status_of("low"), "allocatedResources.cpu") == "1");
  CHECK(condition(node.get("low"), "PodResizePending") == "Deferred");
  resize(node, "low", R"({"requests":{"cpu":"500m"}})");  // less needs no turn
  CHECK(api::str(node.status_of("low"), "allocatedResources.cpu") == "500m");
}

TEST_CASE("a resize restarts the container where its policy says so") {
  PodsOnNode node;
  node.create("web", kSized);
  resize(node, "web", R"({"requests":{"cpu":"1","memory":"128Mi"},"limits":{"memory":"128Mi"}})");
  CHECK(api::num(node.status_of("web"), "restartCount") == 1);
  CHECK(api::find(node.status_of("web"), "state.running") != nullptr);
  CHECK(node.containers().configs["a"].resources.memory_limit == 128 << 20);
  CHECK(api::str(node.status_of("web"), "resources.limits.memory") == "128Mi");
}

TEST_CASE("an image volume's image is pulled and mounted read-only") {
  PodsOnNode node;
  node.images().in_registry.insert("data:1");
  node.create("web", R"({"volumes":[{"name":"v","image":{"reference":"data:1","pullPolicy":"Always"}}],
    "containers":[{"name":"a","image":"img","volumeMounts":[{"name":"v","mountPath":"/data"}]}]})");
  CHECK(node.phase("web") == "Running");
  CHECK(node.images().pulls == 1);
  REQUIRE(node.images().mounts.size() == 1);
  CHECK(node.images().mounts[0].starts_with("sha256:data:1 on "));
  const auto& mounts = node.containers().configs["a"].mounts;
  CHECK(std::any_of(mounts.begin(), mounts.end(),
                    [](const Mount& m) { return m.container_path == "/data" && m.read_only; }));
}

TEST_CASE("a pod waits for the image of its volume") {
  PodsOnNode node;
  node.create("web", R"({"volumes":[{"name":"v","image":{"reference":"data:1"}}],
    "containers":[{"name":"a","image":"img"}]})");
  CHECK(node.phase("web") == "Pending");
  node.images().in_registry.insert("data:1");
  node.advance(11s);
  CHECK(node.phase("web") == "Running");
}

TEST_CASE("a debug container sees the processes of its target") {
  PodsOnNode node;
  node.create("web", R"({"containers":[{"name":"a","image":"img"}],
    "ephemeralContainers":[{"name":"d","image":"img","targetContainerName":"a"}]})");
  CHECK(node.containers().configs["d"].pid_target == "uid-web-a-0");
  CHECK(node.containers().configs["a"].pid_target.empty());
}

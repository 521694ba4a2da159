#include "pods/node_cgroups.h"

#include <catch2/catch.hpp>

#include "testing/pods_on_node.h"
#include "testing/small_topology.h"
#include "testing/viewed.h"

using namespace mk;
using namespace mk::kubelet;
using namespace std::chrono_literals;

namespace {

constexpr std::int64_t kGi = std::int64_t{1} << 30;

std::string spec_with(const std::string& name, const std::string& resources, const std::string& more = "") {
  return "{" + more + R"("containers":[{"name":")" + name + R"(","image":"img","resources":)" + resources +
         "}]}";
}

struct NodeWithCgroups : PodsOnNode {
  NodeWithCgroups() { start_cgroups(); }
  ~NodeWithCgroups() { stop_cgroups(); }

  void start_cgroups() {
    cgroups.emplace(context, *pods, LinuxResources());
    tasks.emplace(loop.executor()).spawn("cgroups", cgroups->run());
  }
  void stop_cgroups() {
    rt::run_until_done(loop, tasks->stop());
    context.cgroups_changed = [] {};
  }
  void restart_with_static_policy() {
    stop_cgroups();
    StaticCpuPolicy policy;
    policy.reserved_count = 1;
    context.cpus = &cpus.emplace(CpuAssignments::make(two_socket_topology(), policy).value());
    restart();
    start_cgroups();
    settle();
  }

  std::optional<CpuAssignments> cpus;
  std::optional<NodeCgroups> cgroups;
  std::optional<rt::Group> tasks;
};

}  // namespace

TEST_CASE("the weight of the Burstable class follows its pods' requests, and BestEffort has the least") {
  NodeWithCgroups node;
  const auto shares = [&node](const char* group) { return node.containers().groups.at(group).cpu_shares; };
  node.create("a", spec_with("a", R"({"requests":{"cpu":"500m"}})"));
  node.create("b", spec_with("b", R"({"requests":{"cpu":"1"}})"));
  node.create("guaranteed", spec_with("c", R"({"limits":{"cpu":"1","memory":"1Gi"}})"));
  CHECK(shares("kubepods/besteffort") == 2);
  CHECK(shares("kubepods/burstable") == 1536);
  node.change_container("a", "resources", R"({"requests":{"cpu":"1"}})");
  CHECK(shares("kubepods/burstable") == 2048);
  node.remove("b", 0);
  CHECK(shares("kubepods/burstable") == 1024);
}

TEST_CASE("reservations limit all pods together, and hard thresholds lower what is allocatable") {
  const NodeCapacity capacity{4000, 8 * kGi, 100 * kGi, 110};
  const auto settings =
      parse_kubelet_arguments({"system-reserved=cpu=500m,memory=1Gi,pid=100", "kube-reserved=memory=1Gi"})
          .value();
  const LinuxResources limits = limits_of_all_pods(settings, capacity, 1000);
  CHECK(limits.cpu_shares == 3584);
  CHECK(limits.memory_limit == 6 * kGi);
  CHECK(limits.pids_limit == 900);
  CHECK(withheld_from_pods(settings, capacity).memory == 2 * kGi);
  CHECK(withheld_from_pods(settings, capacity).ephemeral_storage == 5 * kGi);
  const auto own = parse_kubelet_arguments({"eviction-hard=memory.available<1Gi", "kube-reserved=memory=1Gi",
                                            "enforce-node-allocatable="})
                       .value();
  CHECK(withheld_from_pods(own, capacity).memory == 2 * kGi);
  CHECK(limits_of_all_pods(own, capacity, 1000).memory_limit == 8 * kGi);
}

TEST_CASE("a CPU policy that cannot be applied is reported, and the node still starts") {
  const auto unreserved =
      parse_kubelet_arguments({"cpu-manager-policy=static", "memory-swap-behavior=UnlimitedSwap"}).value();
  CHECK(!unreserved.static_cpus);
  CHECK(unreserved.notes.size() == 2);
  const auto settings =
      parse_kubelet_arguments({"cpu-manager-policy=static", "reserved-cpus=0-1", "kube-reserved=cpu=1",
                               "cpu-manager-policy-options=full-pcpus-only=true,align-by-socket=true"})
          .value();
  REQUIRE(settings.static_cpus);
  CHECK(settings.static_cpus->full_cores_only);
  CHECK(settings.reserved.cpu_milli == 2000);
  CHECK(settings.notes.size() == 1);
}

TEST_CASE("exclusive CPUs leave the shared pool, survive a restart, and return when their pod ends") {
  NodeWithCgroups node;
  node.create("old", spec_with("shared", "{}"));
  node.restart_with_static_policy();
  FakeRuntime& runtime = node.containers();
  node.create("z-first", spec_with("first", R"({"limits":{"cpu":"2","memory":"1Gi"}})"));
  node.create("second", spec_with("second", R"({"limits":{"cpu":"2","memory":"1Gi"}})"));
  CHECK(runtime.configs.at("first").resources.cpus == "1,5");
  CHECK(runtime.configs.at("first").resources.cpu_quota_us == 0);
  CHECK(runtime.sandbox_resources.at("z-first").cpu_quota_us == 0);
  CHECK(runtime.cpusets.at("shared") == "0,3-4,7");
  runtime.cpusets.clear();
  node.restart_with_static_policy();
  CHECK(runtime.cpusets.at("first") == "1,5");
  CHECK(runtime.cpusets.at("second") == "2,6");
  node.change_container("second", "resources",
                        R"({"requests":{"cpu":"1"},"limits":{"cpu":"1","memory":"1Gi"}})");
  CHECK(node.has_event("ResizeInfeasible"));
  node.remove("z-first", 0);
  CHECK(runtime.cpusets.at("shared") == "0-1,3-5,7");
}

TEST_CASE("a memory limit is not lowered below the usage") {
  PodsOnNode node;
  node.create("web", spec_with("a", R"({"limits":{"memory":"2Gi"}})"));
  PodUsage& used = node.containers().used.emplace_back();
  used.uid = "uid-web";
  used.containers.emplace_back().name = "a";
  used.containers.back().usage.working_set = kGi;
  node.containers().calls.clear();
  node.change_container("web", "resources", R"({"limits":{"memory":"512Mi"}})");
  CHECK(node.containers().calls.empty());
  CHECK(api::to_json(node.get("web").json()).find("below current usage (1073741824)") != std::string::npos);
  used.containers.back().usage.working_set = kGi / 4;
  node.advance(11s);
  CHECK(api::str(node.status_of("web"), "resources.limits.memory") == "512Mi");
}

TEST_CASE("containers are killed as a whole, and only Burstable ones swap under LimitedSwap") {
  PodsOnNode node;
  node.context.capacity = {4000, 8 * kGi, 0, 110, 4 * kGi};
  const std::string burstable = R"({"requests":{"memory":"2Gi"}})";
  node.create("default", spec_with("default", burstable));
  node.context.resource_policy.limited_swap = true;
  node.create("limited", spec_with("limited", burstable));
  node.create("critical", spec_with("critical", burstable, R"("priority":2000000000,)"));
  node.create("fixed", spec_with("fixed", R"({"requests":{"memory":"1Gi"},"limits":{"memory":"1Gi"}})"));
  const auto& configs = node.containers().configs;
  CHECK(configs.at("default").resources.oom_group);
  CHECK(configs.at("limited").resources.swap_limit == kGi);
  for (const char* name : {"default", "critical", "fixed"}) CHECK(configs.at(name).resources.swap_limit == 0);
  CHECK(configs.at("critical").oom_score_adj == 750);  // only system-node-critical is protected
}

TEST_CASE("overhead, an explicit request of 0 and sidecars count as in Kubernetes") {
  const Json pod = api::parse_yaml(R"(
spec:
  overhead: {cpu: 250m, memory: 1Gi}
  initContainers: [{name: side, restartPolicy: Always, resources: {requests: {memory: 1Mi}, limits: {cpu: 1, memory: 1Gi}}}]
  containers: [{name: main, resources: {requests: {cpu: 0, memory: 2Gi}, limits: {cpu: 1, memory: 2Gi}}}]
)")
                       .value();
  CHECK(pod_resources(Viewed(pod)).memory_limit == 4 * kGi);
  CHECK(pod_resources(Viewed(pod)).cpu_quota_us == 225000);
  CHECK(container_resources(Viewed(pod), find_container_spec(Viewed(pod), "main")).cpu_shares == 2);
  CHECK(oom_score_adj(Viewed(pod), find_container_spec(Viewed(pod), "side"), {4000, 8 * kGi, 0, 110}) == 750);
  CHECK(cpu_shares(1'000'000) == 262144);
}

#include <catch2/catch.hpp>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/temp_dir.h"
#include "mk/kubelet/resolv_conf.h"
#include "settings/settings.h"

using namespace mk;
using namespace mk::kubelet;
using namespace std::chrono_literals;

namespace {

// The fields begin at line 3.
struct ConfigFile {
  explicit ConfigFile(const std::string& fields) {
    REQUIRE(
        write_file(path, "apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n" + fields)
            .ok());
  }
  // The error, or else the notes.
  std::string reported() const {
    const auto settings = parse_kubelet_arguments({argument});
    if (!settings.ok()) return replace_all("error " + settings.error().message(), path, "k");
    return replace_all(
        settings->unapplied.empty() ? join(settings->notes, "\n") : "unapplied " + settings->unapplied[0],
        path, "k");
  }

  TempDir dir;
  std::string path = dir.path() + "/kubelet.yaml", argument = "config=" + path;
};

}  // namespace

TEST_CASE("the kubelet's configuration file is applied, and flags override it") {
  const ConfigFile file(
      "maxPods: 200\npodPidsLimit: 50\nsystemReserved: {memory: 1Gi, cpu: 1}\nallowedUnsafeSysctls: [a.b, "
      "c.*]\n"
      "evictionHard: {memory.available: 5%}\nevictionSoft: {nodefs.available: 1Gi}\nresolvConf: /r\n"
      "evictionSoftGracePeriod: {nodefs.available: 1m}\nnodeStatusUpdateFrequency: 0s\nimageMinimumGCAge: "
      "0s\n");
  const auto settings = parse_kubelet_arguments({"pod-max-pids=70", file.argument}).value();
  CHECK(settings.max_pods == 200);
  CHECK(settings.pod_pids_max == 70);
  CHECK((settings.reserved.memory == 1 << 30 && settings.reserved.cpu_milli == 1000));
  CHECK(settings.unsafe_sysctls == std::vector<std::string>{"a.b", "c.*"});
  REQUIRE(settings.thresholds.size() == 2);
  CHECK((settings.thresholds[0].least.percent == 5 && settings.thresholds[1].grace == 1min));
  CHECK((settings.status_every == 10s && settings.image_age_min == 2min));
  CHECK(settings.notes.empty());
  CHECK(resolv_conf_of({file.argument}) == "/r");
  REQUIRE(remove_tree(file.path).ok());
  CHECK(parse_kubelet_arguments(settings.arguments).value().max_pods == 200);
  CHECK(file.reported().starts_with("error cannot read the kubelet's configuration file"));
}

TEST_CASE("the kubelet's drop-in files override single keys") {
  const ConfigFile file(
      "maxPods: 200\nsystemReserved: {memory: 1Gi, cpu: 1}\nevictionHard: {memory.available: 1Ki}\n");
  REQUIRE(write_file(file.dir.path() + "/10.conf", "maxPods: 10\nsystemReserved: {cpu: 2}\n").ok());
  REQUIRE(write_file(file.dir.path() + "/20.conf", "maxPods: 20\nmergeDefaultEvictionSettings: true\n").ok());
  const auto settings = parse_kubelet_arguments({file.argument, "config-dir=" + file.dir.path()}).value();
  CHECK(settings.max_pods == 20);
  CHECK((settings.reserved.memory == 1 << 30 && settings.reserved.cpu_milli == 2000));
  CHECK(settings.thresholds.size() == 3);
  for (const Threshold& each : settings.thresholds)
    CHECK((each.signal != Signal::kMemory || each.least.value == 1024));
}

TEST_CASE("fields of the kubelet's configuration file that are not applied are reported with their lines") {
  const std::pair<const char*, const char*> cases[] = {
      {"syncFrequency: 30s", "k:3: \"syncFrequency\" has no effect"},
      {"shutdownGracePeriodCriticalPods: 5s",
       "error k:3: \"shutdownGracePeriodCriticalPods\" cannot be applied"},
      {"shutdownGracePeriodByPodPriority: [{priorty: 1}]", "error k:3: \"priorty\" is an unknown field"},
      {"clusterDomain: a", "k:3: \"clusterDomain\" has no effect: use --cluster-domain"},
      {"authentication:\n  anonymous:\n    enabled: true",
       "k:5: \"enabled\" has no effect: mk supports anonymous-auth=false"},
      {"maxpods: 5", "k:3: \"maxpods\" is an unknown or misplaced field"},
      {"systemReserved:\n  maxPods: 5", "k:4: \"maxPods\" is ignored"},
      {"maxPods: many", "error k:3: \"maxPods\" cannot be applied"},
      {"maxPods: 5\nevictionHard: {memory.available: much}", "error k:4: \"evictionHard\" cannot be applied"},
      {"enableSystemLogHandler: no", "unapplied k:3: \"enableSystemLogHandler\" asks for protection"},
      {"crashLoopBackOff:\n  maxContainerRestartPeriod: 10m",
       "error k:4: \"maxContainerRestartPeriod\" cannot be applied"},
      {"kind: Pod", "error k:3: \"kind\" must be KubeletConfiguration"},
      {"---\nmaxPods: 5", "error k:3: a second document"}};
  for (const auto& [fields, beginning] : cases) {
    const std::string reported = ConfigFile(fields).reported();
    INFO(fields << " gives " << reported);
    CHECK(reported.starts_with(beginning));
  }
}

TEST_CASE("the kubelet's configuration file sets the CPU manager, swap and OOM kills") {
  const ConfigFile file(
      "cpuManagerPolicy: static\nreservedSystemCPUs: '0'\ncpuManagerPolicyOptions: {full-pcpus-only: "
      "'true'}\n"
      "memorySwap: {swapBehavior: LimitedSwap}\nsingleProcessOOMKill: true\ncpuCFSQuota: false\n");
  const auto settings = parse_kubelet_arguments({file.argument}).value();
  CHECK(settings.notes.empty());
  CHECK(settings.static_cpus.value_or(StaticCpuPolicy()).full_cores_only);
  const ResourcePolicy& policy = settings.resource_policy;
  CHECK((policy.limited_swap && !policy.oom_group && !policy.cpu_quota));
}

TEST_CASE("the periods of a shutdown are read in both of Kubernetes' forms") {
  using std::chrono::seconds;
  const auto periods = [](const char* fields) {
    return parse_kubelet_arguments({ConfigFile(fields).argument}).value().shutdown_periods;
  };
  CHECK(periods("shutdownGracePeriod: 0s\nshutdownGracePeriodCriticalPods: 0s").empty());
  CHECK(periods("shutdownGracePeriod: 30s\nshutdownGracePeriodCriticalPods: 10s") ==
        ShutdownPeriods{{0, seconds(20)}, {2'000'000'000, seconds(10)}});
  CHECK(periods("shutdownGracePeriodByPodPriority:\n- {priority: 1000, shutdownGracePeriodSeconds: 5}\n"
                "- {priority: -1, shutdownGracePeriodSeconds: 9}") ==
        ShutdownPeriods{{-1, seconds(9)}, {1000, seconds(5)}});
}

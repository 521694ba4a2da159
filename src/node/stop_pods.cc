#include <algorithm>

#include "mk/base/strings.h"
#include "mk/kubelet/node_runtime.h"
#include "mk/node/options.h"
#include "mk/node/runtime_options.h"
#include "mk/proxy/proxy.h"
#include "mk/rt/all.h"
#include "process/one_off.h"

// `mk stop-pods`: pods outlive mk on purpose, and so nobody else asks them to end when the machine goes down.
namespace mk::node {
namespace {

// Service managers kill what is left after 90 s, mk's own store included.
constexpr auto kGraceMax = std::chrono::seconds(60);
constexpr auto kGraceUsual = std::chrono::seconds(30);

rt::Duration grace_of(const kubelet::ContainerStatus& container) {
  const auto found = container.annotations.find("io.kubernetes.pod.terminationGracePeriod");
  const auto given = found == container.annotations.end() ? std::nullopt : parse_int(found->second);
  if (!given) return kGraceUsual;  // a container of an earlier version
  return std::chrono::seconds(std::clamp<std::int64_t>(*given, 0, kGraceMax.count()));
}

class Stopping : public OneOff {
 public:
  Stopping(Process& process, Options options) : OneOff("stop-pods", process, std::move(options)) {}

  rt::Task<> run() {
    proxy::release_pool_addresses();  // another node's pods are to have the traffic
    auto runtime = kubelet::make_node_runtime(process_.loop, *process_.clock, process_.pool,
                                              runtime_options(options_, ""));
    if (!runtime.ok()) {
      note("runtime", runtime.error());
      co_return;
    }
    auto& containers = *runtime->containers;
    if (auto started = co_await containers.start(); !started.ok()) {
      note("containers", started.error());
      co_return;
    }
    std::vector<rt::Task<>> pods;
    for (const auto& pod : co_await containers.snapshot()) pods.push_back(stop(containers, pod));
    co_await rt::all(std::move(pods));
  }

 private:
  rt::Task<> stop(kubelet::ContainerRuntime& containers, kubelet::PodSnapshot pod) {
    std::vector<rt::Task<Result<void>>> ends;
    ends.reserve(pod.containers.size());
    for (const auto& container : pod.containers)
      ends.push_back(containers.stop_container(container.id, grace_of(container)));
    if (auto done = co_await rt::all(std::move(ends)); !done.ok()) note(pod.sandbox.id, done.error());
    if (auto done = co_await containers.stop_sandbox(pod.sandbox.id); !done.ok())
      note(pod.sandbox.id, done.error());
  }
};

}  // namespace

int stop_pods(Options options) {
  return run_one_off<Stopping>(std::move(options));
}

}  // namespace mk::node

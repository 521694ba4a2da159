#include "pods/shutdown_plan.h"

#include <algorithm>
#include <functional>

#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/kubelet/shutdown.h"
#include "mk/rt/all.h"
#include "probes/action.h"
#include "settings/settings.h"
#include "view/owned.h"
#include "view/snapshot.h"

namespace mk::kubelet {
namespace {

using namespace std::chrono_literals;

constexpr const char* kGraceAnnotation = "io.kubernetes.pod.terminationGracePeriod";
constexpr const char* kPriorityAnnotation = "mk.io/pod-priority";
constexpr const char* kSidecarAnnotation = "mk.io/sidecar-position";  // from 1
// The container's lifecycle and ports, and the pod's address, as JSON.
constexpr const char* kPreStopAnnotation = "mk.io/pre-stop";

struct PriorityGroup {
  std::int64_t below;    // the priority of the next group
  rt::Duration ends;     // counted from the start of the shutdown
  rt::Duration longest;  // counted from the start of the group
};

// Configured periods shrink in proportion if they exceed the limit, so that the last group keeps its share.
std::vector<PriorityGroup> priority_groups(const ShutdownPeriods& periods, rt::Duration limit) {
  if (periods.empty())
    return {{1'000'000'000, limit / 8 * 6, limit},
            {2'000'000'000, limit / 8 * 7, limit},
            {INT64_MAX, limit, limit}};
  rt::Duration total{0}, ends{0};
  for (const auto& [priority, period] : periods) total += period;
  const double share = total > limit ? std::chrono::duration<double>(limit) / total : 1;
  if (total > limit)
    Log("kubelet").warn("the kubelet's shutdown periods exceed --shutdown-seconds, and are shortened");
  std::vector<PriorityGroup> out;
  for (const auto& [priority, period] : periods) {
    if (!out.empty()) out.back().below = priority;
    ends += std::chrono::duration_cast<rt::Duration>(period * share);
    out.push_back({INT64_MAX, ends, period});
  }
  return out;
}

// Containers of earlier releases lack some annotations.
std::int64_t annotated_number(const ContainerStatus& container, const char* name, std::int64_t fallback) {
  const auto found = container.annotations.find(name);
  return found == container.annotations.end() ? fallback : parse_int(found->second).value_or(fallback);
}

class PodShutdown {
 public:
  PodShutdown(ActionEnvironment environment, PodSnapshot pod, ShutdownErrors& errors)
      : environment_(environment), pod_(std::move(pod)), errors_(errors) {
    std::erase_if(pod_.containers, ended);
    std::ranges::sort(pod_.containers, std::greater(), sidecar_position);
  }

  std::int64_t priority() const { return of_pod(kPriorityAnnotation, 0); }

  rt::Task<> run(rt::MonoTime group_ends) {
    deadline_ =
        std::min(group_ends, environment_.clock.mono() + bounded_seconds(of_pod(kGraceAnnotation, 30)));
    co_await rt::race(stop_all(), report_wait());
  }

 private:
  rt::Task<> report_wait() const {
    const std::string name = pod_.sandbox.pod_ns + "/" + pod_.sandbox.pod_name;
    for (const char* message = "stopping a pod";; message = "still waiting for a pod to stop") {
      const auto left = std::chrono::ceil<std::chrono::seconds>(deadline_ - environment_.clock.mono());
      if (!pod_.containers.empty())
        Log("kubelet").info(message, "pod", name, "seconds_left", std::max<std::int64_t>(left.count(), 0));
      co_await environment_.clock.sleep_for(10s);
    }
  }

  rt::Task<> stop_all() {
    std::vector<rt::Task<>> first;
    first.reserve(pod_.containers.size());
    for (const auto& container : pod_.containers) first.push_back(begin_stop(container));
    co_await rt::all(std::move(first));
    for (const auto& container : pod_.containers)
      if (sidecar_position(container) != 0) co_await stop(container);
    note(co_await environment_.containers.stop_sandbox(pod_.sandbox.id));
  }

  static std::int64_t sidecar_position(const ContainerStatus& container) {
    return annotated_number(container, kSidecarAnnotation, 0);
  }

  std::int64_t of_pod(const char* annotation, std::int64_t fallback) const {
    for (const auto& container : pod_.containers)
      if (container.annotations.contains(annotation))
        return annotated_number(container, annotation, fallback);
    return fallback;
  }

  rt::Task<> begin_stop(const ContainerStatus& container) {
    if (container.annotations.contains(kPreStopAnnotation) && environment_.clock.mono() < deadline_)
      co_await rt::race(run_pre_stop(container), environment_.clock.sleep_until(deadline_));
    if (sidecar_position(container) == 0) co_await stop(container);
  }

  // A hook that fails does not change how its container stops.
  rt::Task<> run_pre_stop(const ContainerStatus& container) {
    // The record has one field each of a Lifecycle, a Container and a PodStatus.
    const auto record = Owned<corev1::Container>::parse(container.annotations.at(kPreStopAnnotation));
    const api::Value fields = record.view().as_value();
    const auto hook = corev1::Lifecycle(fields).pre_stop();
    ActionTarget target{container.id, std::string(corev1::PodStatus(fields).pod_ip()), record.view()};
    if (hook) (void)co_await run_lifecycle_hook(environment_, std::move(target), hook);
  }

  rt::Task<> stop(const ContainerStatus& container) {
    const rt::Duration grace = std::max<rt::Duration>(deadline_ - environment_.clock.mono(), 1s);
    note(co_await environment_.containers.stop_container(container.id, grace));
  }

  void note(const Result<void>& result) {
    if (!result.ok()) errors_.emplace_back(pod_.sandbox.id, result.error());
  }

  ActionEnvironment environment_;
  PodSnapshot pod_;
  ShutdownErrors& errors_;
  rt::MonoTime deadline_;
};

}  // namespace

std::map<std::string, std::string> shutdown_annotations(corev1::Pod pod, corev1::Container container,
                                                        const std::string& pod_ip) {
  std::map<std::string, std::string> out;
  out[kGraceAnnotation] = std::to_string(pod.spec().termination_grace_period_seconds().value_or(30));
  out[kPriorityAnnotation] = std::to_string(pod.spec().priority().value_or(0));
  const auto init = init_containers(pod);
  for (std::size_t i = 0; i < init.size(); ++i)
    if (init[i].kind == ContainerKind::kSidecar && init[i].name() == container.name())
      out[kSidecarAnnotation] = std::to_string(i + 1);
  if (const auto hook = container.lifecycle().pre_stop()) {
    const Json ports = container.ports() ? container.ports().as_value().parse() : Json(JsonArray());
    out[kPreStopAnnotation] =
        api::to_json(JsonObject{{"preStop", hook.as_value().parse()}, {"ports", ports}, {"podIP", pod_ip}});
  }
  return out;
}

rt::Task<ShutdownErrors> shut_down_pods(rt::Loop& loop, rt::Clock& clock, ContainerRuntime& containers,
                                        rt::Duration limit, std::vector<std::string> kubelet_arguments) {
  ShutdownErrors errors;
  // An invalid setting has kept the node from starting, and must not keep its pods from stopping.
  const KubeletSettings settings = parse_kubelet_arguments(kubelet_arguments).value_or(KubeletSettings());
  const rt::MonoTime began = clock.mono();
  std::vector<PodShutdown> pods;
  for (auto& pod : co_await containers.snapshot())
    pods.emplace_back(ActionEnvironment{loop, clock, containers}, std::move(pod), errors);
  std::int64_t lowest = INT64_MIN;
  for (const PriorityGroup& group : priority_groups(settings.shutdown_periods, limit)) {
    const rt::MonoTime ends = std::min(began + group.ends, clock.mono() + group.longest);
    std::vector<rt::Task<>> stops;
    for (PodShutdown& pod : pods)
      if (pod.priority() >= lowest && pod.priority() < group.below) stops.push_back(pod.run(ends));
    co_await rt::all(std::move(stops));
    lowest = group.below;
  }
  co_return errors;
}

}  // namespace mk::kubelet

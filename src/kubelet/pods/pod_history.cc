#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "mk/base/log.h"
#include "mk/history/keeper.h"
#include "pods/container_failure.h"
#include "pods/pod_worker.h"
#include "pods/termination_message.h"

// What PodWorker adds to the node's history.
namespace mk::kubelet {
namespace {

history::Entry history_entry(const api::Object& pod, history::Kind kind, std::string what) {
  return {.kind = kind,
          .what = std::move(what),
          .ns = std::string(pod.ns()),
          .application = history::application_of(pod),
          .pod = std::string(pod.name()),
          .owner = std::string(history::owner_of(pod)),
          .last_owner = std::string(history::owner_of(pod))};
}

bool must_keep_running(api::corev1::Pod pod, std::string_view name) {
  const auto is_restarted = [name](api::corev1::Container each) {
    return each.name() == name && each.restart_policy().text().empty();
  };
  const auto is_sidecar = [name](api::corev1::Container each) {
    return each.name() == name && each.restart_policy().text() == "Always";
  };
  return pod.spec().restart_policy() == api::corev1::RestartPolicy::kAlways &&
         (std::ranges::any_of(pod.spec().containers(), is_restarted) ||
          std::ranges::any_of(pod.spec().init_containers(), is_sidecar));
}

}  // namespace

void PodWorker::record_eviction(const std::string& message) const {
  if (history::Keeper* keeper = context_.options.history)
    keeper->add(history_entry(pod(), history::Kind::kEvicted, "a pod was evicted: " + message));
}

rt::Task<> PodWorker::record_failures(const PodSnapshot& snapshot) {
  history::Keeper* keeper = context_.options.history;
  if (keeper == nullptr) co_return;
  for (const ContainerStatus& status : snapshot.containers) {
    if (!ended(status) || run_of(status).is_end_judged) continue;
    const bool is_adopted = stage_ == PodStage::kAdopting;
    const auto failure =
        failure_of(status, run_of(status), is_adopted, must_keep_running(spec(), status.name));
    run_of(status).is_end_judged = !failure;
    if (!failure) continue;
    auto entry = history_entry(pod(), history::Kind::kContainerFailed,
                               fmt::format("container {} {}", status.name, *failure));
    const auto named = status.annotations.find(kImageNameAnnotation);
    entry.image = named != status.annotations.end() ? std::string_view(named->second)
                                                    : find_container_spec(spec(), status.name).image();
    entry.container = status.name;
    entry.time =
        rt::format_time(status.finished_at == rt::WallTime() ? context_.clock.now() : status.finished_at);
    auto read = [log = status.log_path] { return log_tail(log); };
    entry.output = co_await context_.pool.run(std::move(read));
    // The flag is set only now, because the read may be cancelled.
    if (std::exchange(run_of(status).is_end_judged, true)) continue;
    if (is_adopted && history::covers(keeper->entries(), entry)) continue;
    if (keeper->add(std::move(entry)) == history::Change::kNews)
      Log("kubelet").info("a container has failed", "pod", pod_key(spec()), "container", status.name, "cause",
                          *failure);
  }
}

}  // namespace mk::kubelet

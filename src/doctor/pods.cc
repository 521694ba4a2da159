#include <fmt/format.h>

#include "rules.h"

namespace mk::doctor {

using api::Json;

namespace {

constexpr std::int64_t kPodPatience = 120;  // seconds that a pod may take to start, or to end after its grace

struct Trouble {
  std::string what, verb;  // the command that tells more: "logs --previous", "describe"
  std::string reason = {};
};

std::string container(const Json& status) {
  return fmt::format("container {}", api::str(status, "name"));
}

// "with exit code 1", "as it needed more memory than its limit"
std::string how_it_ended(const Json& status) {
  const Json* ended = api::find(status, "lastState.terminated");
  if (ended == nullptr) ended = api::find(status, "state.terminated");
  if (ended == nullptr) return "";
  if (api::str(*ended, "reason") == "OOMKilled") return ", because it exceeds its memory limit";
  return fmt::format(", last with exit code {}", api::num(*ended, "exitCode"));
}

// The message of a failed pull without the layers that only repeat the image's name.
std::string pull_cause(const Json& status) {
  std::string_view text = api::str(status, "state.waiting.message");
  for (bool stripped = true; stripped;) {
    stripped = false;
    for (const std::string_view layer :
         {"Back-off pulling image ", "ErrImagePull", "failed to pull ", "failed to resolve ", "pull "}) {
      const auto end = text.find(": ");
      if (!text.starts_with(layer) || end == std::string_view::npos) continue;
      text.remove_prefix(end + 2);
      stripped = true;
    }
  }
  return reason(text);
}

std::optional<Trouble> waiting(const Json& status, std::int64_t pod_age) {
  const auto why = api::str(status, "state.waiting.reason");
  const std::string told = reason(api::str(status, "state.waiting.message"));
  if (why == "CrashLoopBackOff")
    return Trouble{container(status) + " keeps crashing" + how_it_ended(status),
                   "logs --previous -c " + shell_word(api::str(status, "name"))};
  if (why == "ImagePullBackOff" || why == "ErrImagePull" || why == "InvalidImageName" ||
      why == "ErrImageNeverPull")
    return Trouble{fmt::format("cannot pull image {}: {}", api::str(status, "image"), pull_cause(status)),
                   "describe pod"};
  // Other reasons have a message only if the pod's sandbox could not be created, which may pass.
  const bool lasts = pod_age > kPodPatience && !api::str(status, "state.waiting.message").empty();
  if (why.find("Err") != std::string_view::npos || why == "DeviceUnavailable" || lasts)
    return Trouble{container(status) + " does not start: " + told, "describe pod"};
  return std::nullopt;
}

std::optional<Trouble> of_containers(const Cluster& cluster, const Json& pod) {
  for (const char* list : {"status.initContainerStatuses", "status.containerStatuses"}) {
    for (const Json& status : api::list(pod, list)) {
      if (auto trouble = waiting(status, seconds_since(cluster, pod, "metadata.creationTimestamp"))) {
        trouble->reason = api::str(status, "state.waiting.reason");
        return trouble;
      }
      const std::int64_t runs = seconds_since(cluster, status, "state.running.startedAt");
      if (!api::flag(status, "ready") && std::string_view(list) == "status.containerStatuses" &&
          runs > kPodPatience)
        return Trouble{container(status) + " runs" + for_how_long(runs) + " and is not ready",
                       "describe pod"};
    }
  }
  return std::nullopt;
}

std::optional<Trouble> deletion(const Cluster& cluster, const Json& pod) {
  const std::int64_t late = seconds_since(cluster, pod, "metadata.deletionTimestamp");
  if (late <= kPodPatience) return std::nullopt;
  const auto& finalizers = api::list(pod, "metadata.finalizers");
  if (!finalizers.empty() && finalizers[0].is_string())
    return Trouble{fmt::format("it has been terminating{}; finalizer {} blocks the deletion",
                               for_how_long(late), std::string_view(finalizers[0].get_string())),
                   "describe pod"};
  return Trouble{fmt::format("it has been terminating{}; its node {} has not stopped it", for_how_long(late),
                             api::str(pod, "spec.nodeName")),
                 "describe pod"};
}

std::optional<Trouble> of_pod(const Cluster& cluster, const Json& pod) {
  const auto phase = api::str(pod, "status.phase");
  if (api::find(pod, "metadata.deletionTimestamp") != nullptr) return deletion(cluster, pod);
  if (phase == "Succeeded" || phase == "Failed") return std::nullopt;  // its owner says whether that matters
  const Json* scheduled = api::find_condition(pod, "PodScheduled");
  if (scheduled != nullptr && api::str(*scheduled, "status") == "False") {
    if (api::str(*scheduled, "reason") == "SchedulingGated") return std::nullopt;
    return Trouble{"it cannot be scheduled: " + reason(api::str(*scheduled, "message")), "describe pod",
                   std::string(api::str(*scheduled, "reason"))};
  }
  return of_containers(cluster, pod);
}

// What pods of one kind have in common: their controller's name, or their own.
std::string owner_of(const Json& pod) {
  for (const Json& owner : api::list(pod, "metadata.ownerReferences")) {
    if (api::flag(owner, "controller"))
      return fmt::format("{}/{}", api::str(pod, "metadata.namespace"), api::str(owner, "name"));
  }
  return name_of(pod);
}

}  // namespace

Findings examine_pods(const Cluster& cluster) {
  struct Group {
    Finding first;
    int pods = 0;
  };
  std::vector<Group> groups;
  std::map<std::pair<std::string, std::string>, std::size_t> known;  // by owner and trouble
  for (const Json& pod : items(cluster, "pods")) {
    const auto trouble = of_pod(cluster, pod);
    if (!trouble) continue;
    const auto [at, fresh] = known.try_emplace({owner_of(pod), trouble->what}, groups.size());
    if (fresh)
      groups.push_back({{about("pod", pod), trouble->what,
                         fmt::format("mk kubectl {} {}", trouble->verb, argument_of(pod)), trouble->reason}});
    ++groups[at->second].pods;
  }
  Findings out;
  for (Group& group : groups) {
    if (group.pods > 1) group.first.about += fmt::format(" and {} like it", group.pods - 1);
    out.push_back(std::move(group.first));
  }
  return out;
}

}  // namespace mk::doctor

#include "upgradeplan/drain.h"

#include <fmt/core.h>

#include "kit/objects.h"
#include "mk/api/drain.h"
#include "mk/api/duration.h"
#include "mk/api/selector.h"
#include "mk/api/upgrade_plan.h"
#include "mk/base/strings.h"

namespace mk::controller::upgradeplan {
namespace {

api::Json node_patch(api::Json annotation, bool is_unschedulable) {
  api::Json out(api::JsonObject{});
  api::JsonObject annotations;
  annotations[api::kUpgradeCordoned] = std::move(annotation);
  api::set(out, "metadata.annotations", std::move(annotations));
  api::set(out, "spec.unschedulable", is_unschedulable);
  return out;
}

// A number counts nanoseconds. Zero means no limit.
Result<rt::Duration> drain_timeout(const api::Json& drain) {
  const std::string_view text = api::str(drain, "timeout");
  const auto count = text.empty() ? api::num(drain, "timeout") : api::parse_duration(text);
  if (!count) return Error(Reason::kInvalid, fmt::format("\"{}\" is not a duration such as 10m", text));
  return std::chrono::duration_cast<rt::Duration>(std::chrono::nanoseconds(*count));
}

// Whether the drain removes the pod.
Result<bool> is_drained(const api::Json& drain, const api::Object& pod, rt::WallTime now) {
  const auto refuse = [&pod](std::string_view why) {
    return Error(Reason::kConflict, fmt::format("pod {} {}", pod.key().str(), why));
  };
  const corev1::Pod view(pod);
  const std::int64_t patience = api::num(drain, "skipWaitForDeleteTimeout");
  const auto deleted = time_of(view.metadata().deletion_timestamp());
  const api::DrainMarks marks = api::drain_marks(view);
  if (marks.is_mirror || (patience > 0 && deleted && now > *deleted + duration_of(patience))) return false;
  if (marks.is_daemon) {
    if (api::flag(drain, "ignoreDaemonSets", true)) return false;
    return refuse("belongs to a DaemonSet; set drain.ignoreDaemonSets");
  }
  if (marks.is_unmanaged && !api::flag(drain, "force"))
    return refuse("has no controller; drain.force deletes it");
  if (marks.has_empty_dir &&
      !(api::flag(drain, "deleteEmptydirData", true) && api::flag(drain, "deleteLocalData", true)))
    return refuse("has an emptyDir volume; drain.deleteEmptydirData deletes its data");
  return true;
}

}  // namespace

Cordon cordon_of(const api::Object& node) {
  auto words = split(node.annotation(api::kUpgradeCordoned), ' ');
  words.resize(3);
  return {std::string(words[0]), time_of(words[1]), words[2] == "kept"};
}

bool wants_cordon(const api::Object& plan) {
  return api::flag(plan.json(), "spec.cordon") || api::find(plan.json(), "spec.drain") != nullptr;
}

bool awaits_download(const api::Object& plan, const api::Object& node) {
  return wants_cordon(plan) && (node.annotation(api::kUpgradeDownload) != plan.name() ||
                                node.annotation(api::kUpgradeDownloaded) != api::upgrade_plan_id(plan));
}

bool is_cordoned_by(const api::Object& node, std::string_view plan) {
  return cordon_of(node).plan == plan;
}

api::Json cordon_patch(const api::Object& node, std::string_view plan, rt::WallTime now) {
  const bool is_kept = corev1::Node(node).spec().unschedulable();
  api::Json out =
      node_patch(api::text(fmt::format("{} {}{}", plan, rt::format_time(now), is_kept ? " kept" : "")), true);
  // A cache that lacks this very patch would otherwise take the cordon for the operator's.
  api::set(out, "metadata.resourceVersion", api::text(node.resource_version()));
  return out;
}

api::Json uncordon_patch(const api::Object& node) {
  return node_patch(nullptr, cordon_of(node).is_kept && corev1::Node(node).spec().unschedulable());
}

Result<std::vector<api::Object>> pods_to_drain(const api::Object& plan, const api::Object& node,
                                               const std::vector<api::Object>& pods, rt::WallTime now) {
  std::vector<api::Object> out;
  const api::Json* const drain = api::find(plan.json(), "spec.drain");
  if (drain == nullptr) return out;
  const api::Json* const chosen = api::find(*drain, "podSelector");
  MK_ASSIGN(const api::LabelSelector selector,
            chosen == nullptr ? api::LabelSelector() : api::LabelSelector::from_json(chosen));
  MK_ASSIGN(const rt::Duration timeout, drain_timeout(*drain));
  for (const api::Object& pod : pods) {
    if (!selector.matches(pod)) continue;
    MK_ASSIGN(const bool goes, is_drained(*drain, pod, now));
    if (goes) out.push_back(pod);
  }
  const rt::WallTime since = cordon_of(node).since.value_or(now);
  if (!out.empty() && timeout > rt::Duration::zero() && now - since > timeout)
    return Error(Reason::kTimeout, fmt::format("pod {} is still there after drain.timeout; check its "
                                               "PodDisruptionBudget",
                                               out.front().key().str()));
  return out;
}

}  // namespace mk::controller::upgradeplan

#include "deployment/new_set.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "kit/objects.h"
#include "mk/base/strings.h"

namespace mk::controller::deployment {
namespace {

constexpr std::size_t kSetNameMax = 253, kRevisionHistoryMax = 2000;  // characters

// Annotations that say something about one object and must not travel from the Deployment to its sets.
bool stays_behind(std::string_view key) {
  constexpr std::array<std::string_view, 6> kOwn = {"kubectl.kubernetes.io/last-applied-configuration",
                                                    kRevision,
                                                    kRevisionHistory,
                                                    kDesired,
                                                    kMaxReplicas,
                                                    kRollbackTo};
  return std::find(kOwn.begin(), kOwn.end(), key) != kOwn.end();
}

// The revision moves up only; what it was goes into the history.
void annotate_revision(Annotations annotations, api::Map<std::string_view> before, std::int64_t revision) {
  const std::string present(before[kRevision]);
  if (parse_int(present).value_or(0) >= revision) return;
  annotations[kRevision].set(fmt::to_string(revision));
  if (present.empty()) return;
  std::string history(before[kRevisionHistory]);
  history = history.empty() ? present : history + "," + present;
  if (history.size() > kRevisionHistoryMax)
    history.erase(0, history.find(',', history.size() - kRevisionHistoryMax - 1) + 1);
  annotations[kRevisionHistory].set(history);
}

}  // namespace

void annotate_sizes(Annotations annotations, const Goal& goal) {
  annotations[kDesired].set(fmt::to_string(goal.replicas));
  annotations[kMaxReplicas].set(fmt::to_string(goal.replicas + goal.max_surge));
}

void annotate_set(Annotations annotations, api::Map<std::string_view> present, appsv1::Deployment deployment,
                  std::int64_t revision) {
  for (const auto& [key, value] : deployment.metadata().annotations()) {
    if (!stays_behind(key)) annotations[key].set(value);
  }
  annotate_revision(annotations, present, revision);
}

std::int64_t max_revision(const std::vector<api::Object>& sets) {
  std::int64_t most = 0;
  for (const auto& set : sets) most = std::max(most, revision_of(set));
  return most;
}

api::Object rollback_target(std::vector<api::Object> sets, std::int64_t revision) {
  std::sort(sets.begin(), sets.end(),
            [](const api::Object& a, const api::Object& b) { return revision_of(a) > revision_of(b); });
  if (revision == 0 && sets.size() > 1) revision = revision_of(sets[1]);
  for (const auto& set : sets)
    if (revision != 0 && revision_of(set) == revision) return set;
  return {};
}

void restore_from(api::Editor<appsv1::Deployment> editor, appsv1::Deployment deployment,
                  appsv1::ReplicaSet set) {
  const auto annotations = editor.metadata().annotations();
  annotations.erase();
  for (const auto& [key, value] : deployment.metadata().annotations())
    if (stays_behind(key)) annotations[key].set(value);
  for (const auto& [key, value] : set.metadata().annotations())
    if (!stays_behind(key)) annotations[key].set(value);
  editor.spec().template_().set(set.spec().template_());
  editor.spec().template_().metadata().labels()[kHashLabel].erase();
}

api::Object make_new_set(const api::Object& deployment, std::int64_t replicas, std::int64_t revision) {
  const appsv1::Deployment view(deployment);
  const auto pod_template = view.spec().template_();
  const auto hash = stable_hash(pod_template.as_value().parse(), view.status().collision_count().value_or(0));

  api::Draft<appsv1::ReplicaSet> set;
  set.set_kind();
  const auto metadata = set.metadata();
  metadata.name().set(std::string(deployment.name().substr(0, kSetNameMax - 1 - hash.size())) + "-" + hash);
  metadata.ns().set(deployment.ns());
  metadata.labels().set(pod_template.metadata().labels());
  annotate_set(metadata.annotations(), {}, view, revision);
  annotate_sizes(metadata.annotations(), goal_of(view));
  add_controller(metadata, deployment, api::Gvk{"apps", "v1", "Deployment"});
  const auto spec = set.spec();
  spec.replicas().set(replicas);
  api::set_unless_zero(spec.min_ready_seconds(), view.spec().min_ready_seconds());
  spec.selector().set(view.spec().selector());
  spec.template_().set(pod_template);
  for (const auto labels :
       {metadata.labels(), spec.selector().match_labels(), spec.template_().metadata().labels()})
    labels[kHashLabel].set(hash);
  return set.finish();
}

}  // namespace mk::controller::deployment

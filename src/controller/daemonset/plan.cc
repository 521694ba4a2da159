#include "daemonset/plan.h"

#include <algorithm>
#include <boost/json/object.hpp>

#include "kit/objects.h"

namespace mk::controller::daemonset {

View::View(const api::Object& set, const std::vector<api::Object>& nodes,
           const std::vector<api::Object>& pods, std::string hash_, rt::WallTime now_)
    : hash(std::move(hash_)), generation(template_generation(set)), now(now_) {
  const auto spec = appsv1::DaemonSet(set).spec();
  const Demands demands(spec.template_());
  for (const auto& node : nodes) {
    auto& site = sites[std::string(node.name())];
    site.exists = true;
    site.placement = demands.on(node);
    if (site.placement.run) ++desired;
  }
  for (const auto& pod : pods) {
    // Only a finalizer keeps a deleted pod that has ended, and it uses nothing on its node.
    if (!pod.deleting() || !pod_finished(pod)) sites[node_of(pod)].pods.push_back(pod);
  }
  for (auto& [name, site] : sites) {
    std::stable_sort(site.pods.begin(), site.pods.end(), [](const api::Object& a, const api::Object& b) {
      const auto order = [](const api::Object& pod) {
        return std::tuple(node_name_of(pod).empty(), created_at(pod), pod.name());
      };
      return order(a) < order(b);
    });
  }
  rolling = spec.update_strategy().type().value_or(appsv1::DaemonSetUpdateStrategyType::kRollingUpdate) ==
            appsv1::DaemonSetUpdateStrategyType::kRollingUpdate;
  min_ready = spec.min_ready_seconds();
  max_surge = scaled_value(spec.update_strategy().rolling_update().max_surge(), desired, true);
  const auto most = spec.update_strategy().rolling_update().max_unavailable();
  max_unavailable = most ? scaled_value(most, desired, true) : 1;
  if (max_surge == 0 && max_unavailable == 0) max_unavailable = 1;
}

bool View::updated(const api::Object& pod) const {
  return pod.label(kHash) == hash || (!generation.empty() && pod.label(kGeneration) == generation);
}

bool View::available(const api::Object& pod) const {
  return !pod.deleting() && pod_available(pod, min_ready, now);
}

namespace {

// The pods of a node that count: the oldest of each revision.
struct Pair {
  api::Object fresh, old;
  bool going = false;
};
Pair pair_of(const View& view, const Site& site) {
  Pair pair;
  for (const auto& pod : site.pods) {
    pair.going = pair.going || pod.deleting();
    if (pod.deleting() || pod_finished(pod)) continue;
    auto& slot = view.updated(pod) ? pair.fresh : pair.old;
    if (!slot) slot = pod;
  }
  return pair;
}

// More than one pod of a set on a node: the oldest stays, during a surge one of each revision.
void remove_doubles(const View& view, const Site& site, Todo& todo) {
  bool has_fresh = false, has_old = false;
  const bool surging = view.rolling && view.max_surge > 0;
  for (const auto& pod : site.pods) {
    if (pod.deleting() || pod_finished(pod)) continue;
    bool& has = surging && view.updated(pod) ? has_fresh : has_old;
    if (has) todo.remove.push_back(pod);
    has = true;
  }
}

void plan_site(const View& view, const std::string& node, const Site& site, Todo& todo) {
  if (!site.placement.stay) {
    for (const auto& pod : site.pods) {
      // On a node that is gone a pod may have run; only who waits for it waits in vain.
      const bool ours = site.exists || node_name_of(pod).empty();
      if (ours && !pod.deleting()) todo.remove.push_back(pod);
    }
    return;
  }
  for (const auto& pod : site.pods) {
    if (!pod.deleting() && pod_finished(pod)) todo.ended.push_back(pod);
  }
  // A pod that is still going holds the node: two would fight for its ports and files.
  if (site.placement.run && site.pods.empty()) todo.create.push_back(node);
  remove_doubles(view, site, todo);
}

void update_in_place(const View& view, Todo& todo) {
  std::int64_t unavailable = 0;
  std::vector<api::Object> candidates;
  for (const auto& [node, site] : view.sites) {
    if (!site.placement.run) continue;
    const auto pair = pair_of(view, site);
    if (!pair.fresh && pair.old && !pair.going) {
      if (view.available(pair.old)) {
        candidates.push_back(pair.old);
        continue;
      }
      todo.remove.push_back(pair.old);  // costs nothing
    }
    if (!pair.fresh || !view.available(pair.fresh)) ++unavailable;
  }
  for (const auto& pod : candidates) {
    if (unavailable >= view.max_unavailable) return;
    todo.remove.push_back(pod);
    ++unavailable;
  }
}

void update_with_surge(const View& view, Todo& todo) {
  std::int64_t surging = 0;
  std::vector<std::string> candidates;
  for (const auto& [node, site] : view.sites) {
    if (!site.placement.run) continue;
    const auto pair = pair_of(view, site);
    if (!pair.old) continue;
    if (pair.fresh) {
      // An old pod that is not ready serves nothing, and may hold the port that the new one needs.
      if (view.available(pair.fresh) || !pod_ready(pair.old)) todo.remove.push_back(pair.old);
      if (!view.available(pair.fresh)) ++surging;
    } else if (!view.available(pair.old)) {
      todo.create.push_back(node);  // nothing to preserve
    } else {
      candidates.push_back(node);
    }
  }
  for (const auto& node : candidates) {
    if (surging++ >= view.max_surge) return;
    todo.create.push_back(node);
  }
}

}  // namespace

Todo plan(const View& view) {
  Todo todo;
  for (const auto& [node, site] : view.sites) plan_site(view, node, site, todo);
  const bool settled = todo.create.empty() && todo.remove.empty();
  if (!view.rolling || !settled) return todo;
  if (view.max_surge > 0) {
    update_with_surge(view, todo);
  } else {
    update_in_place(view, todo);
  }
  return todo;
}

api::Object with_status(const api::Object& set, const View& view) {
  std::int64_t current = 0, missed = 0, ready = 0, available = 0, updated = 0;
  for (const auto& [node, site] : view.sites) {
    if (!site.exists) continue;
    if (!site.placement.run) {
      if (!site.pods.empty()) ++missed;
      continue;
    }
    if (site.pods.empty()) continue;
    ++current;
    // One pod stands for the node. With surge, a new pod beside an available old one is not a finished
    // update.
    const auto& pod = site.pods.front();
    ready += !pod.deleting() && pod_ready(pod);
    available += view.available(pod);
    updated += view.updated(pod);
  }
  api::Draft<appsv1::DaemonSet> changed(set);
  const auto status = changed.status();
  status.current_number_scheduled().set(current);
  status.number_misscheduled().set(missed);
  status.desired_number_scheduled().set(view.desired);
  status.number_ready().set(ready);
  status.observed_generation().set(set.generation());
  api::set_unless_zero(status.updated_number_scheduled(), updated);
  api::set_unless_zero(status.number_available(), available);
  api::set_unless_zero(status.number_unavailable(), view.desired - available);
  return changed.finish();
}

}  // namespace mk::controller::daemonset

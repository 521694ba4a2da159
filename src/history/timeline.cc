#include "mk/history/timeline.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "mk/api/pods.h"
#include "mk/api/views/appsv1.h"
#include "mk/base/strings.h"

namespace mk::history {
namespace {

namespace appsv1 = api::appsv1;
namespace corev1 = api::corev1;

constexpr char kRevision[] = "deployment.kubernetes.io/revision";
constexpr char kEarlierRevisions[] = "deployment.kubernetes.io/revision-history";

// Kubernetes makes the suffix of a pod and the hash of a ReplicaSet of these characters, which spell no
// words.
std::string_view without_generated(std::string_view name, std::size_t size_min, std::size_t size_max) {
  const std::size_t dash = name.find_last_not_of("bcdfghjklmnpqrstvwxz2456789");
  if (dash == std::string_view::npos || name[dash] != '-') return name;
  const std::size_t size = name.size() - dash - 1;
  return size >= size_min && size <= size_max ? name.substr(0, dash) : name;
}

// Finds the application of an object by its name, because the object may be gone.
class Applications {
 public:
  void add(std::string_view ns, std::string_view name, std::string_view application) {
    by_name_[{ns, name}] = application;
  }

  std::string_view of(std::string_view ns, corev1::ObjectReference object) const {
    const std::string_view name = object.name();
    const std::string_view owner = object.kind() == "Pod" ? name.substr(0, name.rfind('-')) : name;
    for (const std::string_view each : {name, owner})
      if (const auto found = by_name_.find({ns, each}); found != by_name_.end()) return found->second;
    if (without_schedule(owner) != owner) return without_schedule(owner);
    const std::string_view parent = object.kind() == "Pod" ? without_generated(name, 5, 5) : name;
    const bool may_have_hash = object.kind() == "ReplicaSet" || parent != name;
    return may_have_hash ? without_generated(parent, 8, 10) : parent;
  }

 private:
  std::map<std::pair<std::string_view, std::string_view>, std::string_view> by_name_;
};

Entry rollout_entry(api::metav1::ObjectMeta revision, corev1::PodTemplateSpec pod, std::string what) {
  std::vector<std::string> images;
  for (const auto container : pod.spec().containers()) images.emplace_back(container.image());
  return {.kind = Kind::kRollout,
          .what = std::move(what),
          .time = std::string(revision.creation_timestamp()),
          .ns = std::string(revision.ns()),
          .application = std::string(api::controller_of(revision).name()),
          .image = join(images, ", ")};
}

// A rollback uses an earlier ReplicaSet again, so only the Deployment has its time.
void add_deployment_rollouts(const Sources& sources, Applications& applications, Entries& out) {
  std::map<std::string_view, const api::Object*> deployments;
  for (const api::Object& each : sources.deployments) deployments[each.uid()] = &each;
  for (const api::Object& each : sources.replica_sets) {
    const appsv1::ReplicaSet set(each);
    const auto owner = api::controller_of(set.metadata());
    if (!owner) continue;
    applications.add(each.ns(), each.name(), owner.name());
    const std::string_view revision = each.annotation(kRevision),
                           earlier = each.annotation(kEarlierRevisions);
    const std::string_view first = earlier.empty() ? revision : earlier.substr(0, earlier.find(','));
    out.push_back(
        rollout_entry(set.metadata(), set.spec().template_(), fmt::format("rollout of revision {}", first)));
    const auto found = deployments.find(owner.uid());
    if (earlier.empty() || found == deployments.end() || found->second->annotation(kRevision) != revision)
      continue;
    Entry rollback = out.back();
    rollback.what = fmt::format("rollback to revision {}", first);
    rollback.time =
        appsv1::Deployment(*found->second)
            .status()
            .conditions()
            .find_if([](auto one) { return one.type() == appsv1::DeploymentConditionType::kProgressing; })
            .last_update_time();
    out.push_back(std::move(rollback));
  }
}

// The revision of a StatefulSet or a DaemonSet is a patch with the whole template. A rollback gives an
// earlier revision the highest number, so only its last write has that time.
void add_other_rollouts(const Sources& sources, Applications& applications, Entries& out) {
  std::vector<appsv1::ControllerRevision> revisions(sources.controller_revisions.begin(),
                                                    sources.controller_revisions.end());
  std::ranges::stable_sort(revisions, {}, &appsv1::ControllerRevision::revision);
  std::map<std::string_view, std::string> last_times;  // by the owner's uid
  for (const appsv1::ControllerRevision revision : revisions) {
    const auto owner = api::controller_of(revision.metadata());
    if (!owner) continue;
    applications.add(revision.metadata().ns(), owner.name(), owner.name());
    Entry entry = rollout_entry(revision.metadata(), appsv1::DaemonSet(revision.data()).spec().template_(),
                                fmt::format("rollout of revision {}", revision.revision()));
    std::string& last = last_times[owner.uid()];
    if (entry.time < last) {
      entry.what = fmt::format("rollback, as revision {}", revision.revision());
      entry.time = last;
      for (const auto write : revision.metadata().managed_fields())
        entry.time = std::max(entry.time, std::string(write.time()));
    }
    last = entry.time;
    out.push_back(std::move(entry));
  }
}

// Whoever may write an event chooses what it is about, so it stands for its own namespace and never for a
// machine.
Entry warning_entry(corev1::Event event, const Applications& applications) {
  const auto about = event.involved_object();
  const std::string_view ns = event.metadata().ns();
  Entry out{
      .kind = Kind::kWarning,
      .what = fmt::format("{} {}: {}", about.kind(), event.reason(), event.message()),
      .until = std::string(event.series() ? event.series().last_observed_time() : event.last_timestamp()),
      .count = std::max<std::int64_t>({1, event.count(), event.series().count()}),
      .node = std::string(about.kind() == "Node" && ns == "default" ? about.name() : ""),
      .ns = std::string(ns),
      .application = std::string(applications.of(ns, about)),
      .pod = std::string(about.kind() == "Pod" ? about.name() : "")};
  for (const std::string_view time :
       {event.first_timestamp(), event.event_time(), event.metadata().creation_timestamp()})
    if (out.time.empty()) out.time = time;
  return out;
}

bool is_selected(const Selection& selection, const Entry& entry) {
  if (entry.until < selection.since) return false;
  const bool is_about_node = entry.kind == Kind::kWarning && !entry.node.empty();
  return entry.ns.empty() || is_about_node ||
         ((selection.ns.empty() || entry.ns == selection.ns) &&
          (selection.application.empty() || entry.application == selection.application));
}

// Controllers append numbers and hashes without vowels to the name of a workload.
std::string application_named(std::string name, std::string_view ns, const Entries& entries) {
  constexpr int kSuffixesMax = 2;
  constexpr std::size_t kHashMin = 5;
  std::string_view rest = name;
  for (int suffixes = 0; suffixes <= kSuffixesMax; ++suffixes) {
    const auto has_it = [&](const Entry& each) {
      return each.application == rest && (ns.empty() || each.ns == ns);
    };
    if (std::ranges::any_of(entries, has_it)) return std::string(rest);
    const std::size_t dash = rest.rfind('-');
    const std::string_view suffix = rest.substr(dash + 1);
    const char* generated = suffix.size() < kHashMin ? "0123456789" : "0123456789bcdfghjklmnpqrstvwxz";
    if (dash == std::string_view::npos || dash == 0 || suffix.empty() ||
        suffix.find_first_not_of(generated) != std::string_view::npos)
      break;
    rest = rest.substr(0, dash);
  }
  return name;
}

Entries folded(Entries entries) {
  const auto order = [](const Entry& of) {
    return std::tie(of.kind, of.node, of.ns, of.application, of.container, of.image, of.what, of.time);
  };
  std::vector<Entry*> sorted;
  for (Entry& each : entries) sorted.push_back(&each);
  std::ranges::stable_sort(sorted, {}, [&order](const Entry* each) { return order(*each); });
  Entry* earlier = nullptr;
  for (Entry* each : sorted) {
    if (earlier != nullptr && repeats(*earlier, *each))
      fold_into(*earlier, std::exchange(*each, {}));
    else
      earlier = each;
  }
  std::erase_if(entries, [](const Entry& each) { return each.time.empty(); });
  std::ranges::stable_sort(entries, {}, &Entry::time);
  return entries;
}

}  // namespace

Entries timeline(const Sources& sources, const Selection& selection) {
  Applications applications;
  Entries all, selected;
  add_deployment_rollouts(sources, applications, all);
  add_other_rollouts(sources, applications, all);
  for (const Entry& each : sources.entries) {
    if (!each.pod.empty()) applications.add(each.ns, each.pod, each.application);
    all.push_back(each);
  }
  for (const api::Object& each : sources.warnings) all.push_back(warning_entry(each, applications));
  Selection resolved = selection;
  resolved.application = application_named(selection.application, selection.ns, all);
  for (Entry& each : all)
    if (auto entry = bounded(std::move(each)); entry && is_selected(resolved, *entry))
      selected.push_back(std::move(*entry));
  return folded(std::move(selected));
}

}  // namespace mk::history

#include "node_contents.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>

#include "mk/api/drain.h"
#include "mk/api/mirror.h"
#include "mk/api/node_ready.h"
#include "mk/api/node_selector.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/advice_steps.h"
#include "mk/base/strings.h"
#include "mk/volumes/ephemeral.h"
#include "mk/volumes/placement.h"

namespace mk::cmd {
namespace {

std::string quoted_command(const char* pattern, AdviceStep::Values values) {
  return "`" + AdviceStep::on_cluster(pattern, values).command + "`";
}

bool is_evicted(const api::Object& object) {
  const api::corev1::Pod pod(object);
  const api::DrainMarks marks = api::drain_marks(pod);
  return !marks.is_mirror && !marks.is_daemon && !api::has_ended(pod);
}

bool is_ready_by_name(const NodeContents& contents, std::string_view name) {
  const auto found = std::ranges::find(contents.nodes, name, &api::Object::name);
  return found != contents.nodes.end() && api::is_ready_node(*found);
}

// A node to name in the advice.
std::string other_node(const NodeContents& contents) {
  for (const api::Object& each : contents.nodes) {
    const bool takes_pods = api::is_ready_node(each) && !api::corev1::Node(each).spec().unschedulable();
    if (takes_pods && each.name() != contents.name) return std::string(each.name());
  }
  return "OTHER_NODE";
}

// Static volumes and those of local CSI drivers name their node only by their affinity.
bool is_pinned(const NodeContents& contents, const api::Object& volume) {
  const auto terms =
      api::parse_node_terms(api::corev1::PersistentVolume(volume).spec().node_affinity().required());
  bool fits_node = false;
  for (const api::Object& node : contents.nodes) {
    api::JsonObject labels;
    for (const auto [key, value] : api::corev1::Node(node).metadata().labels())
      labels[key] = api::text(value);
    if (!api::any_term_matches(terms, labels, std::string(node.name()))) continue;
    if (node.name() != contents.name) return false;
    fits_node = true;
  }
  return fits_node;
}

// A volume that is not tied to one node has its files wherever its pod runs.
bool has_files_of_own_pod(const NodeContents& contents, const api::Object& volume) {
  const auto spec = api::corev1::PersistentVolume(volume).spec();
  if (!api::places::differs_by_node(volume)) return false;
  const auto node = std::ranges::find(contents.nodes, contents.name, &api::Object::name);
  if (node != contents.nodes.end() &&
      api::places::recorded_paths(*node).contains(api::places::normal_path(volumes::directory_of(volume))))
    return true;
  for (const api::places::Workload& workload : contents.site.workloads())
    for (const api::Object& pod : workload.stand_ins)
      if (api::volume::uses_volume(pod, volume) &&
          contents.site.nodes_for(workload).contains(contents.name) && api::volume::data_node(volume).empty())
        return true;
  for (const api::Object& pod : contents.pods)
    for (const auto each : api::corev1::Pod(pod).spec().volumes())
      if (pod.ns() == spec.claim_ref().ns() &&
          api::volume::claim_of_volume(pod.name(), each) == spec.claim_ref().name())
        return !spec.claim_ref().name().empty();
  return false;
}

std::optional<SoleCopy> sole_replica(const NodeContents& contents, const api::mirror::Record& record,
                                     const std::string& claim) {
  using api::mirror::Disk;
  const auto index = record.index_of(contents.name);
  if (!index) return std::nullopt;
  const api::mirror::Copy& other = record.copies[1 - *index];
  if (record.differs())
    return SoleCopy{"one of two differing replicas of the claim " + claim,
                    "settle the difference with " + quoted_command("mk volume verify {}", {claim}), ""};
  const bool is_whole = other.report.disk == Disk::kUpToDate || other.report.disk == Disk::kConsistent;
  if (other.is_current() && is_whole && is_ready_by_name(contents, other.node)) return std::nullopt;
  SoleCopy out{"the only usable replica of the claim " + claim,
               "wait until `mk volume list` shows a Current replica on another Ready node", ""};
  if (other.node.empty())
    out.recovery = quoted_command("mk backup restore --claim {}", {claim});
  else if (!other.is_current())
    out.recovery = quoted_command("mk volume recover {} {}", {claim, other.node});
  return out;
}

std::optional<SoleCopy> sole_volume(const NodeContents& contents, const api::Object& volume) {
  using namespace api::volume;
  const std::string claim = reserved_for(volume);
  if (volume.deleting() || volume.annotation(kLocalPathData) == kDataMissing) return std::nullopt;
  if (mk::volumes::is_ephemeral_volume(volume)) return std::nullopt;  // It goes with its pod.
  if (const auto record = api::mirror::record_of(volume)) return sole_replica(contents, *record, claim);
  const bool is_here = is_assigned_to(volume, contents.name) || is_pinned(contents, volume) ||
                       has_files_of_own_pod(contents, volume);
  if (!is_here) return std::nullopt;
  const auto phase = api::corev1::PersistentVolume(volume).status().phase();
  if (claim.empty() || phase == api::corev1::PersistentVolumePhase::kReleased)
    return SoleCopy{
        fmt::format("the volume {}, which has no claim", volume.name()),
        "if nobody needs its data, run " + quoted_command("mk kubectl delete pv {}", {volume.name()}), ""};
  SoleCopy out{"the volume of the claim " + claim,
               "copy its data to a volume elsewhere, and delete the claim",
               quoted_command("mk backup restore --node {}", {contents.name})};
  if (hold_of(volume).is_active())
    out.rescue = "wait until `mk volume list` shows that its move or restore has ended";
  else if (!volume.label(kLocalPathNode).empty())
    out.rescue = "run " + quoted_command("mk volume move {} {}", {claim, other_node(contents)});
  return out;
}

// The next pod on another node would find an empty directory there. No node has a record of a workload that
// has not run since an earlier release, so its directory may be on any node that it may use.
std::optional<SoleCopy> sole_host_path(const NodeContents& contents, const api::places::Workload& workload,
                                       const api::places::Place& place) {
  if (place.kind != api::places::Place::Kind::kHostPath || !place.is_written) return std::nullopt;
  if (workload.kind == "daemonset" && place.is_opted_out) return std::nullopt;  // an agent's state
  const std::set<std::string> holders = contents.site.nodes_with(workload, place);
  if (!(holders.empty() ? contents.site.nodes_for(workload) : holders).contains(contents.name))
    return std::nullopt;
  const std::string claim =
      fmt::format("{}/{}", workload.object.ns(), api::places::claim_name_for(workload, place));
  return SoleCopy{
      fmt::format("the {} of {}", place.text(), workload.subject()),
      holders.empty()
          ? "no pod has used it lately, so look whether this node has its files"
          : fmt::format("run {}, put that claim in place of the hostPath, and move the claim",
                        quoted_command("mk volume adopt {} {} {}", {claim, contents.name, place.name})),
      ""};
}

std::optional<SoleCopy> sole_empty_dirs(const api::Object& pod) {
  if (!is_evicted(pod) || pod.deleting()) return std::nullopt;
  std::set<std::string> names;
  for (const auto volume : api::corev1::Pod(pod).spec().volumes())
    for (const api::places::Place& place : api::places::places_of(pod, volume))
      if (place.kind == api::places::Place::Kind::kEmptyDir && place.is_written) names.insert(place.name);
  if (names.empty()) return std::nullopt;
  return SoleCopy{
      fmt::format("the emptyDir {} of the pod {}", join({names.begin(), names.end()}, ", "), pod.key().str()),
      "if nobody needs those files, add --delete-emptydir-data", "", true};
}

std::optional<SoleCopy> sole_pod(const api::Object& object) {
  const api::corev1::Pod pod(object);
  if (!is_evicted(object) || object.deleting()) return std::nullopt;
  if (!api::drain_marks(pod).is_unmanaged) return std::nullopt;
  return SoleCopy{fmt::format("the pod {}, which no controller would create again", object.key().str()),
                  "if nobody needs it, run " +
                      quoted_command("mk kubectl delete pod --namespace {} {}", {object.ns(), object.name()}),
                  ""};
}

}  // namespace

bool NodeContents::has_pods_to_evict() const {
  return std::ranges::any_of(pods, is_evicted);
}

std::vector<SoleCopy> sole_copies(const NodeContents& node) {
  std::vector<SoleCopy> out;
  for (const api::Object& volume : node.volumes)
    if (auto copy = sole_volume(node, volume)) out.push_back(std::move(*copy));
  for (const api::Object& pod : node.pods)
    for (auto copy : {sole_pod(pod), sole_empty_dirs(pod)})
      if (copy) out.push_back(std::move(*copy));
  for (const api::places::Workload& workload : node.site.workloads())
    for (const api::places::Place& place : workload.places)
      if (auto copy = sole_host_path(node, workload, place)) out.push_back(std::move(*copy));
  return out;
}

}  // namespace mk::cmd

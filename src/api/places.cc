#include "mk/api/places.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/api/any_object.h"
#include "mk/api/host_path_marks.h"
#include "mk/api/pod_placement.h"
#include "mk/api/pods.h"
#include "mk/api/views/appsv1.h"
#include "mk/api/views/batchv1.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/strings.h"

namespace mk::api::places {
namespace {

// An owner comes before what it owns.
constexpr std::string_view kWorkloadResources[] = {
    "cronjobs", "daemonsets",  "deployments", "statefulsets", "replicationcontrollers",
    "jobs",     "replicasets", "pods"};

std::string site_key(std::string_view resource, std::string_view ns, std::string_view name) {
  return fmt::format("{}/{}/{}", resource, ns, name);
}

corev1::PodTemplateSpec template_of(const Workload& workload) {
  if (workload.kind == "cronjob")
    return batchv1::CronJob(workload.object).spec().job_template().spec().template_();
  if (workload.kind == "job") return batchv1::Job(workload.object).spec().template_();
  if (workload.kind == "daemonset") return appsv1::DaemonSet(workload.object).spec().template_();
  if (workload.kind == "statefulset") return appsv1::StatefulSet(workload.object).spec().template_();
  if (workload.kind == "replicaset") return appsv1::ReplicaSet(workload.object).spec().template_();
  if (workload.kind == "deployment") return appsv1::Deployment(workload.object).spec().template_();
  return corev1::ReplicationController(workload.object).spec().template_();
}

// `claims` are those of one pod of a StatefulSet, by the names of their volumes.
Object pod_from_template(const Workload& workload, std::string_view name,
                         const std::map<std::string, std::string>& claims = {}) {
  const corev1::PodTemplateSpec source = template_of(workload);
  Draft<corev1::Pod> out;
  out.set_kind();
  out.metadata().ns().set(workload.object.ns());
  out.metadata().name().set(name);
  out.metadata().annotations().set(source.metadata().annotations());
  out.spec().set(source.spec());
  for (const auto& [volume_name, claim] : claims) {
    const auto added = out.spec().volumes().append();
    added.name().set(volume_name);
    added.persistent_volume_claim().claim_name().set(claim);
  }
  return out.finish();
}

// `claims` has the keys of all claims, among others.
std::vector<Object> stand_ins_of(const Workload& workload,
                                 const std::map<std::string, Object, std::less<>>& claims) {
  const Object& object = workload.object;
  if (workload.kind == "job" && !batchv1::Job(object).status().completion_time().empty()) return {};
  std::set<std::string_view> live;
  for (const Object& pod : workload.pods)
    if (!has_ended(pod) && !pod.deleting()) live.insert(pod.name());
  std::map<std::string, std::map<std::string, std::string>> by_pod;
  if (workload.kind == "statefulset")
    for (const auto each : appsv1::StatefulSet(object).spec().volume_claim_templates()) {
      const std::string name(each.metadata().name()),
          prefix =
              site_key("persistentvolumeclaims", object.ns(), fmt::format("{}-{}-", name, object.name()));
      for (auto at = claims.lower_bound(prefix); at != claims.end() && at->first.starts_with(prefix); ++at)
        if (const std::string ordinal = at->first.substr(prefix.size()); parse_int(ordinal))
          by_pod[fmt::format("{}-{}", object.name(), ordinal)][name] = at->second.name();
    }
  std::vector<Object> out;
  for (const auto& [pod, own] : by_pod)
    if (!live.contains(pod)) out.push_back(pod_from_template(workload, pod, own));
  if (by_pod.empty() && live.empty()) out.push_back(workload.model);
  return out;
}

void collect_places(Workload& workload, const Object& space) {
  std::map<std::pair<Place::Kind, std::string>, bool> written;
  const auto add = [&written](corev1::Pod pod, bool exists) {
    for (const auto each : pod.spec().volumes())
      if (exists || !each.ephemeral())
        for (const Place& place : places_of(pod, each)) written[{place.kind, place.name}] |= place.is_written;
  };
  add(workload.model, false);
  for (const Object& pod : workload.pods) add(pod, true);
  for (const Object& pod : workload.stand_ins) add(pod, false);
  for (const auto& [key, is_written] : written) {
    const auto says_so = [&key](const Object& each) { return opts_out(each) || excepts(each, key.second); };
    workload.places.push_back({key.first, key.second, is_written,
                               key.first != Place::Kind::kClaim &&
                                   (says_so(workload.object) || says_so(workload.model) || says_so(space))});
  }
}

bool mounts_host_path(const Object& pod, const std::string& path) {
  return std::ranges::any_of(corev1::Pod(pod).spec().volumes(), [&](corev1::Volume each) {
    return each.host_path() && std::ranges::count(places_of(pod, each), path, &Place::name) > 0;
  });
}

}  // namespace

std::string Workload::subject() const {
  return fmt::format("{} {}/{}", kind, object.ns(), object.name());
}

std::string claim_name_for(const Workload& workload, const Place& place) {
  constexpr std::size_t kPartMax = 30;
  const auto is_twin = [end = place.name.substr(place.name.rfind('/') + 1)](const Place& each) {
    return each.name.ends_with("/" + end);
  };
  // Docker's volumes all end in "_data".
  const bool needs_parent = std::ranges::count_if(workload.places, is_twin) > 1;
  std::string last =
      to_lower(place.name.substr(place.name.rfind('/', place.name.rfind('/') - (needs_parent ? 1 : 0)) + 1));
  std::erase_if(last, [](unsigned char c) { return c > 'z' || std::isalnum(c) == 0; });
  return fmt::format("{}-{}",
                     workload.object.name().substr(0, std::min(kPartMax, workload.object.name().find('.'))),
                     last.empty() ? "data" : last.substr(0, kPartMax));
}

std::span<const Gvr> Site::sources() {
  using namespace resources;
  static const Gvr kAll[] = {kNamespaces,
                             kNodes,
                             volume::kClaims,
                             volume::kVolumes,
                             kPods,
                             kDeployments,
                             kReplicaSets,
                             kStatefulSets,
                             kDaemonSets,
                             kJobs,
                             {"batch", "v1", "cronjobs"},
                             {"", "v1", "replicationcontrollers"}};
  return kAll;
}

Site::Site(Lists lists) : lists_(std::move(lists)) {
  for (const char* resource : {"namespaces", "nodes", "persistentvolumeclaims", "persistentvolumes"})
    for (const Object& each : all(resource)) by_name_[site_key(resource, each.ns(), each.name())] = each;
  for (const Object& node : all("nodes"))
    for (const std::string& path : recorded_paths(node)) nodes_by_path_.emplace(path, node.name());
  for (const Object& node : all("nodes"))
    for (const auto& [key, value] : corev1::Node(node).metadata().annotations())
      if (key.starts_with(kHostPathRecord) && key.ends_with(kTargetSuffix))
        link_targets_[fmt::format(
            "{}{}", node.name(),
            recorded_path(node.annotation(key.substr(0, key.size() - kTargetSuffix.size()))))] =
            recorded_path(value);
  for (const Object& each : all("persistentvolumes"))
    if (const auto spec = corev1::PersistentVolume(each).spec(); !volume::data_node(each).empty())
      by_directory_[std::string(volume::data_node(each)) +
                    normal_path(spec.local() ? spec.local().path() : spec.host_path().path())] = each;
  std::map<std::string, std::size_t> index;  // of the workload that an object belongs to
  for (const std::string_view resource : kWorkloadResources)
    for (const Object& each : all(resource)) {
      const auto owner = controller_of(metadata_of(each));
      const auto found = index.find(site_key(to_lower(owner.kind()) + "s", each.ns(), owner.name()));
      const std::size_t own = found == index.end() ? workloads_.size() : found->second;
      if (own == workloads_.size())
        workloads_.push_back({std::string(resource.substr(0, resource.size() - 1)), each, each, {}});
      if (resource == "pods")
        workloads_[own].pods.push_back(each);
      else
        index[site_key(resource, each.ns(), each.name())] = own;
    }
  for (Workload& each : workloads_) {
    if (each.kind != "pod") {
      each.model = pod_from_template(each, each.object.name());
      each.stand_ins = stand_ins_of(each, by_name_);
    }
    collect_places(each, find("namespaces", "", each.object.ns()));
  }
  std::erase_if(workloads_, [](const Workload& each) { return each.places.empty(); });
}

const std::vector<Object>& Site::all(std::string_view resource) const {
  static const std::vector<Object> kNone;
  const auto found = lists_.find(resource);
  return found == lists_.end() ? kNone : found->second;
}

Object Site::find(std::string_view resource, std::string_view ns, std::string_view name) const {
  const auto found = by_name_.find(site_key(resource, ns, name));
  return found == by_name_.end() ? Object() : found->second;
}

Object Site::volume_of(std::string_view ns, std::string_view claim) const {
  const Object found = find("persistentvolumeclaims", ns, claim);
  if (!found) return {};
  const Object out = find("persistentvolumes", "", corev1::PersistentVolumeClaim(found).spec().volume_name());
  return out && volume::refers_to(out, found) ? out : Object();
}

std::set<std::string> Site::nodes_with(const Workload& workload, const Place& place) const {
  std::set<std::string> out;
  if (place.kind != Place::Kind::kHostPath) return out;
  // A template may name any path, also where Pod Security allows its pods none.
  const Object space = find("namespaces", "", workload.object.ns());
  const std::string_view level = space ? space.label("pod-security.kubernetes.io/enforce") : "";
  if (level != "baseline" && level != "restricted")
    for (auto [at, end] = nodes_by_path_.equal_range(place.name); at != end; ++at) out.insert(at->second);
  for (const Object& pod : workload.pods)
    if (const auto node = corev1::Pod(pod).spec().node_name();
        !node.empty() && corev1::Pod(pod).status().phase() != corev1::PodPhase::kPending &&
        mounts_host_path(pod, place.name))
      out.emplace(node);
  return out;
}

std::set<std::string> Site::nodes_with_read(const Place& place) const {
  std::set<std::string> out;
  for (const Object& node : all("nodes"))
    for (const auto& [key, value] : corev1::Node(node).metadata().annotations())
      if (key.starts_with(kHostPathRecord) && key.ends_with(kReadSuffix) &&
          recorded_path(value) == place.name)
        out.emplace(node.name());
  return out;
}

Object Site::volume_around(const std::string& node, const std::string& path) const {
  const auto link = link_targets_.find(node + path);
  for (std::string key = node + (link == link_targets_.end() ? path : link->second);
       key.find('/') != std::string::npos; key.erase(key.rfind('/')))
    if (const auto found = by_directory_.find(key); found != by_directory_.end()) return found->second;
  return {};
}

std::vector<Object> Site::volumes_of(const Workload& workload, const Place& place) const {
  std::vector<Object> out;
  if (place.kind == Place::Kind::kClaim) out.push_back(volume_of(workload.object.ns(), place.name));
  for (const std::string& node : nodes_with(workload, place)) out.push_back(volume_around(node, place.name));
  std::erase_if(out, [](const Object& each) { return !each; });
  return out;
}

std::set<std::string> Site::nodes_for(const Workload& workload) const {
  std::vector<Object> volumes;
  for (const Place& place : workload.places)
    if (place.kind == Place::Kind::kClaim)
      if (Object bound = volume_of(workload.object.ns(), place.name)) volumes.push_back(std::move(bound));
  const std::string_view named = corev1::Pod(workload.model).spec().node_name();
  if (!named.empty()) return {std::string(named)};
  std::set<std::string> out;
  for (const Object& node : all("nodes"))
    if (why_excluded(workload.model, node, StateTaints::kIgnore).empty() &&
        std::ranges::all_of(volumes, [&node](const Object& each) { return is_usable_on(each, node); }))
      out.emplace(node.name());
  return out;
}

std::string Site::stray_node(const Workload& workload, const Place& place) const {
  // Each pod of a DaemonSet has the files of its own node.
  if (place.kind != Place::Kind::kHostPath || !place.is_written || workload.kind == "daemonset") return "";
  const std::set<std::string> holders = nodes_with(workload, place), possible = nodes_for(workload);
  for (const std::string& node : possible)
    if (!holders.contains(node)) return node;
  return possible.size() > 1 ? *possible.rbegin() : "";
}

std::vector<Gap> Site::gaps(const std::function<bool(const Object& volume)>& is_saved) const {
  std::vector<Gap> out;
  for (const Workload& workload : workloads_)
    for (const Place& place : workload.places) {
      const bool is_scratch = place.kind == Place::Kind::kEmptyDir;
      if (place.kind == Place::Kind::kClaim || is_scratch || !place.is_written || place.is_opted_out)
        continue;
      std::set<std::string> nodes = nodes_with(workload, place);
      const auto covered = std::erase_if(nodes, [&](const std::string& node) {
        const Object around = volume_around(node, place.name);
        return around && is_saved(around);
      });
      if (covered == 0 || !nodes.empty()) out.push_back({&workload, &place, std::move(nodes)});
    }
  return out;
}

std::vector<Gap> Site::left_behind(const std::vector<Object>& moved) const {
  std::set<std::string> claims;
  for (const Object& each : moved) claims.insert(volume::reserved_for(each));
  std::vector<Gap> out;
  for (const Workload& workload : workloads_) {
    const auto is_moved = [&](const Place& place) {
      return place.kind == Place::Kind::kClaim &&
             claims.contains(fmt::format("{}/{}", workload.object.ns(), place.name));
    };
    const bool will_run =
        !workload.stand_ins.empty() ||
        std::ranges::any_of(workload.pods, [](const Object& pod) { return !has_ended(pod); });
    if (!will_run || std::ranges::none_of(workload.places, is_moved)) continue;
    for (const Place& place : workload.places)
      if (place.kind == Place::Kind::kHostPath ||
          (place.kind == Place::Kind::kClaim && differs_by_node(volume_of(workload.object.ns(), place.name))))
        out.push_back({&workload, &place, nodes_with(workload, place)});
  }
  return out;
}

std::vector<Object> Site::host_path_users(const Object& node) const {
  std::vector<Object> out = all("pods");
  const std::set<std::string> recorded = recorded_paths(node);
  const auto is_recorded = [&recorded](const Place& place) {
    return place.kind == Place::Kind::kHostPath && recorded.contains(place.name);
  };
  for (const Workload& workload : workloads_)
    if (!workload.stand_ins.empty() && std::ranges::any_of(workload.places, is_recorded))
      out.push_back(edited(corev1::Pod(workload.model),
                           [&node](auto& draft) { draft.spec().node_name().set(node.name()); }));
  return out;
}

}  // namespace mk::api::places

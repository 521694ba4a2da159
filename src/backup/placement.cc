#include "placement.h"

#include <fmt/core.h>

#include <algorithm>
#include <filesystem>

#include "mk/api/any_object.h"
#include "mk/api/mirror.h"
#include "mk/api/pods.h"
#include "mk/api/resource.h"
#include "mk/api/views/storagev1.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"

namespace mk::backup {

using namespace api::volume;
namespace corev1 = api::corev1;

Result<void> check_can_mirror(const api::Object& node) {
  if (node.label(api::mirror::kCapable) == "true") return ok();
  return Error(
      Reason::kServiceUnavailable,
      fmt::format(
          "node {} lacks DRBD, which mirrored volumes need; install drbd-utils, and see `mk check` there",
          node.name()));
}

Result<api::Object> placed_on(const api::Object& volume, const api::Object& node) {
  const std::vector hosts{std::string(node.label("kubernetes.io/hostname"))};
  if (api::mirror::record_of(volume)) {
    MK_TRY(check_can_mirror(node));
    const api::Object renewed = api::mirror::with_record(volume, api::mirror::new_record(node.name()));
    return api::edited(corev1::PersistentVolume(renewed),
                       [&hosts](auto& draft) { require_hosts(draft.spec().node_affinity(), hosts); });
  }
  if (volume.label(kLocalPathNode).empty())
    return Error(
        Reason::kInvalid,
        "it is no local-path volume, so it cannot get another node; restore its claim under another name");
  if (node.annotation(kLocalPathFolder).empty())
    return Error(Reason::kServiceUnavailable,
                 fmt::format("node {} keeps no local-path volumes", node.name()));
  const api::Object moved = in_folder(volume, node.annotation(kLocalPathFolder));
  api::Draft<corev1::PersistentVolume> out(moved);
  out.metadata().labels()[kLocalPathNode].set(node.name());
  require_hosts(out.spec().node_affinity(), hosts);
  return out.finish();
}

rt::Task<Result<api::Object>> restored_on(const Run& run, api::Object volume, api::Object node) {
  const auto base = volume.annotation(kLocalPathFolder), own = node.annotation(kLocalPathFolder);
  // The base itself is not normalized, because ".." after a link leads elsewhere than its text says.
  const auto is_base = [base](std::string_view trusted) {
    return trusted == base ||
           (std::filesystem::path(trusted) / "").lexically_normal().string() == fmt::format("{}/", base);
  };
  bool is_trusted = base.empty() || is_base(own);
  if (const std::string name = class_of(volume); !is_trusted && !name.empty()) {
    MK_CO_ASSIGN(const api::Object storage_class, co_await run.find(kClasses, api::Key("", name)));
    is_trusted =
        storage_class && is_base(api::storagev1::StorageClass(storage_class).parameters()["nodePath"]);
  }
  co_return placed_on(is_trusted ? volume : with_base(volume, own), node);
}

api::Object without_overlap(const api::Object& volume, const std::vector<api::Object>& others) {
  const auto directory_of = [](corev1::PersistentVolume of) {
    return fmt::format("{}{}/", of.spec().local().path(), of.spec().host_path().path());
  };
  const std::string own = directory_of(volume);
  const auto overlaps = [&](const api::Object& other) {
    const std::string theirs = directory_of(other);
    return other.uid() != volume.uid() && data_node(other) == data_node(volume) &&
           (own.starts_with(theirs) || theirs.starts_with(own));
  };
  const auto base = volume.annotation(kLocalPathFolder);
  const bool replaces = volume.annotation(kRestore) == kRestoreReplace;
  if (base.empty() || (!replaces && std::ranges::none_of(others, overlaps))) return volume;
  api::Draft<corev1::PersistentVolume> out(volume);
  (corev1::PersistentVolume(volume).spec().local() ? out.spec().local().path()
                                                   : out.spec().host_path().path())
      .set(fmt::format("{}/{}", base, volume.name()));
  return out.finish();
}

api::Object restored_claim(const Entry& entry, const api::Key& key, const std::string& volume) {
  const api::Object saved(entry.claim_object);
  const corev1::PersistentVolumeClaim old = saved;
  api::Draft<corev1::PersistentVolumeClaim> out;
  out.set_kind();
  out.metadata().ns().set(key.ns);
  out.metadata().name().set(key.name);
  // A copy must not pass for the claim of a Helm release or a StatefulSet.
  if (key == saved.key()) {
    out.metadata().labels().set(old.metadata().labels());
    for (const auto& [name, value] : old.metadata().annotations())
      if (!name.starts_with("pv.kubernetes.io/") && !name.starts_with("volume."))
        out.metadata().annotations()[name].set(value);
  }
  out.spec().access_modes().set(old.spec().access_modes());
  out.spec().resources().set(old.spec().resources());
  out.spec().storage_class_name().set(class_of(saved));
  out.spec().volume_name().set(volume);
  return out.finish();
}

api::Object restored_volume(const Entry& entry, const api::Object& claim) {
  const api::Object saved(entry.volume_object);
  const auto old = corev1::PersistentVolume(saved).spec();
  const auto wanted = corev1::PersistentVolumeClaim(claim).spec();
  api::Draft<corev1::PersistentVolume> out;
  out.set_kind();
  out.metadata().name().set(wanted.volume_name());
  out.metadata().finalizers().append().set(kLocalPathFinalizer);
  out.metadata().labels()[kLocalPathNode].set(entry.node);
  out.metadata().annotations()[kProvisionedBy].set(kLocalPath);
  for (const std::string_view key : {kLocalPathFolder, kLocalPathQuota})
    if (const auto value = saved.find_annotation(key)) out.metadata().annotations()[key].set(*value);
  const std::string name =
      fmt::format("{}_{}_{}", wanted.volume_name(), claim.ns(), claim.name()).substr(0, 255);
  (old.local() ? out.spec().local().path() : out.spec().host_path().path())
      .set(fmt::format("{}/{}", saved.annotation(kLocalPathFolder), name));
  if (!old.local()) out.spec().host_path().type().set(corev1::HostPathType::kDirectoryOrCreate);
  out.spec().access_modes().set(wanted.access_modes());
  out.spec().capacity()["storage"].set(wanted.resources().requests()["storage"].value_or(api::Quantity()));
  out.spec().storage_class_name().set(class_of(claim));
  out.spec().persistent_volume_reclaim_policy().set(
      old.persistent_volume_reclaim_policy().value_or(corev1::PersistentVolumeReclaimPolicy::kRetain));
  set_claim_reference(out.spec().claim_ref(), claim);
  if (!api::mirror::record_of(saved)) return out.finish();
  return api::mirror::with_record(api::mirror::as_mirrored(out.finish()),
                                  api::mirror::new_record(entry.node));
}

rt::Task<Result<api::Object>> default_node(const Run& run) {
  MK_CO_ASSIGN(auto nodes, co_await run.list(api::resources::kNodes));
  // A joining machine chooses its name, but not its age.
  std::ranges::stable_sort(
      nodes, {}, [](const api::Object& node) { return corev1::Node(node).metadata().creation_timestamp(); });
  const instance::Options& options = run.server.options;
  const auto found = std::ranges::find_if(nodes, [&options](const api::Object& node) {
    return is_ready_node(node) && (options.disable_agent || node.name() == snapshots::node_name_of(options));
  });
  if (found == nodes.end()) co_return Error(Reason::kServiceUnavailable, "no node is Ready for the data yet");
  co_return *found;
}

rt::Task<Result<std::vector<api::Object>>> replaceable_users(const Run& run, api::Object volume,
                                                             std::string node) {
  const std::string ns(corev1::PersistentVolume(volume).spec().claim_ref().ns());
  std::vector<api::Object> out;
  if (ns.empty()) co_return out;
  MK_CO_ASSIGN(const auto pods, co_await run.list(api::resources::kPods, ns));
  for (const api::Object& each : pods) {
    const corev1::Pod pod = each;
    const auto phase = pod.status().phase();
    if (pod.spec().node_name() != node || !uses_volume(pod, volume) ||
        phase == corev1::PodPhase::kSucceeded || phase == corev1::PodPhase::kFailed)
      continue;
    if (!each.deleting() && !api::controller_of(pod.metadata()))
      co_return Error(
          Reason::kConflict,
          fmt::format("pod {} uses the volume, and no controller would create it again; delete it first",
                      each.key().str()));
    out.push_back(each);
  }
  co_return out;
}

rt::Task<Result<std::size_t>> stop_users(const Run& run, api::Object volume, std::string node,
                                         std::vector<std::string> uids) {
  MK_CO_ASSIGN(auto pods, co_await replaceable_users(run, volume, node));
  std::erase_if(pods, [&uids](const api::Object& pod) {
    return !uids.empty() && std::ranges::count(uids, pod.uid()) == 0;
  });
  for (const api::Object& pod : pods) {
    run.show("waiting for pod " + pod.key().str() + " to end");
    if (pod.deleting()) continue;
    client::DeleteOptions options;
    options.uid = pod.uid();
    auto gone = co_await run.server.admin.remove(api::resources::kPods, pod.key(), std::move(options));
    if (!gone.ok() && !gone.error().is(Reason::kNotFound) && !gone.error().is(Reason::kConflict))
      co_return std::move(gone).error();
  }
  co_return pods.size();
}

}  // namespace mk::backup

#include "localpath/provisioner.h"

#include <fmt/core.h>

#include <algorithm>

#include "kit/claims.h"
#include "kit/finalizers.h"
#include "kit/objects.h"
#include "mk/api/editors/storagev1.h"
#include "mk/api/node_ready.h"
#include "mk/api/places.h"
#include "mk/api/pods.h"
#include "mk/api/resource.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_hold.h"
#include "mk/api/volume_matching.h"
#include "mk/volumes/ephemeral.h"
#include "mk/volumes/local_path.h"
#include "mk/volumes/location.h"
#include "mk/volumes/placement.h"
#include "mk/volumes/plan.h"

namespace mk::controller {

namespace storagev1 = api::storagev1;

using api::Object;
using namespace api::volume;

namespace {

const std::string kVolumesByNode = "local-path-node";

bool ours(const Object& volume) {
  return volume.annotation(kProvisionedBy) == kLocalPath && !volume.label(kLocalPathNode).empty();
}

std::vector<std::string> node_of_volume(const Object& volume) {
  if (!ours(volume)) return {};
  return {std::string(volume.label(kLocalPathNode))};
}

// A claim that cannot be served is looked at again, because its class, the ConfigMap or the volume in its way
// may have changed.
constexpr auto kProvisionRetry = std::chrono::seconds(15);

}  // namespace

LocalPathProvisioner::LocalPathProvisioner(Context& context_)
    : Controller(context_, "local-path-provisioner"),
      claims_(watch(kClaims, self)),
      volumes_(watch(kVolumes,
                     [](const Object&, const Object& after) {
                       return after && ours(after) ? Keys{after.key()} : Keys();
                     })),
      classes_(cache(kClasses)),
      pods_(cache(api::resources::kPods)),
      nodes_(watch(api::resources::kNodes, [this](const Object& before, const Object& after) {
        Keys keys;
        if (!before || (after && api::is_ready_node(after) == api::is_ready_node(before))) return keys;
        for (const auto& volume : volumes_.by_index(kVolumesByNode, std::string(before.name())))
          keys.push_back(volume.key());
        return keys;
      })) {
  for (const api::Gvr& each : api::places::Site::sources())
    if (!each.group.empty() || each.resource == "replicationcontrollers")
      workloads_[each.resource] = &cache(each);
  context().informers.indexed(kVolumes, kVolumesByNode, node_of_volume);
  context().informers.indexed(api::resources::kPods, kByNode, node_index);
}

rt::Task<Result<void>> LocalPathProvisioner::reconcile(api::Key key) {
  if (key.ns.empty()) {
    const auto volume = volumes_.get(key);
    if (!volume || !ours(volume)) co_return ok();
    // The source of the last move has the only copy now, even if the volume starts again without its data.
    const std::string_view data = volume.annotation(kLocalPathData);
    if ((data == kDataMissing || data == kDataStartEmpty) && !volume.annotation(kFormerNode).empty())
      co_return co_await unmark(volume, kFormerNode);
    co_return co_await reclaim(volume);
  }
  const auto claim = claims_.get(key);
  if (!claim) co_return ok();
  const std::string volume(corev1::PersistentVolumeClaim(claim).spec().volume_name());
  if (!volume.empty()) co_return co_await unmark_lasting(volumes_.get(api::Key("", volume)), claim);
  co_return claim.deleting() ? ok() : co_await provision(claim);
}

// An owner who takes an ephemeral claim from its pod wants its data, so the trash must keep that.
rt::Task<Result<void>> LocalPathProvisioner::unmark_lasting(Object volume, Object claim) {
  if (!volume || volume.annotation(volumes::kEphemeralMark) != claim.uid()) co_return ok();
  if (volumes::is_ephemeral_claim(claim)) {
    // A pod may also own an ordinary claim whose name begins with its own.
    const api::Key owner(std::string(claim.ns()),
                         std::string(api::controller_of(api::metadata_of(claim)).name()));
    const Object pod = pods_.get(owner);
    if (!pod) co_return ok();
    for (const corev1::Volume each : corev1::Pod(pod).spec().volumes())
      if (each.ephemeral() && claim_of_volume(pod.name(), each) == claim.name()) co_return ok();
  }
  co_return co_await unmark(volume, volumes::kEphemeralMark);
}

rt::Task<Result<void>> LocalPathProvisioner::unmark(Object volume, std::string_view annotation) {
  api::Draft<corev1::PersistentVolume> change;
  change.metadata().annotations()[annotation].set_null();
  co_return client::ignore_not_found(co_await client().patch(
      kVolumes, volume.key(), "", client::PatchType::kMerge, change.patch(), client::WriteOptions()));
}

// The volume was retained after an earlier claim of this name, and has the directory that the pattern gives.
static bool is_predecessor(const Object& volume, const Object& wanted, const Object& claim) {
  const corev1::PersistentVolume kept(volume);
  return reserved_for(volume) == claim.key().str() && !volume.deleting() &&
         kept.spec().persistent_volume_reclaim_policy() == corev1::PersistentVolumeReclaimPolicy::kRetain &&
         (refers_to(volume, claim) || kept.status().phase() == corev1::PersistentVolumePhase::kReleased) &&
         volumes::directory_of(volume) == volumes::directory_of(wanted) && mismatch(claim, volume).empty() &&
         hold_of(volume).mode == HoldMode::kNone;
}

// The pods of an adopted directory could read a volume in it.
static Result<Object> outside_adopted(Object wanted, const std::vector<Object>& others) {
  for (const Object& other : others)
    if (api::places::is_adopted(other) &&
        volumes::localpath::paths_overlap(volumes::directory_of(wanted), volumes::directory_of(other)))
      return Error(Reason::kInvalid, fmt::format("the path {} overlaps with the adopted volume {}; choose "
                                                 "another directory for new volumes",
                                                 volumes::directory_of(wanted), other.name()));
  return wanted;
}

// A second PersistentVolume would share the directory with the first, so the first one is bound again.
rt::Task<Result<void>> LocalPathProvisioner::reuse(Object volume, Object claim) {
  if (refers_to(volume, claim)) co_return ok();
  api::Draft<corev1::PersistentVolume> changed(volume);
  set_claim_reference(changed.spec().claim_ref(), claim);
  MK_CO_TRY(co_await client().update(kVolumes, changed.finish(), "", client::WriteOptions()));
  event(claim, "Normal", "ProvisioningSucceeded",
        fmt::format(
            "the claim gets the retained volume {} with its data, because pathPattern names its directory {}",
            volume.name(), volumes::directory_of(volume)));
  co_return ok();
}

rt::Task<Result<void>> LocalPathProvisioner::provision(Object claim) {
  const auto storage_class = classes_.get(api::Key("", class_of(claim)));
  if (!storage_class || storagev1::StorageClass(storage_class).provisioner() != kLocalPath) co_return ok();
  const std::string node_name(claim.annotation(kSelectedNode));
  if (const auto directory = claim.find_annotation(api::places::kAwaitsAdoption)) {
    event(claim, "Warning", "ProvisioningFailed",
          fmt::format("the claim waits for an existing directory; run `mk volume adopt {} NODE {}`",
                      claim.key().str(), *directory));
    co_return ok();
  }
  if (node_name.empty()) {
    if (storagev1::StorageClass(storage_class).volume_binding_mode() !=
        storagev1::VolumeBindingMode::kWaitForFirstConsumer)
      event(claim, "Warning", "ProvisioningFailed",
            "no node was specified: a class of local volumes needs volumeBindingMode WaitForFirstConsumer");
    co_return ok();
  }
  if (volumes_.get(api::Key("", volumes::localpath::volume_name(claim))))
    co_return ok();  // the binder's turn
  const auto node = nodes_.get(api::Key("", node_name));
  if (!node) co_return co_await choose_again(claim, "node \"" + node_name + "\" not found");
  const auto config = co_await client().get(api::resources::kConfigMaps,
                                            api::Key("kube-system", volumes::localpath::kConfigName));
  if (!config.ok() && !config.error().is(Reason::kNotFound)) co_return config.error();
  auto planned = volumes::localpath::plan_volume(claim, storage_class, node, config.value_or(Object()),
                                                 std::vector<Object>(classes_.all()));
  if (planned.ok() && !storagev1::StorageClass(storage_class).parameters()["pathPattern"].empty()) {
    MK_CO_ASSIGN(const Object space,
                 co_await client().get(api::resources::kNamespaces, api::Key("", std::string(claim.ns()))));
    Object wanted = api::edited(corev1::PersistentVolume(*planned), [&space](auto& draft) {
      draft.metadata().annotations()[volumes::localpath::kNamespaceUid].set(space.uid());
    });
    const std::vector<Object> others = volumes_.by_index(kVolumesByNode, node_name);
    std::vector<Object> foreign;
    for (const Object& other : others) {
      if (!is_predecessor(other, wanted, claim)) continue;
      if (refers_to(other, claim) || !volumes::localpath::is_of_earlier_namespace(other, space))
        co_return co_await reuse(other, claim);
      event(claim, "Normal", "Provisioning",
            fmt::format("the retained volume {} belongs to an earlier namespace of this name, so the claim "
                        "gets a new directory",
                        other.name()));
      foreign.push_back(other);
    }
    planned = wanted = volumes::without_overlap(wanted, foreign);
    for (const Object& other : others)
      if (other.name() != wanted.name() &&
          volumes::localpath::paths_overlap(volumes::directory_of(wanted), volumes::directory_of(other)))
        planned = Error(
            Reason::kInvalid,
            fmt::format("the path {} overlaps with that of the PersistentVolume {}; delete that object, or "
                        "use .PVName in pathPattern",
                        volumes::directory_of(wanted), other.name()));
  }
  if (planned.ok()) planned = outside_adopted(*planned, volumes_.by_index(kVolumesByNode, node_name));
  if (!planned.ok()) {
    const std::string why(planned.error().message());
    if (planned.error().is(Reason::kServiceUnavailable) ||
        !candidates(claim, std::vector<Object>(volumes_.all())).empty())
      co_return co_await choose_again(claim, why);
    event(claim, "Warning", "ProvisioningFailed", why);
    enqueue_after(claim.key(), kProvisionRetry);
    co_return ok();
  }
  Object volume(std::move(planned).value());
  auto made = co_await client().create(kVolumes, "", volume, client::WriteOptions());
  if (!made.ok() && made.error().is(Reason::kAlreadyExists)) co_return ok();
  if (!made.ok()) {
    event(claim, "Warning", "ProvisioningFailed", std::string(made.error().message()));
    co_return std::move(made).error();
  }
  event(claim, "Normal", "ProvisioningSucceeded",
        "Successfully provisioned volume " + std::string(volume.name()));
  co_return ok();
}

rt::Task<Result<void>> LocalPathProvisioner::choose_again(Object claim, std::string why) {
  event(claim, "Warning", "ProvisioningFailed", std::move(why));
  co_return co_await return_to_scheduler(client(), std::move(claim));
}

// The policy Retain also stops the kubelet of an earlier release.
rt::Task<Result<void>> LocalPathProvisioner::retain(Object volume, bool sets_aside) {
  const auto kept = api::edited(corev1::PersistentVolume(volume), [sets_aside](auto& draft) {
    if (sets_aside) draft.metadata().annotations()[kLocalPathKeep].set("true");
    draft.spec().persistent_volume_reclaim_policy().set(corev1::PersistentVolumeReclaimPolicy::kRetain);
  });
  auto done = co_await client().update(kVolumes, kept, "", client::WriteOptions());
  if (!done.ok() && !done.error().is(Reason::kNotFound)) co_return std::move(done).error();
  co_return ok();
}

std::string LocalPathProvisioner::other_user_of(const Object& volume, const Object& node) {
  using namespace api::places;
  if (is_adopted(volume)) return "";  // Its directory stays.
  Site::Lists lists{{"pods", pods_.by_index(kByNode, std::string(node.name()))}};
  const std::string own = normal_path(volumes::directory_of(volume));
  if (std::ranges::any_of(recorded_paths(node), [&own](const auto& path) { return lies_within(path, own); }))
    for (const auto& [resource, informer] : workloads_)
      lists[resource] = std::vector<Object>(informer->all());
  return volumes::other_user_of(volume, node, std::vector<Object>(volumes_.all()),
                                Site(std::move(lists)).host_path_users(node));
}

rt::Task<Result<void>> LocalPathProvisioner::reclaim(Object volume) {
  const corev1::PersistentVolume view(volume);
  const bool released = view.status().phase() == corev1::PersistentVolumePhase::kReleased;
  const bool deletes =
      view.spec().persistent_volume_reclaim_policy() == corev1::PersistentVolumeReclaimPolicy::kDelete;
  const std::string node(volume.label(kLocalPathNode));
  const Object holder = nodes_.get(api::Key("", node));
  // A claim is often deleted only to get its pod going on another node. The data may still be wanted, and the
  // unreachable node has the only copy.
  if (released && deletes && holder && !api::is_ready_node(holder)) co_return co_await retain(volume, true);
  // The trash would take the files of a volume, a hostPath or a server that lie within this volume.
  if (const std::string other = released && deletes && holder ? other_user_of(volume, holder) : "";
      !other.empty()) {
    event(volume, "Warning", "VolumeDelete",
          "it is retained, because its directory holds the files of " + other);
    co_return co_await retain(volume, false);
  }
  if (volume.deleting()) {
    const bool held = has_finalizer(volume, kLocalPathFinalizer);
    if (!held || holder) co_return ok();
    // The machine has left the cluster: nobody will ever say that the directory is gone.
    event(volume, "Warning", "VolumeDelete", "its node " + node + " is gone; the directory is left there");
    co_return co_await write_finalizer(client(), kVolumes, volume, kLocalPathFinalizer, false);
  }
  if (!released || (!deletes && volume.annotation(kLocalPathKeep).empty())) co_return ok();
  client::DeleteOptions options;
  options.uid = volume.uid();
  options.resource_version = volume.resource_version();
  auto gone = co_await client().remove(kVolumes, volume.key(), std::move(options));
  if (!gone.ok() && !gone.error().is(Reason::kNotFound)) co_return std::move(gone).error();
  co_return ok();
}

LocalPathClass::LocalPathClass(Context& context_)
    : Controller(context_, "local-path-provisioner", 1), classes_(cache(kClasses)) {}

void LocalPathClass::start() {
  Controller::start();
  enqueue(api::Key("", std::string(volumes::localpath::kClassName)));
}

rt::Task<Result<void>> LocalPathClass::reconcile(api::Key key) {
  const auto present = classes_.get(key);
  if (context().options.local_storage) {
    if (const auto newer = volumes::localpath::upgraded(present))
      MK_CO_TRY(co_await client().update(kClasses, newer, "", client::WriteOptions()));
    if (present) co_return ok();
    Object wanted(volumes::localpath::storage_class());
    auto made = co_await client().create(kClasses, "", std::move(wanted), client::WriteOptions());
    if (!made.ok() && !made.error().is(Reason::kAlreadyExists)) co_return std::move(made).error();
    co_return ok();
  }
  if (!present || !volumes::localpath::packaged(present)) co_return ok();
  client::DeleteOptions options;
  options.uid = present.uid();
  auto gone = co_await client().remove(kClasses, key, std::move(options));
  if (!gone.ok() && !gone.error().is(Reason::kNotFound)) co_return std::move(gone).error();
  co_return ok();
}

}  // namespace mk::controller

#include "attachdetach/attach_detach_controller.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "attachdetach/multi_attach.h"
#include "kit/objects.h"
#include "mk/api/editors/storagev1.h"
#include "mk/api/node_ready.h"
#include "mk/api/resource.h"
#include "mk/api/volume_matching.h"
#include "mk/client/attachment.h"

namespace mk::controller {

namespace storagev1 = api::storagev1;

using api::Object;
using namespace api::volume;
using api::resources::kPods;

namespace {

const api::Gvr kDrivers{"storage.k8s.io", "v1", "csidrivers"};
const api::Gvr kAttachments{"storage.k8s.io", "v1", "volumeattachments"};
const std::string kByClaim = "pods-by-claim", kAttachedTo = "attached-to",
                  kAttachmentsOfVolume = "attachments-by-volume", kByUniqueName = "volumes-by-unique-name";
constexpr auto kMultiAttachRetry = std::chrono::minutes(1), kMaxWaitForUnmount = std::chrono::minutes(6);
// A node that is still ready after this time has renewed its lease, so its kubelet was running.
constexpr auto kProofOfLife = std::chrono::minutes(1);

std::vector<std::string> attachment_index(const Object& attachment) {
  return {std::string(storagev1::VolumeAttachment(attachment).spec().node_name())};
}

bool attached(const Object& attachment) {
  return storagev1::VolumeAttachment(attachment).status().attached();
}

std::string unique_name_of(const Object& volume) {
  return client::unique_volume_name(
      std::string(corev1::PersistentVolume(volume).spec().csi().driver()),
      std::string(corev1::PersistentVolume(volume).spec().csi().volume_handle()));
}

std::vector<std::string> unique_name_index(const Object& volume) {
  if (!corev1::PersistentVolume(volume).spec().csi()) return {};
  return {unique_name_of(volume)};
}

std::vector<std::string> attached_volume_index(const Object& attachment) {
  return {std::string(storagev1::VolumeAttachment(attachment).spec().source().persistent_volume_name())};
}

bool runs_nothing(const Object& pod) {
  const auto status = corev1::Pod(pod).status();
  for (const auto containers :
       {status.init_container_statuses(), status.container_statuses(), status.ephemeral_container_statuses()})
    for (const auto container : containers)
      if (!container.state().terminated() && !container.state().waiting()) return false;
  return true;
}

bool needs_volumes(const Object& pod) {
  return !pod_finished(pod) && !(pod.deleting() && runs_nothing(pod));
}

// Its kubelet has confirmed the deletion, and finalizers keep the object.
bool deletion_confirmed(const Object& pod) {
  return pod_finished(pod) && corev1::Pod(pod).metadata().deletion_grace_period_seconds().value_or(1) == 0;
}

// Nothing is mounted on a node that has never registered.
bool reports_use(const Object& node) {
  return !node || node.annotation(client::kManagedAttachDetach) == "true";
}

std::string_view attach_error(const Object& attachment) {
  return storagev1::VolumeAttachment(attachment).status().attach_error().message();
}

api::List<std::string_view> volumes_in_use(corev1::Node node) {
  return node.status().volumes_in_use();
}

Object attachment(const std::string& name, const std::string& node, const Object& volume) {
  api::Draft<storagev1::VolumeAttachment> out;
  out.set_kind();
  out.metadata().name().set(name);
  out.spec().attacher().set(corev1::PersistentVolume(volume).spec().csi().driver());
  out.spec().node_name().set(node);
  out.spec().source().persistent_volume_name().set(volume.name());
  return out.finish();
}

}  // namespace

AttachDetachController::AttachDetachController(Context& context_)
    : Controller(context_, "attachdetach-controller", 1),
      pods_(watch(kPods,
                  [this](const Object& before, const Object& after) { return pod_changed(before, after); })),
      claims_(watch(kClaims,
                    [this](const Object& before, const Object& after) {
                      const bool bound = after && fully_bound(after) && (!before || !fully_bound(before));
                      return bound ? nodes_of_claim(after) : Keys();
                    })),
      volumes_(watch(kVolumes,
                     [this](const Object& before, const Object& after) {
                       const bool same_claim = before && after &&
                                               corev1::PersistentVolume(before).spec().claim_ref().uid() ==
                                                   corev1::PersistentVolume(after).spec().claim_ref().uid();
                       return after && !same_claim && corev1::PersistentVolume(after).spec().csi()
                                  ? nodes_of_volume(after)
                                  : Keys();
                     })),
      drivers_(watch(kDrivers,
                     [this](const Object& before, const Object& after) {
                       Keys keys;  // attachRequired is immutable, and true without an object
                       if (!before || !after)
                         for (const auto& node : nodes_.all()) keys.push_back(node.key());
                       return keys;
                     })),
      attachments_(watch(
          kAttachments,
          [this](const Object& before, const Object& after) { return attachment_changed(before, after); })),
      nodes_(watch(api::resources::kNodes, [this](const Object& before, const Object& after) {
        return node_changed(before, after);
      })) {
  context().informers.indexed(kPods, kByNode, node_index);
  context().informers.indexed(kPods, kByClaim, pod_claims);
  context().informers.indexed(kAttachments, kAttachedTo, attachment_index);
  context().informers.indexed(kAttachments, kAttachmentsOfVolume, attached_volume_index);
  context().informers.indexed(kVolumes, kByUniqueName, unique_name_index);
}

Controller::Keys AttachDetachController::pod_changed(const Object& before, const Object& after) {
  const auto& pod = after ? after : before;
  if (pod_claims(pod).empty() && (!before || pod_claims(before).empty())) return {};
  if (before && after && before.uid() == after.uid() && node_index(before) == node_index(after) &&
      needs_volumes(before) == needs_volumes(after) &&
      deletion_confirmed(before) == deletion_confirmed(after))
    return {};
  Keys keys;
  for (const Object* version : {&before, &after})
    if (*version)
      for (auto& node : node_index(*version)) keys.emplace_back("", std::move(node));
  if (!after && !keys.empty() && !pod_finished(before) && !reports_use(nodes_.get(keys.front())))
    in_doubt_since_[keys.front().name] = clock().mono();
  return keys;
}

Controller::Keys AttachDetachController::node_changed(const Object& before, const Object& after) {
  if (!after) deleted_nodes_[std::string(before.name())] = before;
  if (before && after && !reports_use(before) && reports_use(after))
    in_doubt_since_[std::string(after.name())] = clock().mono();
  const bool same =
      before && after && volumes_in_use(before) == volumes_in_use(after) &&
      corev1::Node(before).status().volumes_attached() == corev1::Node(after).status().volumes_attached() &&
      api::is_ready_node(before) == api::is_ready_node(after) && reports_use(before) == reports_use(after) &&
      has_out_of_service_taint(before) == has_out_of_service_taint(after);
  return same ? Keys() : self(before, after);
}

Controller::Keys AttachDetachController::attachment_changed(const Object& before, const Object& after) {
  const auto& one = after ? after : before;
  const std::string name(one.name());
  std::erase_if(unseen_, [&](const auto& entry) { return entry.second == name; });
  if (!after) {
    unwanted_since_.erase(name);
    unreported_.erase(name);
  } else if (before && attached(after) && !attached(before)) {
    unreported_[name] = "";
  } else if (!attach_error(after).empty() && attach_error(after) != attach_error(before)) {
    unreported_[name] = attach_error(after);
  } else if (before && attached(before) == attached(after) && before.deleting() == after.deleting()) {
    return Keys();
  }
  const auto volume = volume_of(one);
  Keys keys = after || !volume ? Keys() : nodes_of_volume(volume);  // pods may wait for it on other nodes
  keys.emplace_back("", attachment_index(one).front());
  return keys;
}

Object AttachDetachController::volume_of(const Object& attachment) {
  return volumes_.get(api::Key("", attached_volume_index(attachment).front()));
}

Object AttachDetachController::last_known_node(const std::string& name) {
  const auto node = nodes_.get(api::Key("", name));
  const auto deleted = deleted_nodes_.find(name);
  return node || deleted == deleted_nodes_.end() ? node : deleted->second;
}

Controller::Keys AttachDetachController::nodes_of_volume(const Object& volume) {
  Keys keys;
  for (const auto& pod : pods_of_volume(volume))
    for (auto& node : node_index(pod)) keys.emplace_back("", std::move(node));
  return keys;
}

// Several PersistentVolumes may stand for one volume of a driver.
std::vector<Object> AttachDetachController::pods_of_volume(const Object& volume) {
  std::vector<Object> out;
  for (const auto& same : volumes_.by_index(kByUniqueName, unique_name_of(volume))) {
    const api::Key claim(std::string(corev1::PersistentVolume(same).spec().claim_ref().ns()),
                         std::string(corev1::PersistentVolume(same).spec().claim_ref().name()));
    for (const auto& pod : pods_.by_index(kByClaim, claim.str()))
      if (needs_volumes(pod)) out.push_back(pod);
  }
  return out;
}

Controller::Keys AttachDetachController::nodes_of_claim(const Object& claim) {
  Keys keys;
  for (const auto& pod : pods_.by_index(kByClaim, claim.key().str()))
    for (auto& node : node_index(pod)) keys.emplace_back("", std::move(node));
  return keys;
}

std::map<std::string, AttachDetachController::Use> AttachDetachController::wanted(const std::string& node) {
  std::map<std::string, Use> out;
  const auto node_object = last_known_node(node);
  // Without volumesInUse, only the deletion of a pod shows that its volumes are unmounted.
  const bool until_deleted = !reports_use(node_object) && !has_out_of_service_taint(node_object);
  for (const auto& pod : pods_.by_index(kByNode, node)) {
    if (!needs_volumes(pod) && (!until_deleted || deletion_confirmed(pod))) continue;
    for (const auto source : corev1::Pod(pod).spec().volumes()) {
      const auto claim = claims_.get(api::Key(std::string(pod.ns()), claim_of_volume(pod.name(), source)));
      if (!claim || !fully_bound(claim)) continue;
      if (source.ephemeral() && !controlled_by(claim, pod.uid())) continue;
      const auto volume =
          volumes_.get(api::Key("", std::string(corev1::PersistentVolumeClaim(claim).spec().volume_name())));
      const std::string driver(corev1::PersistentVolume(volume).spec().csi().driver());
      if (driver.empty()) continue;
      const auto about = drivers_.get(api::Key("", driver));
      if (about && !storagev1::CSIDriver(about).spec().attach_required().value_or(true)) continue;
      const bool misbound = corev1::PersistentVolume(volume).spec().claim_ref().uid() != claim.uid();
      if (misbound && !until_deleted) continue;
      const std::string handle(corev1::PersistentVolume(volume).spec().csi().volume_handle());
      Use& use = out[client::attachment_name(handle, driver, node)];
      use.volume = volume;
      if (needs_volumes(pod) && !misbound) use.pods.push_back(pod);
    }
  }
  return out;
}

// Others may make VolumeAttachments too; ours are known by their names.
bool AttachDetachController::made_here(const Object& present) {
  const auto spec = storagev1::VolumeAttachment(present).spec();
  const auto volume = volumes_.get(api::Key("", std::string(spec.source().persistent_volume_name())));
  if (!volume) return false;  // a volume is held by its driver's attacher while it is attached
  return present.name() ==
         client::attachment_name(std::string(corev1::PersistentVolume(volume).spec().csi().volume_handle()),
                                 std::string(spec.attacher()), std::string(spec.node_name()));
}

// `node` is the latest version that is known, also of a deleted node.
AttachDetachController::Detach AttachDetachController::may_detach(const Object& attachment,
                                                                  const Object& node) {
  const api::Key key("", attachment_index(attachment).front());
  const auto now = clock().mono();
  const auto waited = now - unwanted_since_.try_emplace(std::string(attachment.name()), now).first->second;
  const bool ready = nodes_.get(key) && api::is_ready_node(node);

  const auto volume = volume_of(attachment);
  if (!volume) return Detach::kWait;
  bool mounted = volumes_in_use(node).contains(unique_name_of(volume));
  const auto doubt = in_doubt_since_.find(key.name);
  const rt::Duration left =
      doubt == in_doubt_since_.end() ? rt::Duration(0) : doubt->second + kProofOfLife - now;
  if (left > rt::Duration(0)) enqueue_after(key, left);
  mounted = mounted || left > rt::Duration(0) || (!reports_use(node) && !ready);
  if (!mounted) return Detach::kUnmounted;
  if (has_out_of_service_taint(node) || (!ready && waited >= kMaxWaitForUnmount)) return Detach::kForced;
  if (waited < kMaxWaitForUnmount) enqueue_after(key, kMaxWaitForUnmount - waited);
  return Detach::kWait;
}

rt::Task<Result<void>> AttachDetachController::reconcile(api::Key key) {
  const auto volumes = wanted(key.name);
  const auto attachments = attachments_.by_index(kAttachedTo, key.name);
  if (attachments.empty()) in_doubt_since_.erase(key.name);
  if (attachments.empty() || nodes_.get(key)) deleted_nodes_.erase(key.name);
  std::vector<Object> leaving;
  for (const auto& present : attachments) {
    if (const auto use = volumes.find(std::string(present.name())); use != volumes.end()) {
      unwanted_since_.erase(use->first);
      report_progress(present, use->second);
    } else if (!present.deleting() && made_here(present) &&
               may_detach(present, last_known_node(key.name)) != Detach::kWait) {
      leaving.push_back(present);
    }
  }
  Result<void> out = co_await tell_node(key, leaving);
  if (out.ok() && !leaving.empty()) out = co_await detach(key, leaving);
  for (const auto& [name, use] : volumes) {
    if (use.pods.empty()) continue;
    if (attachments_.get(api::Key("", name))) continue;  // also one that is leaving: its end brings us back
    auto done = co_await attach(name, key.name, use);
    if (out.ok()) out = std::move(done);
  }
  co_return out;
}

// The volumes have left status.volumesAttached, so the kubelet starts no further mount. The node is read from
// the server, because the cache may lack a mount that started just before.
rt::Task<Result<void>> AttachDetachController::detach(api::Key key, const std::vector<Object>& leaving) {
  const auto live = co_await client().get(api::resources::kNodes, key);
  if (!live.ok() && !live.error().is(Reason::kNotFound)) co_return live.error();
  const Object node = live.ok() ? *live : last_known_node(key.name);
  for (const auto& present : leaving) {
    const Detach verdict = may_detach(present, node);
    if (verdict == Detach::kWait) continue;
    client::DeleteOptions options;
    options.uid = present.uid();
    auto gone = co_await client().remove(kAttachments, present.key(), std::move(options));
    if (!gone.ok() && !gone.error().is(Reason::kNotFound)) co_return std::move(gone).error();
    if (const auto volume = volume_of(present); volume && verdict == Detach::kForced)
      event(volume, "Warning", "ForcedDetach",
            fmt::format("Detaching the volume from node {}, which is {} and has not confirmed the unmount",
                        key.name, has_out_of_service_taint(node) ? "out of service" : "not ready"));
  }
  co_return ok();
}

void AttachDetachController::report_progress(const Object& attachment, const Use& use) {
  const auto news = unreported_.extract(std::string(attachment.name()));
  if (news.empty()) return;
  const std::string& error = news.mapped();
  for (const auto& pod : use.pods) {
    if (error.empty())
      event(pod, "Normal", "SuccessfulAttachVolume",
            fmt::format("AttachVolume.Attach succeeded for volume \"{}\"", use.volume.name()));
    else
      event(pod, "Warning", "FailedAttachVolume",
            fmt::format("AttachVolume.Attach failed for volume \"{}\" : {}", use.volume.name(), error));
  }
}

// An attachment holds the volume until its object is gone, also while it is pending or being deleted.
rt::Task<Result<bool>> AttachDetachController::attached_elsewhere(Object volume, std::string name,
                                                                  std::string node) {
  const std::string unique_name = unique_name_of(volume);
  if (const auto found = unseen_.find(unique_name); found != unseen_.end() && found->second != name) {
    const api::Key key("", found->second);
    const auto live = co_await client().get(kAttachments, key);
    if (live.ok()) co_return true;
    if (!live.error().is(Reason::kNotFound)) co_return live.error();
  }
  for (const auto& same : volumes_.by_index(kByUniqueName, unique_name))
    for (const auto& present : attachments_.by_index(kAttachmentsOfVolume, std::string(same.name())))
      if (storagev1::VolumeAttachment(present).spec().node_name() != node) co_return true;
  co_return false;
}

void AttachDetachController::report_multi_attach(const Use& use, const std::string& node) {
  auto holders = pods_of_volume(use.volume);
  const std::string driver(corev1::PersistentVolume(use.volume).spec().csi().driver()),
      handle(corev1::PersistentVolume(use.volume).spec().csi().volume_handle());
  std::erase_if(holders, [&](const Object& pod) {
    const std::string other(corev1::Pod(pod).spec().node_name());
    return !attachments_.get(api::Key("", client::attachment_name(handle, driver, other)));
  });
  for (const auto& pod : use.pods)
    event(pod, "Warning", "FailedAttachVolume", multi_attach_message(use.volume, pod, holders));
  enqueue_after(api::Key("", node), kMultiAttachRetry);
}

rt::Task<Result<void>> AttachDetachController::attach(std::string name, std::string node, Use use) {
  if (!allows_multi_attach(use.volume)) {
    MK_CO_ASSIGN(const bool taken, co_await attached_elsewhere(use.volume, name, node));
    if (taken) {
      report_multi_attach(use, node);
      co_return ok();
    }
    unseen_[unique_name_of(use.volume)] = name;
  }
  Object object = attachment(name, node, use.volume);
  auto made = co_await client().create(kAttachments, "", std::move(object), client::WriteOptions());
  if (!made.ok() && !made.error().is(Reason::kAlreadyExists)) co_return std::move(made).error();
  co_return ok();
}

// The node's status lists what is attached. Its kubelet may not watch VolumeAttachments, but hears of this.
rt::Task<Result<void>> AttachDetachController::tell_node(api::Key key, const std::vector<Object>& leaving) {
  const auto node = nodes_.get(key);
  if (!node) co_return ok();
  std::set<std::string> names;
  for (const auto& present : attachments_.by_index(kAttachedTo, key.name)) {
    const auto volume = volume_of(present);
    const auto is_this = [&present](const Object& other) { return other.name() == present.name(); };
    if (!attached(present) || !volume || present.deleting() ||
        std::any_of(leaving.begin(), leaving.end(), is_this))
      continue;
    names.insert(unique_name_of(volume));
  }
  api::Draft<corev1::Node> draft;
  const auto list = draft.status().volumes_attached();
  if (names.empty()) list.set_null();
  for (const auto& name : names) {
    const auto entry = list.append();
    entry.name().set(name);
    entry.device_path().set("");
  }
  const Object change = draft.finish();
  if (leaving.empty() &&
      corev1::Node(change).status().volumes_attached() == corev1::Node(node).status().volumes_attached())
    co_return ok();
  co_return client::ignore_not_found(co_await client().patch(api::resources::kNodes, key, "status",
                                                             client::PatchType::kMerge, draft.patch(),
                                                             client::WriteOptions()));
}

}  // namespace mk::controller

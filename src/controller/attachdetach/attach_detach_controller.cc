#include "attachdetach/attach_detach_controller.h"

#include <algorithm>
#include <set>

#include "attachdetach/multi_attach.h"
#include "kit/objects.h"
#include "mk/api/resource.h"
#include "mk/api/volume_matching.h"
#include "mk/client/attachment.h"

namespace mk::controller {

using api::Json;
using api::Object;
using namespace api::volume;
using api::resources::kPods;

namespace {

const api::Gvr kDrivers{"storage.k8s.io", "v1", "csidrivers"};
const api::Gvr kAttachments{"storage.k8s.io", "v1", "volumeattachments"};
const std::string kPodsByNode = "pods-by-node", kByClaim = "pods-by-claim", kAttachedTo = "attached-to",
                  kAttachmentsOfVolume = "attachments-by-volume", kByUniqueName = "volumes-by-unique-name";
constexpr auto kMultiAttachRetry = std::chrono::minutes(1);

std::vector<std::string> node_index(const Object& pod) {
  const auto node = api::str(pod.json(), "spec.nodeName");
  return node.empty() ? std::vector<std::string>() : std::vector<std::string>{std::string(node)};
}

std::vector<std::string> claim_index(const Object& pod) {
  std::vector<std::string> out;
  for (const auto& volume : api::list(pod.json(), "spec.volumes")) {
    const auto name = claim_of_volume(pod.name(), volume);
    if (!name.empty()) out.push_back(std::string(pod.ns()) + "/" + name);
  }
  return out;
}

std::vector<std::string> attachment_index(const Object& attachment) {
  return {std::string(api::str(attachment.json(), "spec.nodeName"))};
}

bool attached(const Object& attachment) {
  return api::flag(attachment.json(), "status.attached");
}

std::string unique_name_of(const Object& volume) {
  return client::unique_volume_name(std::string(api::str(volume.json(), "spec.csi.driver")),
                                    std::string(api::str(volume.json(), "spec.csi.volumeHandle")));
}

std::vector<std::string> unique_name_index(const Object& volume) {
  if (api::find(volume.json(), "spec.csi") == nullptr) return {};
  return {unique_name_of(volume)};
}

std::vector<std::string> attached_volume_index(const Object& attachment) {
  return {std::string(api::str(attachment.json(), "spec.source.persistentVolumeName"))};
}

// A pod that is being deleted keeps its volumes until its kubelet has unmounted them and confirmed the
// deletion.
bool needs_volumes(const Object& pod) {
  return !pod_finished(pod.json()) || api::num(pod.json(), "metadata.deletionGracePeriodSeconds") > 0;
}

const api::JsonArray& volumes_in_use(const Object& node) {
  static const api::JsonArray kNoVolumes;
  return node ? api::list(node.json(), "status.volumesInUse") : kNoVolumes;
}

Object attachment(const std::string& name, const std::string& node, const Object& volume) {
  Json out = api::JsonObject{{"apiVersion", "storage.k8s.io/v1"}, {"kind", "VolumeAttachment"}};
  api::set(out, "metadata.name", api::text(name));
  api::set(out, "spec.attacher", api::text(api::str(volume.json(), "spec.csi.driver")));
  api::set(out, "spec.nodeName", api::text(node));
  api::set(out, "spec.source.persistentVolumeName", api::text(volume.name()));
  return Object(std::move(out));
}

}  // namespace

AttachDetachController::AttachDetachController(Context& context_)
    : Controller(context_, "attachdetach-controller", 1),
      pods_(watch(kPods,
                  [](const Object& before, const Object& after) {
                    Keys keys;
                    const auto& pod = after ? after : before;
                    const bool moved = !before || !after || node_index(before) != node_index(after);
                    if ((moved || needs_volumes(before) != needs_volumes(after)) && !claim_index(pod).empty())
                      for (auto& node : node_index(pod)) keys.emplace_back("", std::move(node));
                    return keys;
                  })),
      claims_(watch(kClaims,
                    [this](const Object& before, const Object& after) {
                      const bool bound = after && fully_bound(after) && (!before || !fully_bound(before));
                      return bound ? nodes_of_claim(after) : Keys();
                    })),
      volumes_(cache(kVolumes)),
      drivers_(cache(kDrivers)),
      attachments_(watch(
          kAttachments,
          [this](const Object& before, const Object& after) { return attachment_changed(before, after); })),
      nodes_(watch(api::resources::kNodes, [](const Object& before, const Object& after) {
        return volumes_in_use(before) != volumes_in_use(after) ? self(before, after) : Keys();
      })) {
  context().informers.indexed(kPods, kPodsByNode, node_index);
  context().informers.indexed(kPods, kByClaim, claim_index);
  context().informers.indexed(kAttachments, kAttachedTo, attachment_index);
  context().informers.indexed(kAttachments, kAttachmentsOfVolume, attached_volume_index);
  context().informers.indexed(kVolumes, kByUniqueName, unique_name_index);
}

Controller::Keys AttachDetachController::attachment_changed(const Object& before, const Object& after) {
  const auto& one = after ? after : before;
  std::erase_if(unseen_, [&](const auto& entry) { return entry.second == one.name(); });
  if (before && after && attached(before) == attached(after)) return Keys();
  Keys keys{api::Key("", attachment_index(one).front())};
  const auto volume = volumes_.get(api::Key("", attached_volume_index(one).front()));
  if (after || !volume) return keys;
  for (const auto& pod : pods_of_volume(volume))  // they may wait for the volume on other nodes
    for (auto& node : node_index(pod)) keys.emplace_back("", std::move(node));
  return keys;
}

// Several PersistentVolumes may stand for one volume of a driver.
std::vector<Object> AttachDetachController::pods_of_volume(const Object& volume) {
  std::vector<Object> out;
  for (const auto& same : volumes_.by_index(kByUniqueName, unique_name_of(volume))) {
    const api::Key claim(std::string(api::str(same.json(), "spec.claimRef.namespace")),
                         std::string(api::str(same.json(), "spec.claimRef.name")));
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
  const auto node_object = nodes_.get(api::Key("", node));
  const auto& mounted = volumes_in_use(node_object);
  for (const auto& pod : pods_.by_index(kPodsByNode, node)) {
    for (const auto& name : claim_index(pod)) {
      const auto slash = name.find('/');
      const auto claim = claims_.get(api::Key(name.substr(0, slash), name.substr(slash + 1)));
      if (!claim || !fully_bound(claim)) continue;
      const auto volume = volumes_.get(api::Key("", std::string(api::str(claim.json(), "spec.volumeName"))));
      const std::string driver(volume ? api::str(volume.json(), "spec.csi.driver") : "");
      if (driver.empty()) continue;
      const auto about = drivers_.get(api::Key("", driver));
      if (about && !api::flag(about.json(), "spec.attachRequired", true)) continue;
      const std::string handle(api::str(volume.json(), "spec.csi.volumeHandle"));
      // A pod's phase is final before its volumes are unmounted.
      const bool is_mounted =
          std::find(mounted.begin(), mounted.end(), api::text(unique_name_of(volume))) != mounted.end();
      if (!needs_volumes(pod) && !is_mounted) continue;
      Use& use = out[client::attachment_name(handle, driver, node)];
      use.volume = volume;
      if (!pod_finished(pod.json())) use.pods.push_back(pod);
    }
  }
  return out;
}

// Others may make VolumeAttachments too; ours are known by their names.
bool AttachDetachController::made_here(const Object& present) {
  const Json& spec = *api::find(present.json(), "spec");
  const auto volume = volumes_.get(api::Key("", std::string(api::str(spec, "source.persistentVolumeName"))));
  if (!volume) return false;  // a volume is held by its driver's attacher while it is attached
  return present.name() ==
         client::attachment_name(std::string(api::str(volume.json(), "spec.csi.volumeHandle")),
                                 std::string(api::str(spec, "attacher")),
                                 std::string(api::str(spec, "nodeName")));
}

rt::Task<Result<void>> AttachDetachController::reconcile(api::Key key) {
  const auto volumes = wanted(key.name);
  for (const auto& present : attachments_.by_index(kAttachedTo, key.name)) {
    if (volumes.count(std::string(present.name())) != 0 || present.deleting() || !made_here(present))
      continue;
    client::DeleteOptions options;
    options.uid = present.uid();
    auto gone = co_await client().remove(kAttachments, present.key(), std::move(options));
    if (!gone.ok() && !gone.error().is(Reason::kNotFound)) co_return std::move(gone).error();
  }
  for (const auto& [name, use] : volumes) {
    if (use.pods.empty()) continue;
    if (attachments_.get(api::Key("", name))) continue;  // also one that is leaving: its end brings us back
    MK_CO_TRY(co_await attach(name, key.name, use));
  }
  co_return co_await tell_node(key);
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
      if (api::str(present.json(), "spec.nodeName") != node) co_return true;
  co_return false;
}

void AttachDetachController::report_multi_attach(const Use& use, const std::string& node) {
  auto holders = pods_of_volume(use.volume);
  const std::string driver(use.volume.text_at("spec.csi.driver")),
      handle(use.volume.text_at("spec.csi.volumeHandle"));
  std::erase_if(holders, [&](const Object& pod) {
    const std::string other(pod.text_at("spec.nodeName"));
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
rt::Task<Result<void>> AttachDetachController::tell_node(api::Key key) {
  const auto node = nodes_.get(key);
  if (!node) co_return ok();
  std::set<std::string> names;
  for (const auto& present : attachments_.by_index(kAttachedTo, key.name)) {
    const std::string name(api::str(present.json(), "spec.source.persistentVolumeName"));
    const auto volume = volumes_.get(api::Key("", name));
    if (!attached(present) || !volume) continue;
    names.insert(unique_name_of(volume));
  }
  api::JsonArray list;
  for (const auto& name : names)
    list.push_back(api::JsonObject{{"name", api::text(name)}, {"devicePath", ""}});
  if (list == api::list(node.json(), "status.volumesAttached")) co_return ok();
  Json change = api::JsonObject();
  api::set(change, "status.volumesAttached", list.empty() ? Json() : Json(std::move(list)));
  auto told = co_await client().patch(api::resources::kNodes, key, "status", client::PatchType::kMerge,
                                      std::move(change), client::WriteOptions());
  if (told.ok() || told.error().is(Reason::kNotFound)) co_return ok();
  co_return std::move(told).error();
}

}  // namespace mk::controller

#include "volumes/book.h"

#include <fmt/format.h>

#include <algorithm>

#include "mk/api/editors/corev1.h"
#include "mk/api/quantity.h"
#include "mk/api/views/storagev1.h"
#include "mk/api/volume_matching.h"

namespace mk::scheduler {

using api::Object;
using namespace api::volume;

namespace {

const std::string kByClass = "class", kByClaim = "claim";
constexpr auto kBindTimeout = std::chrono::minutes(10);

std::vector<NodeTerm> terms_of(corev1::PersistentVolume volume) {
  return api::parse_node_terms(volume.spec().node_affinity().required());
}

std::string volume_name_of(corev1::PersistentVolumeClaim claim) {
  return std::string(claim.spec().volume_name());
}

bool on_node(const std::vector<NodeTerm>& terms, const NodeInfo& node) {
  return terms.empty() || api::any_term_matches(terms, node.labels, node.name);
}

// allowedTopologies: each entry is a term whose expressions say In.
std::vector<NodeTerm> topologies_of(api::storagev1::StorageClass storage_class) {
  std::vector<NodeTerm> out;
  for (const auto entry : storage_class.allowed_topologies()) {
    NodeTerm term;
    for (const auto expression : entry.match_label_expressions())
      term.labels.push_back(
          {std::string(expression.key()), api::LabelSelector::Op::kIn, api::to_strings(expression.values())});
    out.push_back(std::move(term));
  }
  return out;
}

void add_volume(corev1::PersistentVolume volume, std::set<DriverVolume>& out) {
  if (const auto csi = volume.spec().csi(); !csi.driver().empty())
    out.insert({std::string(csi.driver()), std::string(csi.volume_handle())});
}

bool has_room(const OpenClaim& open, const NodeInfo& node) {
  return !open.room ||
         std::any_of(open.room->begin(), open.room->end(),
                     [&node](const api::LabelSelector& nodes) { return nodes.matches(node.labels); });
}

api::Quantity size_of(const OpenClaim& open) {
  return corev1::PersistentVolumeClaim(open.claim)
      .spec()
      .resources()
      .requests()["storage"]
      .value_or(api::Quantity());
}

}  // namespace

VolumeBook::VolumeBook(client::Client& client, rt::Clock& clock, rt::Random& random)
    : client_(client),
      clock_(clock),
      claims_(client, clock, random, kClaims, "", client::ListOptions()),
      volumes_(client, clock, random, kVolumes, "", client::ListOptions()),
      classes_(client, clock, random, kClasses, "", client::ListOptions()),
      drivers_(client, clock, random) {
  volumes_.add_index(kByClass, [](const Object& volume) { return std::vector{class_of(volume)}; });
  volumes_.add_index(kByClaim, [](const Object& volume) { return std::vector{reserved_for(volume)}; });
  for (auto* informer : {&claims_, &volumes_, &classes_}) {
    informer->on_change([this](const Object&, const Object&) {
      event_.notify_all();
      if (changed_) changed_();
    });
  }
  drivers_.on_change([this] {
    if (changed_) changed_();
  });
}

void VolumeBook::start(rt::Group& group) {
  for (auto* informer : {&claims_, &volumes_, &classes_}) informer->start(group);
  drivers_.start(group);
}

rt::Task<> VolumeBook::wait_synced() {
  for (auto* informer : {&claims_, &volumes_, &classes_}) co_await informer->wait_synced();
  co_await drivers_.wait_synced();
}

// --- reading --------------------------------------------------------------------------------------------

Status VolumeBook::read(const PodInfo& pod, PodClaims& out) const {
  for (const auto& volume : pod.claims) {
    auto status = read_claim(pod, volume, out);
    if (!status.ok()) return status;
  }
  // Small ones first, so that a large volume is left for whoever needs it.
  std::stable_sort(out.open.begin(), out.open.end(),
                   [](const OpenClaim& a, const OpenClaim& b) { return size_of(a) < size_of(b); });
  return Status::success();
}

Status VolumeBook::read_claim(const PodInfo& pod, const PodVolume& wanted, PodClaims& out) const {
  const auto claim = claims_.get(api::Key(pod.key.ns, wanted.claim));
  if (!claim)
    return Status::unresolvable(
        wanted.ephemeral
            ? fmt::format(
                  "waiting for ephemeral volume controller to create the persistentvolumeclaim \"{}\"",
                  wanted.claim)
            : fmt::format("persistentvolumeclaim \"{}\" not found", wanted.claim));
  if (wanted.ephemeral) {
    const auto owner = api::controller_of(corev1::PersistentVolumeClaim(claim).metadata());
    if (!owner || owner.uid() != pod.uid)
      return Status::unresolvable(fmt::format("PVC {} was not created for pod {} (pod is not owner)",
                                              claim.key().str(), pod.key.str()));
  }
  if (claim.deleting())
    return Status::unresolvable(fmt::format("persistentvolumeclaim \"{}\" is being deleted", wanted.claim));
  const std::string volume_name = volume_name_of(claim);
  if (corev1::PersistentVolumeClaim(claim).status().phase() == corev1::PersistentVolumeClaimPhase::kLost)
    return Status::unresolvable(
        fmt::format("persistentvolumeclaim \"{}\" bound to non-existent persistentvolume \"{}\"",
                    wanted.claim, volume_name));
  if (fully_bound(claim)) {
    const auto volume = volumes_.get(api::Key("", volume_name));
    if (volume) {
      out.bound.emplace_back(volume, terms_of(volume));
    } else {
      out.volume_missing = true;
    }
    return Status::success();
  }
  const auto storage_class = classes_.get(api::Key("", class_of(claim)));
  const bool waits = api::storagev1::StorageClass(storage_class).volume_binding_mode() ==
                     api::storagev1::VolumeBindingMode::kWaitForFirstConsumer;
  if (!waits || !volume_name.empty())
    return Status::unresolvable("pod has unbound immediate PersistentVolumeClaims");
  out.open.push_back(open_claim(claim, storage_class));
  return Status::success();
}

OpenClaim VolumeBook::open_claim(const Object& claim, const Object& storage_class) const {
  OpenClaim open;
  open.claim = claim;
  const std::string uid(claim.uid());
  const auto promised_node = promised_nodes_.find(uid);
  open.node = promised_node != promised_nodes_.end() ? promised_node->second
                                                     : std::string(claim.annotation(kSelectedNode));
  open.can_be_made =
      api::storagev1::StorageClass(storage_class).provisioner() != "kubernetes.io/no-provisioner";
  open.topologies = topologies_of(storage_class);
  if (!open.node.empty()) return open;
  auto fitting = candidates(claim, volumes_.by_index(kByClaim, claim.key().str()));
  if (fitting.empty()) {
    fitting = candidates(claim, volumes_.by_index(kByClass, class_of(claim)));
  } else {
    open.can_be_made = false;  // what is kept for the claim is never passed over for an empty one
  }
  if (open.can_be_made) open.room = drivers_.room(storage_class, size_of(open));
  for (auto& volume : fitting) {
    const auto promised = promised_volumes_.find(std::string(volume.name()));
    const bool mine = promised != promised_volumes_.end() && promised->second == uid;
    if (promised != promised_volumes_.end() && !mine) continue;
    if (mine) {
      open.fit.clear();
      open.fit_nodes.clear();
    }
    open.fit_nodes.push_back(terms_of(volume));
    open.fit.push_back(std::move(volume));
    if (!mine) continue;
    open.can_be_made = false;  // another pod that uses the claim has decided
    break;
  }
  return open;
}

void VolumeBook::add_volumes(const PodInfo& pod, std::set<DriverVolume>& out) const {
  for (const auto& wanted : pod.claims) {
    const api::Key key(pod.key.ns, wanted.claim);
    const auto claim = claims_.get(key);
    if (!claim) continue;
    const std::string name = volume_name_of(claim);
    if (const auto volume = name.empty() ? Object() : volumes_.get(api::Key("", name))) {
      add_volume(volume, out);
    } else if (const auto storage_class = classes_.get(api::Key("", class_of(claim)))) {
      out.insert(
          {std::string(api::storagev1::StorageClass(storage_class).provisioner()), "claim " + key.str()});
    }
  }
}

std::set<DriverVolume> VolumeBook::volumes_on(const NodeInfo& node) const {
  std::set<DriverVolume> out;
  for (const auto& pod : node.pods) add_volumes(*pod, out);
  for (const auto& attachment : drivers_.attachments(node.name)) {
    const std::string name(
        api::storagev1::VolumeAttachment(attachment).spec().source().persistent_volume_name());
    if (const auto volume = volumes_.get(api::Key("", name))) add_volume(volume, out);
  }
  return out;
}

Status VolumeBook::choose(const PodClaims& claims, const NodeInfo& node, std::vector<ClaimChoice>& out) {
  std::set<std::string_view> taken;
  for (const auto& open : claims.open) {
    ClaimChoice choice;
    choice.claim = open.claim;
    for (std::size_t i = 0; i < open.fit.size() && !choice.volume; ++i) {
      if (taken.count(open.fit[i].name()) == 0 && on_node(open.fit_nodes[i], node))
        choice.volume = open.fit[i];
    }
    const bool makeable =
        open.can_be_made && on_node(open.topologies, node) && (open.node.empty() || open.node == node.name);
    if (choice.volume) {
      taken.insert(choice.volume.name());
    } else if (!makeable) {
      return Status::unresolvable("node(s) didn't find available persistent volumes to bind");
    } else if (!has_room(open, node)) {
      return Status::unresolvable("node(s) did not have enough free storage");
    }
    out.push_back(std::move(choice));
  }
  return Status::success();
}

// --- promises -------------------------------------------------------------------------------------------

void VolumeBook::promise(const PodInfo& pod, const NodeInfo& node, std::vector<ClaimChoice> choices) {
  release(pod.uid);
  for (const auto& choice : choices) {
    const std::string claim(choice.claim.uid());
    if (choice.volume) {
      promised_volumes_[std::string(choice.volume.name())] = claim;
    } else {
      promised_nodes_[claim] = node.name;
    }
  }
  promises_[pod.uid] = Promise{node.name, node.labels, std::move(choices)};
}

// A claim that two pods share stays promised while one of them is on its way: what the other forgets is
// found in the API again, as writing comes first.
void VolumeBook::release(const std::string& uid) {
  const auto found = promises_.find(uid);
  if (found == promises_.end()) return;
  for (const auto& choice : found->second.choices) {
    if (choice.volume) promised_volumes_.erase(std::string(choice.volume.name()));
    promised_nodes_.erase(std::string(choice.claim.uid()));
  }
  promises_.erase(found);
  event_.notify_all();
}

rt::Task<Result<void>> VolumeBook::carry_out(PodPtr pod) {
  const auto found = promises_.find(pod->uid);
  if (found == promises_.end()) co_return ok();
  const Promise promise = found->second;
  for (const auto& choice : promise.choices) MK_CO_TRY(co_await write(choice, promise.node));
  const auto deadline = clock_.mono() + kBindTimeout;
  while (true) {
    std::size_t bound = 0;
    for (const auto& choice : promise.choices) {
      MK_CO_ASSIGN(const bool done, settled(choice, promise));
      if (done) ++bound;
    }
    if (bound == promise.choices.size()) co_return ok();
    if (!promised(pod->uid)) co_return Error(Reason::kNotFound, "the pod is gone");
    if (clock_.mono() >= deadline) co_return Error(Reason::kTimeout, "timed out waiting for the condition");
    co_await rt::race(event_.wait(), clock_.sleep_until(deadline));
  }
}

rt::Task<Result<void>> VolumeBook::write(ClaimChoice choice, std::string node) {
  if (choice.volume) {
    const corev1::PersistentVolume volume(choice.volume);
    if (refers_to(choice.volume, choice.claim) && !volume.spec().claim_ref().uid().empty()) co_return ok();

    api::Draft reserved(volume);
    set_claim_reference(reserved.spec().claim_ref(), choice.claim);
    if (!volume.spec().claim_ref()) reserved.metadata().annotations()[kBoundByController].set("yes");
    auto done = co_await client_.update(kVolumes, reserved.finish(), "", client::WriteOptions());
    if (!done.ok()) co_return std::move(done).error();
    co_return ok();
  }
  if (choice.claim.annotation(kSelectedNode) == node) co_return ok();
  api::Draft<corev1::PersistentVolumeClaim> selected(choice.claim);
  selected.metadata().annotations()[kSelectedNode].set(node);
  auto done = co_await client_.update(kClaims, selected.finish(), "", client::WriteOptions());
  if (!done.ok()) co_return std::move(done).error();
  co_return ok();
}

Result<bool> VolumeBook::settled(const ClaimChoice& choice, const Promise& promise) const {
  const std::string& node = promise.node;
  const auto name = choice.claim.key();
  const auto claim = claims_.get(name);
  if (!claim || claim.uid() != choice.claim.uid())
    return Error(Reason::kConflict, fmt::format("error getting PVC {}: it is gone", name.str()));
  if (fully_bound(claim)) {
    const std::string bound_to = volume_name_of(claim);
    if (choice.volume && bound_to != choice.volume.name())
      return Error(Reason::kConflict, fmt::format("claim {} was bound to another volume", name.str()));
    // A provisioner may have ignored the selected node.
    const auto volume = volumes_.get(api::Key("", bound_to));
    if (!volume) return false;
    const auto terms = terms_of(volume);
    if (terms.empty() || api::any_term_matches(terms, promise.node_labels, node)) return true;
    return Error(Reason::kConflict,
                 fmt::format("pv \"{}\" node affinity doesn't match node \"{}\"", bound_to, node));
  }
  if (choice.volume) {
    const auto volume = volumes_.get(choice.volume.key());
    if (!volume ||
        (volume.resource_version() != choice.volume.resource_version() && !refers_to(volume, claim)))
      return Error(Reason::kConflict, fmt::format("pv \"{}\" is no longer reserved for claim {}",
                                                  choice.volume.name(), name.str()));
  }
  // Our own write may not have come back yet: only a newer claim can say that it was taken back.
  const bool newer = claim.resource_version() != choice.claim.resource_version();
  if (!choice.volume && newer && claim.annotation(kSelectedNode) != node)
    return Error(Reason::kConflict,
                 fmt::format("provisioning failed for PVC \"{}\": another node is to be chosen", name.name));
  return false;
}

}  // namespace mk::scheduler

#include "devices/book.h"

#include <fmt/format.h>

#include <algorithm>

#include "devices/binding.h"
#include "mk/api/editors/corev1.h"
#include "mk/api/editors/resourcev1.h"
#include "mk/api/resource.h"
#include "mk/base/log.h"

namespace mk::scheduler {

using api::Object;
using namespace api::dra;

namespace {

constexpr Log kLog("scheduler");
constexpr int kWriteTries = 5;
constexpr auto kShownWithin = std::chrono::seconds(10);
constexpr auto kLookAgain = std::chrono::seconds(10);

using ClaimDraft = api::Draft<resourcev1::ResourceClaim>;

bool is_allocated(resourcev1::ResourceClaim claim) {
  return static_cast<bool>(claim.status().allocation());
}

std::vector<NodeTerm> nodes_of(resourcev1::ResourceClaim claim) {
  return api::parse_node_terms(claim.status().allocation().node_selector());
}

// A promise for a claim that is still to be made.
std::string extended_of(const std::string& pod_uid) {
  return "extended resources of " + pod_uid;
}

}  // namespace

DeviceBook::DeviceBook(client::Client& client, rt::Clock& clock, rt::Random& random)
    : client_(client),
      clock_(clock),
      claims_(client, clock, random, kResourceClaims, "", client::ListOptions()),
      slices_(client, clock, random, kSlices, "", client::ListOptions()),
      classes_(client, clock, random, kDeviceClasses, "", client::ListOptions()),
      taint_rules_(client, clock, random, kTaintRules, "", client::ListOptions()) {
  for (auto* informer : {&claims_, &slices_, &classes_, &taint_rules_}) {
    informer->on_change([this](const Object&, const Object&) {
      event_.notify_all();
      if (changed_) changed_();
    });
  }
}

void DeviceBook::start(rt::Group& group) {
  for (auto* informer : {&claims_, &slices_, &classes_, &taint_rules_}) informer->start(group);
}

// Not for the rules: a role for schedulers that is kept by hand since an earlier release may not know them.
rt::Task<> DeviceBook::wait_synced() {
  for (auto* informer : {&claims_, &slices_, &classes_}) co_await informer->wait_synced();
}

// --- deciding -------------------------------------------------------------------------------------------

Status DeviceBook::read(const PodInfo& pod, PodDevices& out) const {
  const Object object = pod.object.open();
  for (const PodClaim& wanted : pod.devices) {
    const Object claim = claims_.get(api::Key(pod.key.ns, wanted.claim));
    if (!claim) return Status::unresolvable(fmt::format("resourceclaim \"{}\" not found", wanted.claim));
    if (claim.deleting())
      return Status::unresolvable(fmt::format("resourceclaim \"{}\" is being deleted", wanted.claim));
    if (wanted.must_own)
      if (const auto owned = check_owner(object, claim); !owned.ok())
        return Status::unresolvable(owned.error().message());
    if (binding_of(claim, clock_.now()) == Binding::kFailed)
      return Status::unresolvable(
          fmt::format("the devices of resourceclaim \"{}\" cannot be attached", wanted.claim));
    if (is_allocated(claim)) {
      out.allocated.push_back(nodes_of(claim));
    } else if (promises_.contains(std::string(claim.uid()))) {
      return Status::unresolvable(
          fmt::format("resource claim {} is in the process of being allocated", claim.key().str()));
    } else {
      out.open.push_back(claim);
    }
  }
  const bool has_extended = std::any_of(pod.devices.begin(), pod.devices.end(),
                                        [](const PodClaim& claim) { return claim.name.empty(); });
  if (!has_extended)
    for (const auto& [resource, amount] : pod.traits->requests.extended)
      if (auto device_class = class_for_resource(classes_.all(), resource);
          amount > 0 && !device_class.empty())
        out.extended[resource] = std::move(device_class);
  if (out.open.empty() && out.extended.empty()) return Status::success();
  out.pod = object;
  auto taken = std::make_shared<TakenDevices>();
  for (const Object& claim : claims_.all()) {
    const auto promise = promises_.find(std::string(claim.uid()));
    if (const auto allocation = resourcev1::ResourceClaim(claim).status().allocation())
      taken->add(allocation);
    else if (promise != promises_.end())
      taken->add(promise->second.devices.result());
  }
  for (const auto& [uid, promise] : promises_)
    if (promise.devices.claim_uid.empty()) taken->add(promise.devices.result());
  out.taken = std::move(taken);
  out.pools = std::make_shared<const DevicePools>(slices_.all(), taint_rules_.all());
  return Status::success();
}

Status DeviceBook::choose(const PodDevices& devices, const NodeInfo& node, std::vector<ClaimedDevices>& out) {
  for (const auto& terms : devices.allocated)
    if (!terms.empty() && !api::any_term_matches(terms, node.labels, node.name))
      return Status::unresolvable("resourceclaim not available on the node");
  auto claims = devices.open;
  // What a device plugin of the node has is counted by NodeResourcesFit.
  auto extended = devices.extended;
  std::erase_if(extended, [&](const auto& entry) {
    const auto own = node.allocatable.extended.find(entry.first);
    return own != node.allocatable.extended.end() && own->second > 0;
  });
  ExtendedClaim more;
  if (!extended.empty()) {
    more = make_extended_claim(devices.pod, extended);
    claims.push_back(more.claim);
  }
  if (claims.empty()) return Status::success();
  const DeviceMarket market{*devices.pools, *devices.taken, selectors_,
                            [this](const std::string& name) { return classes_.get(api::Key("", name)); }};
  auto allocations = allocate_devices(market, node, claims);
  if (!allocations.ok()) return Status::broken(allocations.error().message());
  if (allocations->empty()) return Status::unresolvable("cannot allocate all claims");
  for (std::size_t i = 0; i < claims.size(); ++i)
    out.push_back({std::string(claims[i].uid()), std::move((*allocations)[i]), {}});
  if (more.claim) out.back().extended = std::move(more);
  return Status::success();
}

// --- promises -------------------------------------------------------------------------------------------

void DeviceBook::promise(const PodInfo& pod, std::vector<ClaimedDevices> devices) {
  reserving_pods_.insert(pod.uid);
  for (ClaimedDevices& each : devices) {
    const std::string key = each.claim_uid.empty() ? extended_of(pod.uid) : each.claim_uid;
    promises_[key] = Promise{pod.uid, std::move(each)};
  }
}

bool DeviceBook::promised(const std::string& uid) const {
  return std::any_of(promises_.begin(), promises_.end(),
                     [&](const auto& each) { return each.second.pod == uid; });
}

// What is being written stays promised until the watch shows it or it has failed.
void DeviceBook::release(const std::string& uid) {
  if (reserving_pods_.erase(uid) != 0) event_.notify_all();
  const auto before = promises_.size();
  for (auto it = promises_.begin(); it != promises_.end();) {
    if (it->second.pod != uid) {
      ++it;
    } else if (it->second.writing) {
      it->second.released = true;
      ++it;
    } else {
      it = promises_.erase(it);
    }
  }
  if (promises_.size() < before && changed_) changed_();
}

void DeviceBook::forget(const std::string& claim_uid) {
  const auto found = promises_.find(claim_uid);
  if (found == promises_.end()) return;
  found->second.writing = false;
  if (!found->second.released) return;
  promises_.erase(found);
  if (changed_) changed_();
}

rt::Task<Result<void>> DeviceBook::carry_out(PodPtr pod) {
  for (const PodClaim& wanted : pod->devices) {
    const api::Key key(pod->key.ns, wanted.claim);
    const Object claim = claims_.get(key);
    if (!claim) co_return Error(Reason::kNotFound, fmt::format("resourceclaim \"{}\" not found", key.name));
    if (!reserved_for(claim, pod->uid)) MK_CO_TRY(co_await bind_promised(pod, key, std::string(claim.uid())));
    MK_CO_TRY(co_await wait_attached(key, pod->uid));
  }
  co_return co_await make_extended(pod);
}

rt::Task<Result<void>> DeviceBook::bind_promised(PodPtr pod, api::Key key, std::string promise) {
  Object allocation;
  if (const auto found = promises_.find(promise); found != promises_.end() && found->second.pod == pod->uid) {
    found->second.writing = true;
    allocation = found->second.devices.allocation;
  }
  auto done = co_await bind(pod, key, std::move(allocation));
  if (done.ok()) co_await wait_shown(key, pod->uid);
  forget(promise);
  co_return done;
}

// A claim that nobody knows of yet: the pod's status tells the kubelet.
rt::Task<Result<void>> DeviceBook::make_extended(PodPtr pod) {
  const auto promise = promises_.find(extended_of(pod->uid));
  if (promise == promises_.end()) co_return ok();
  const ExtendedClaim wanted = promise->second.devices.extended;
  auto made = co_await client_.create(kResourceClaims, pod->key.ns, wanted.claim, client::WriteOptions());
  if (!made.ok()) co_return std::move(made).error().wrap("create claim for extended resources");
  const api::Key key = made->key();
  const auto deadline = clock_.mono() + kShownWithin;
  while (!claims_.get(key) && clock_.mono() < deadline)
    co_await rt::race(event_.wait(), clock_.sleep_until(deadline));
  auto done = co_await bind_promised(pod, key, extended_of(pod->uid));
  if (done.ok()) done = co_await wait_attached(key, pod->uid);
  if (done.ok()) done = co_await tell_pod(pod, key.name, wanted.status);
  if (done.ok()) co_return ok();
  // The next try makes another.
  if (const auto live = co_await client_.get(kResourceClaims, key); live.ok()) {
    ClaimDraft open(*live);
    open.metadata().finalizers().erase();
    (void)co_await client_.update(kResourceClaims, open.finish(), "", client::WriteOptions());
  }
  (void)co_await client_.remove(kResourceClaims, key, client::DeleteOptions());
  co_return done;
}

rt::Task<Result<void>> DeviceBook::tell_pod(PodPtr pod, std::string claim, Object status) {
  api::Draft<corev1::Pod> patch;
  patch.metadata().uid().set(pod->uid);
  const auto extended = patch.status().extended_resource_claim_status();
  extended.set(api::view_of<corev1::PodExtendedResourceClaimStatus>(status));
  extended.resource_claim_name().set(claim);
  auto told =
      co_await client_.patch(api::resources::kPods, pod->key, "status", client::PatchType::kStrategicMerge,
                             patch.patch(), client::WriteOptions());
  if (!told.ok()) co_return std::move(told).error().wrap("tell the pod of its extended resources");
  co_return ok();
}

// `allocation` is empty for a claim that has one.
rt::Task<Result<void>> DeviceBook::bind(PodPtr pod, api::Key key, Object allocation) {
  Object claim = claims_.get(key);
  Result<void> done = ok();
  for (int i = 0; i < kWriteTries; ++i) {
    if (i > 0) {
      MK_CO_ASSIGN(claim, co_await client_.get(kResourceClaims, key));
    }
    if (!claim || claim.deleting())
      co_return Error(Reason::kConflict, fmt::format("claim {} got deleted in the meantime", key.str()));
    if (allocation && is_allocated(claim))
      co_return Error(Reason::kConflict,
                      fmt::format("claim {} got allocated elsewhere in the meantime", key.str()));
    if (!allocation && !is_allocated(claim))
      co_return Error(Reason::kConflict,
                      fmt::format("claim {} got deallocated elsewhere in the meantime", key.str()));
    done = co_await write(*pod, claim, allocation);
    if (done.ok() || !done.error().is(Reason::kConflict)) break;
  }
  co_return done;
}

rt::Task<Result<void>> DeviceBook::write(const PodInfo& pod, Object claim, const Object& allocation) {
  if (allocation && !resourcev1::ResourceClaim(claim).metadata().finalizers().contains(kFinalizer)) {
    ClaimDraft held(claim);
    held.metadata().finalizers().append().set(kFinalizer);
    MK_CO_ASSIGN(claim, co_await client_.update(kResourceClaims, held.finish(), "", client::WriteOptions()));
  }
  ClaimDraft reserved(claim);
  if (allocation) {
    reserved.status().allocation().set(api::view_of<resourcev1::AllocationResult>(allocation));
    reserved.status().allocation().allocation_timestamp().set(rt::format_time(clock_.now()));
  }
  if (!reserved_for(claim, pod.uid)) {  // the API server refuses a second entry
    const auto user = reserved.status().reserved_for().append();
    user.resource().set("pods");
    user.name().set(pod.key.name);
    user.uid().set(pod.uid);
  }
  auto done = co_await client_.update(kResourceClaims, reserved.finish(), "status", client::WriteOptions());
  if (!done.ok()) co_return std::move(done).error();
  co_return ok();
}

rt::Task<> DeviceBook::wait_shown(api::Key key, std::string pod_uid) {
  const auto deadline = clock_.mono() + kShownWithin;
  while (clock_.mono() < deadline) {
    const Object claim = claims_.get(key);
    if (!claim || reserved_for(claim, pod_uid)) co_return;
    co_await rt::race(event_.wait(), clock_.sleep_until(deadline));
  }
}

rt::Task<Result<void>> DeviceBook::wait_attached(api::Key key, std::string pod_uid) {
  while (true) {
    if (!reserving_pods_.contains(pod_uid)) co_return Error(Reason::kConflict, "the binding was cancelled");
    const Object claim = claims_.get(key);
    if (!claim || !is_allocated(claim)) co_return Error(Reason::kNotFound, "claim " + key.str() + " is gone");
    const Binding state = binding_of(claim, clock_.now());
    if (state == Binding::kReady) co_return ok();
    if (state == Binding::kFailed)
      co_return Error(Reason::kConflict, "the devices of claim " + key.str() + " cannot be attached");
    co_await rt::race(event_.wait(), clock_.sleep_for(kLookAgain));
  }
}

rt::Task<> DeviceBook::leave_claims(PodPtr pod) {
  for (const PodClaim& wanted : pod->devices) {
    const Object claim = claims_.get(api::Key(pod->key.ns, wanted.claim));
    if (!claim || !reserved_for(claim, pod->uid)) continue;
    ClaimDraft left(claim);
    left.status().reserved_for().for_each([&pod](auto user, auto editor) {
      if (user.uid() == pod->uid) editor.erase();
    });
    const auto done =
        co_await client_.update(kResourceClaims, left.finish(), "status", client::WriteOptions());
    if (!done.ok())
      kLog.warn("cannot remove a pod from a resource claim", "claim", claim.key().str(), "error",
                done.error().message());
  }
}

Object DeviceBook::stuck_claim(const PodInfo& pod) const {
  for (const PodClaim& wanted : pod.devices) {
    Object claim = claims_.get(api::Key(pod.key.ns, wanted.claim));
    if (!claim || !is_allocated(claim)) continue;
    if (nodes_of(claim).empty() && binding_of(claim, clock_.now()) != Binding::kFailed) continue;
    const auto users = resourcev1::ResourceClaim(claim).status().reserved_for();
    if (users.empty() || (users.size() == 1 && reserved_for(claim, pod.uid))) return claim;
  }
  return {};
}

rt::Task<> DeviceBook::free_claim(PodPtr pod) {
  const Object claim = stuck_claim(*pod);
  if (!claim) co_return;
  ClaimDraft freed(claim);
  freed.status().allocation().erase();
  freed.status().reserved_for().erase();
  freed.status().devices().erase();
  const auto done =
      co_await client_.update(kResourceClaims, freed.finish(), "status", client::WriteOptions());
  if (!done.ok())
    kLog.warn("cannot free a resource claim", "claim", claim.key().str(), "error", done.error().message());
}

}  // namespace mk::scheduler

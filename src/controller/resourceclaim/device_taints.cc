#include "resourceclaim/device_taints.h"

#include <algorithm>

#include "kit/disruption.h"
#include "mk/api/editors/resourcev1.h"
#include "mk/api/resource.h"
#include "mk/api/resource_claims.h"

namespace mk::controller {

namespace resourcev1 = api::resourcev1;

using api::Object;
using api::resources::kPods;
using namespace api::dra;

namespace {

constexpr char kByPool[] = "device pool";

std::string pool_of(std::string_view driver, std::string_view pool) {
  return std::string(driver) + "/" + std::string(pool);
}

std::vector<std::string> slice_index(const Object& slice) {
  return {pool_of(resourcev1::ResourceSlice(slice).spec().driver(),
                  resourcev1::ResourceSlice(slice).spec().pool().name())};
}

std::vector<std::string> allocated_pools(const Object& claim) {
  std::vector<std::string> out;
  for (const auto result : resourcev1::ResourceClaim(claim).status().allocation().devices().results())
    out.push_back(pool_of(result.driver(), result.pool()));
  return out;
}

// Of one taint, by the tolerations that the claim had when it got the device.
std::optional<rt::Duration> tolerated_for(resourcev1::DeviceRequestAllocationResult result,
                                          resourcev1::DeviceTaint taint) {
  std::optional<rt::Duration> least;
  for (const auto toleration : result.tolerations()) {
    if (toleration.effect() != resourcev1::DeviceTaintEffect::kNoExecute ||
        !tolerates_taint(toleration, taint))
      continue;
    const auto seconds = toleration.toleration_seconds();
    if (!seconds) return std::nullopt;
    const auto given = duration_of(toleration.toleration_seconds().value_or(0));
    least = std::min(least.value_or(given), given);
  }
  return least.value_or(rt::Duration(0));
}

}  // namespace

DeviceTaints::DeviceTaints(Context& context_)
    : Controller(context_, "device-taint-eviction-controller"),
      pods_(cache(kPods)),
      claims_(watch(kResourceClaims,
                    [](const Object&, const Object& after) {
                      Keys keys;
                      if (!after) return keys;
                      for (const auto user : resourcev1::ResourceClaim(after).status().reserved_for())
                        if (user.resource() == "pods")
                          keys.emplace_back(std::string(after.ns()), std::string(user.name()));
                      return keys;
                    })),
      slices_(
          watch(kSlices, [this](const Object& before,
                                const Object& after) { return pods_with_devices(after ? after : before); })),
      rules_(watch(kTaintRules, [this](const Object&, const Object&) { return pods_with_claims(); })) {
  context().informers.indexed(kResourceClaims, kByPool, allocated_pools);
  context().informers.indexed(kSlices, kByPool, slice_index);
}

Controller::Keys DeviceTaints::pods_with_devices(const Object& slice) const {
  Keys keys;
  for (const Object& claim : claims_.by_index(kByPool, slice_index(slice).front()))
    for (const auto user : resourcev1::ResourceClaim(claim).status().reserved_for())
      keys.emplace_back(std::string(claim.ns()), std::string(user.name()));
  return keys;
}

Controller::Keys DeviceTaints::pods_with_claims() const {
  Keys keys;
  for (const Object& claim : claims_.all())
    for (const auto user : resourcev1::ResourceClaim(claim).status().reserved_for())
      keys.emplace_back(std::string(claim.ns()), std::string(user.name()));
  return keys;
}

std::optional<rt::Duration> DeviceTaints::tolerated(const Object& pod) const {
  std::optional<rt::Duration> least;
  for (const PodClaim& wanted : claims_of(pod).value_or({})) {
    const Object claim = claims_.get(api::Key(std::string(pod.ns()), wanted.claim));
    if (!claim || !reserved_for(claim, pod.uid())) continue;
    for (const auto result : resourcev1::ResourceClaim(claim).status().allocation().devices().results()) {
      const auto pool = pool_of(result.driver(), result.pool());
      for (const Object& plain : slices_.by_index(kByPool, pool)) {
        const Object slice = with_taint_rules(plain, rules_.all());
        for (const auto device : resourcev1::ResourceSlice(slice).spec().devices()) {
          if (device.name() != result.device()) continue;
          for (const auto taint : device.taints()) {
            if (taint.effect() != resourcev1::DeviceTaintEffect::kNoExecute) continue;
            if (const auto time = tolerated_for(result, taint))
              least = std::min(least.value_or(*time), *time);
          }
        }
      }
    }
  }
  return least;
}

rt::Task<Result<void>> DeviceTaints::reconcile(api::Key key) {
  const Object pod = pods_.get(key);
  const bool runs = pod && !pod.deleting() && !pod_finished(pod) && !node_name_of(pod).empty();
  const auto time = runs ? tolerated(pod) : std::nullopt;
  if (!time) {
    seen_.erase(key);
    co_return ok();
  }
  Seen& seen = seen_[key];
  if (seen.uid != pod.uid()) seen = Seen{std::string(pod.uid()), clock().now()};
  if (const auto left = seen.since + *time - clock().now(); left > rt::Duration(0)) {
    enqueue_after(key, left);
    co_return ok();
  }
  event(pod, "Normal", "DeviceTaintManagerEviction", "Marking for deletion");
  co_return co_await delete_disrupted(client(), pod, "DeletionByDeviceTaintManager",
                                      "Device Taint manager: deleting due to NoExecute taint", clock().now());
}

}  // namespace mk::controller

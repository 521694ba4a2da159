#include "mk/api/resource_claims.h"

#include <fmt/format.h>

#include <algorithm>

#include "mk/api/any_object.h"
#include "mk/api/editors/resourcev1.h"
#include "mk/api/pods.h"

namespace mk::api::dra {

namespace {

corev1::PodResourceClaimStatus status_of(corev1::Pod pod, std::string_view name) {
  return pod.status().resource_claim_statuses().find_if([name](auto each) { return each.name() == name; });
}

}  // namespace

std::string claim_name(const Object& pod, corev1::PodResourceClaim wanted) {
  if (const auto name = wanted.resource_claim_name(); !name.empty()) return std::string(name);
  return std::string(status_of(pod, wanted.name()).resource_claim_name());
}

Result<std::vector<PodClaim>> claims_of(const Object& pod) {
  const corev1::Pod view(pod);
  std::vector<PodClaim> out;
  for (const auto wanted : view.spec().resource_claims()) {
    const bool must_own = wanted.resource_claim_name().empty();
    const auto status = status_of(view, wanted.name());
    if (must_own && !status)
      return Error(Reason::kConflict,
                   fmt::format("pod \"{}\": ResourceClaim not created yet", pod.key().str()));
    // None where it was found that the pod needs no claim.
    if (const auto claim = must_own ? status.resource_claim_name() : wanted.resource_claim_name();
        !claim.empty())
      out.push_back({std::string(wanted.name()), std::string(claim), must_own});
  }
  if (const auto claim = view.status().extended_resource_claim_status().resource_claim_name(); !claim.empty())
    out.push_back({"", std::string(claim), false});
  return out;
}

Result<void> check_owner(const Object& pod, const Object& claim) {
  if (const auto owner = controller_of(metadata_of(claim)); owner && owner.uid() == pod.uid()) return ok();
  return Error(Reason::kConflict,
               fmt::format("ResourceClaim {} was not created for Pod {} (Pod is not owner)",
                           claim.key().str(), pod.key().str()));
}

bool reserved_for(const Object& claim, std::string_view pod_uid) {
  const auto users = resourcev1::ResourceClaim(claim).status().reserved_for();
  return std::any_of(users.begin(), users.end(), [pod_uid](auto user) { return user.uid() == pod_uid; });
}

bool tolerates_taint(resourcev1::DeviceToleration toleration, resourcev1::DeviceTaint taint) {
  return (toleration.effect().empty() || toleration.effect() == taint.effect()) &&
         (toleration.key().empty() || toleration.key() == taint.key()) &&
         (toleration.op() == resourcev1::DeviceTolerationOperator::kExists ||
          toleration.value() == taint.value());
}

Object with_taint_rules(Object slice, const Objects& rules) {
  for (const Object& rule : rules) {
    // Without a selector a rule is about nothing, with an empty one about everything.
    const auto spec = resourcev1::DeviceTaintRule(rule).spec();
    const auto selector = spec.device_selector();
    const auto fits = [](std::string_view wanted, std::string_view value) {
      return wanted.empty() || wanted == value;
    };
    const resourcev1::ResourceSlice view(slice);
    if (!selector || !spec.taint() || !fits(selector.driver(), view.spec().driver()) ||
        !fits(selector.pool(), view.spec().pool().name()))
      continue;
    Draft<resourcev1::ResourceSlice> draft(view);
    draft.spec().devices().for_each([&](auto device, auto editor) {
      if (fits(selector.device(), device.name())) editor.taints().append().set(spec.taint());
    });
    slice = draft.finish();
  }
  return slice;
}

}  // namespace mk::api::dra

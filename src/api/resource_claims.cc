#include "mk/api/resource_claims.h"

#include <fmt/format.h>

#include <algorithm>

#include "mk/api/views/corev1.h"
#include "mk/api/views/resourcev1.h"

namespace mk::api::dra {

namespace {

corev1::PodResourceClaimStatus status_of(corev1::Pod pod, std::string_view name) {
  return pod.status().resource_claim_statuses().find_if([name](auto each) { return each.name() == name; });
}

}  // namespace

std::string claim_name(const Object& pod, const Json& wanted) {
  if (const auto name = str(wanted, "resourceClaimName"); !name.empty()) return std::string(name);
  return std::string(status_of(pod, str(wanted, "name")).resource_claim_name());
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
  const Json* owner = controller_of(claim);
  if (owner != nullptr && str(*owner, "uid") == pod.uid()) return ok();
  return Error(Reason::kConflict,
               fmt::format("ResourceClaim {} was not created for Pod {} (Pod is not owner)",
                           claim.key().str(), pod.key().str()));
}

bool reserved_for(const Object& claim, std::string_view pod_uid) {
  const auto& users = list(claim.json(), "status.reservedFor");
  return std::any_of(users.begin(), users.end(),
                     [pod_uid](const Json& user) { return str(user, "uid") == pod_uid; });
}

void reserve_for(Json& claim, std::string_view pod_name, std::string_view pod_uid) {
  JsonArray users = list(claim, "status.reservedFor");
  for (const Json& user : users)
    if (str(user, "uid") == pod_uid) return;  // the API server refuses a second entry
  users.push_back(JsonObject{{"resource", "pods"}, {"name", text(pod_name)}, {"uid", text(pod_uid)}});
  set(claim, "status.reservedFor", std::move(users));
}

bool tolerates_taint(const Json& toleration, const Json& taint) {
  const auto matches = [&](std::string_view field) {
    const auto wanted = str(toleration, field);
    return wanted.empty() || wanted == str(taint, field);
  };
  return matches("effect") && matches("key") &&
         (str(toleration, "operator") == "Exists" || str(toleration, "value") == str(taint, "value"));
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
    const Json* selector = find(rule.json(), "spec.deviceSelector");
    const Json* taint = find(rule.json(), "spec.taint");
    if (selector == nullptr || taint == nullptr) continue;
    const auto fits = [&](std::string_view field, std::string_view value) {
      const auto wanted = str(*selector, field);
      return wanted.empty() || wanted == value;
    };
    if (!fits("driver", str(slice.json(), "spec.driver")) ||
        !fits("pool", str(slice.json(), "spec.pool.name")))
      continue;
    slice = slice.with([&](Json& json) {
      JsonArray devices = list(json, "spec.devices");
      for (Json& device : devices) {
        if (!device.is_object() || !fits("device", str(device, "name"))) continue;
        Json& taints = device.get_object()["taints"];
        if (!taints.is_array()) taints = JsonArray();
        taints.get_array().push_back(*taint);
      }
      set(json, "spec.devices", std::move(devices));
    });
  }
  return slice;
}

}  // namespace mk::api::dra

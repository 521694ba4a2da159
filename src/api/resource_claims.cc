#include "mk/api/resource_claims.h"

#include <fmt/format.h>

#include <algorithm>

namespace mk::api::dra {

namespace {

const Json* status_of(const Object& pod, std::string_view name) {
  for (const Json& status : list(pod.json(), "status.resourceClaimStatuses"))
    if (str(status, "name") == name) return &status;
  return nullptr;
}

}  // namespace

std::string claim_name(const Object& pod, const Json& wanted) {
  if (const auto name = str(wanted, "resourceClaimName"); !name.empty()) return std::string(name);
  const Json* status = status_of(pod, str(wanted, "name"));
  return status == nullptr ? std::string() : std::string(str(*status, "resourceClaimName"));
}

Result<std::vector<PodClaim>> claims_of(const Object& pod) {
  std::vector<PodClaim> out;
  for (const Json& wanted : list(pod.json(), "spec.resourceClaims")) {
    const auto name = str(wanted, "name");
    const bool must_own = str(wanted, "resourceClaimName").empty();
    if (must_own && status_of(pod, name) == nullptr)
      return Error(Reason::kConflict,
                   fmt::format("pod \"{}\": ResourceClaim not created yet", pod.key().str()));
    // None where it was found that the pod needs no claim.
    if (auto claim = claim_name(pod, wanted); !claim.empty())
      out.push_back({std::string(name), std::move(claim), must_own});
  }
  if (const auto claim = str(pod.json(), "status.extendedResourceClaimStatus.resourceClaimName");
      !claim.empty())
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

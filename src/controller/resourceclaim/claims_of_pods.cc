#include "resourceclaim/claims_of_pods.h"

#include <fmt/format.h>

#include <algorithm>

#include "kit/objects.h"
#include "mk/api/editors/resourcev1.h"
#include "mk/api/resource.h"
#include "mk/api/resource_claims.h"

namespace mk::controller {

namespace resourcev1 = api::resourcev1;

using api::Object;
using api::resources::kPods;
using namespace api::dra;

namespace {

constexpr char kByTemplate[] = "resource claim template", kByClaim[] = "resource claim";
constexpr std::size_t kNameBaseMax = 57;  // of a name with 63 characters, five of them by chance

std::vector<std::string> templates_of(const Object& pod) {
  std::vector<std::string> out;

  for (const auto wanted : corev1::Pod(pod).spec().resource_claims())
    if (const auto name = wanted.resource_claim_template_name(); !name.empty())
      out.push_back(std::string(pod.ns()) + "/" + std::string(name));
  return out;
}

std::vector<std::string> named_claims(const Object& pod) {
  std::vector<std::string> out;

  for (const auto wanted : corev1::Pod(pod).spec().resource_claims())
    if (const auto name = claim_name(pod, wanted); !name.empty())
      out.push_back(std::string(pod.ns()) + "/" + name);
  return out;
}

// Something of both names is left of it, however long they are.
std::string name_base(std::string_view pod, std::string_view name) {
  const std::size_t length = pod.size() + name.size() + 2;
  if (length <= kNameBaseMax) return fmt::format("{}-{}-", pod, name);
  return fmt::format("{}-{}", pod.substr(0, pod.size() * kNameBaseMax / length),
                     name.substr(0, name.size() * kNameBaseMax / length));
}

Object claim_from_template(const Object& pod, std::string_view name, const Object& from) {
  const auto spec = resourcev1::ResourceClaimTemplate(from).spec();
  api::Draft<resourcev1::ResourceClaim> claim;
  claim.set_kind();
  const auto metadata = claim.metadata();
  metadata.generate_name().set(name_base(pod.name(), name));
  metadata.ns().set(pod.ns());
  metadata.labels().set(spec.metadata().labels());
  metadata.annotations().set(spec.metadata().annotations());
  metadata.annotations()[kPodClaimName].set(name);
  add_controller(metadata, pod, api::Gvk{"", "v1", "Pod"});
  claim.spec().set(spec.spec());
  return claim.finish();
}

}  // namespace

ClaimsOfPods::ClaimsOfPods(Context& context_)
    : Controller(context_, "resource-claim-controller"),
      pods_(watch(kPods,
                  [this](const Object& before, const Object& after) {
                    const Object& pod = after ? after : before;
                    if (corev1::Pod(pod).spec().resource_claims().empty()) return Keys();
                    if (!after)
                      std::erase_if(made_,
                                    [&](const auto& entry) { return entry.first.first == before.uid(); });
                    return after ? Keys{after.key()} : Keys();
                  })),
      claims_(watch(kResourceClaims,
                    [this](const Object& before, const Object& after) {
                      Keys keys;
                      const std::string claim = (after ? after : before).key().str();
                      for (const Object& pod : pods_.by_index(kByClaim, claim)) keys.push_back(pod.key());
                      return keys;
                    })),
      templates_(watch(kTemplates, [this](const Object&, const Object& after) {
        Keys keys;
        if (!after) return keys;
        for (const Object& pod : pods_.by_index(kByTemplate, after.key().str())) keys.push_back(pod.key());
        return keys;
      })) {
  context().informers.indexed(kPods, kByTemplate, templates_of);
  context().informers.indexed(kPods, kByClaim, named_claims);
  context().informers.indexed(kResourceClaims, kByController, controller_index);
}

rt::Task<Result<void>> ClaimsOfPods::reconcile(api::Key key) {
  const Object pod = pods_.get(key);
  if (!pod || pod.deleting() || pod_finished(pod)) co_return ok();
  api::Draft<corev1::Pod> patch;
  bool has_news = false;
  for (const auto wanted : corev1::Pod(pod).spec().resource_claims()) {
    if (wanted.resource_claim_template_name().empty()) continue;
    MK_CO_ASSIGN(const std::string claim, co_await ensure_claim(pod, wanted));
    if (claim.empty() || claim == claim_name(pod, wanted)) continue;
    const auto status = patch.status().resource_claim_statuses().append();
    status.name().set(wanted.name());
    status.resource_claim_name().set(claim);
    has_news = true;
  }
  if (has_news) {
    patch.metadata().uid().set(pod.uid());
    auto told = co_await client().patch(kPods, key, "status", client::PatchType::kStrategicMerge,
                                        patch.patch(), client::WriteOptions());
    if (!told.ok() && !told.error().is(Reason::kNotFound)) co_return std::move(told).error();
  }
  if (node_name_of(pod).empty()) co_return ok();  // the scheduler reserves
  co_return co_await reserve(pod);
}

Object ClaimsOfPods::find_claim(const Object& pod, const std::string& name) const {
  const auto is_it = [&](const Object& claim) {
    return claim && claim.annotation(kPodClaimName) == name && controlled_by(claim, pod.uid());
  };
  for (const auto wanted : corev1::Pod(pod).spec().resource_claims()) {
    Object claim = claims_.get(api::Key(std::string(pod.ns()), claim_name(pod, wanted)));
    if (wanted.name() == name && is_it(claim)) return claim;
  }
  const auto all = claims_.by_index(kByController, std::string(pod.uid()));
  const auto found = std::find_if(all.begin(), all.end(), is_it);
  return found == all.end() ? Object() : *found;
}

// "": it cannot be made now; the template's change will wake us.
rt::Task<Result<std::string>> ClaimsOfPods::ensure_claim(Object pod, corev1::PodResourceClaim wanted) {
  const std::string name(wanted.name());
  const auto key = std::pair(std::string(pod.uid()), name);
  if (const Object present = find_claim(pod, name)) {
    made_.erase(key);
    co_return std::string(present.name());
  }
  if (const auto made = made_.find(key); made != made_.end()) {
    const auto live = co_await client().get(kResourceClaims, made->second.key());
    if (live.ok()) co_return std::string(live->name());
    if (!live.error().is(Reason::kNotFound)) co_return live.error();
    made_.erase(key);
  }
  const std::string from(wanted.resource_claim_template_name());
  const Object source = templates_.get(api::Key(std::string(pod.ns()), from));
  if (!source) {
    event(pod, "Warning", "FailedResourceClaimCreation",
          fmt::format("PodResourceClaim {}: resource claim template \"{}\": "
                      "resourceclaimtemplate.resource.k8s.io \"{}\" not found",
                      name, from, from));
    co_return std::string();
  }
  Object claim = claim_from_template(pod, name, source);
  auto made = co_await client().create(kResourceClaims, std::string(pod.ns()), std::move(claim),
                                       client::WriteOptions());
  if (made.ok()) {
    made_[key] = *made;
    co_return std::string(made->name());
  }
  if (namespace_terminating(made.error())) co_return std::string();
  event(pod, "Warning", "FailedResourceClaimCreation",
        fmt::format("PodResourceClaim {}: create ResourceClaim: {}", name, made.error().message()));
  co_return std::move(made).error();
}

rt::Task<Result<void>> ClaimsOfPods::reserve(Object pod) {
  for (const PodClaim& wanted : claims_of(pod).value_or({})) {
    const Object claim = claims_.get(api::Key(std::string(pod.ns()), wanted.claim));
    if (!claim || !resourcev1::ResourceClaim(claim).status().allocation() || reserved_for(claim, pod.uid()))
      continue;
    if (wanted.must_own) MK_CO_TRY(check_owner(pod, claim));
    api::Draft<resourcev1::ResourceClaim> changed(claim);
    const auto user = changed.status().reserved_for().append();
    user.resource().set("pods");
    user.name().set(pod.name());
    user.uid().set(pod.uid());
    MK_CO_TRY(co_await write_status(kResourceClaims, claim, changed.finish()));
  }
  co_return ok();
}

}  // namespace mk::controller

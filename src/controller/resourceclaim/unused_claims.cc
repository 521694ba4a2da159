#include "resourceclaim/unused_claims.h"

#include <algorithm>

#include "kit/finalizers.h"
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

// Of a pod that needs its claims no more.
bool is_done(const Object& pod) {
  return pod_finished(pod) || (pod.deleting() && node_name_of(pod).empty());
}

}  // namespace

UnusedClaims::UnusedClaims(Context& context_)
    : Controller(context_, "resource-claim-controller"),
      pods_(watch(kPods,
                  [this](const Object& before, const Object& after) {
                    Keys keys;
                    if (claims_.size() == 0 || (after && !is_done(after))) return keys;
                    const Object& pod = after ? after : before;
                    for (const auto& wanted : claims_of(pod).value_or({}))
                      keys.emplace_back(std::string(pod.ns()), wanted.claim);
                    return keys;
                  })),
      claims_(watch(kResourceClaims,
                    [](const Object&, const Object& after) { return after ? Keys{after.key()} : Keys(); })) {}

// The cache may not have the pod yet: the scheduler is faster.
rt::Task<Result<bool>> UnusedClaims::will_run(std::string ns,
                                              resourcev1::ResourceClaimConsumerReference user) {
  if (!user.api_group().empty() || user.resource() != "pods") co_return true;
  const api::Key key(std::move(ns), std::string(user.name()));
  const auto uid = user.uid();
  Object pod = pods_.get(key);
  if (!pod) {
    auto live = co_await client().get(kPods, key);
    if (!live.ok() && !live.error().is(Reason::kNotFound)) co_return std::move(live).error();
    if (live.ok()) pod = *live;
  }
  co_return pod&& pod.uid() == uid && !is_done(pod);
}

rt::Task<Result<void>> UnusedClaims::reconcile(api::Key key) {
  const Object claim = claims_.get(key);
  if (!claim) co_return ok();
  const auto users = resourcev1::ResourceClaim(claim).status().reserved_for();
  std::vector<resourcev1::ResourceClaimConsumerReference> left;
  for (const auto user : users) {
    MK_CO_ASSIGN(const bool needed, co_await will_run(key.ns, user));
    // Earlier releases could list a consumer twice.
    if (needed &&
        std::ranges::none_of(left, [user](auto other) { return other.as_value() == user.as_value(); }))
      left.push_back(user);
  }
  const bool nobody = left.empty();
  const bool held = nobody && claim.deleting() && has_finalizer(claim, kFinalizer);
  if (left.size() < users.size() || held) MK_CO_TRY(co_await release(claim, std::move(left)));
  const auto owner = controller_ref(claim);
  if (!nobody || claim.deleting() || owner.kind() != "Pod") co_return ok();
  // Where there is no such pod, the garbage collector sees to it.
  const Object pod = pods_.get(api::Key(key.ns, std::string(owner.name())));
  if (!pod || (pod.uid() == owner.uid() && !is_done(pod))) co_return ok();
  client::DeleteOptions options;
  options.uid = claim.uid();
  auto gone = co_await client().remove(kResourceClaims, key, std::move(options));
  if (!gone.ok() && !gone.error().is(Reason::kNotFound)) co_return std::move(gone).error();
  co_return ok();
}

rt::Task<Result<void>> UnusedClaims::release(Object claim,
                                             std::vector<resourcev1::ResourceClaimConsumerReference> users) {
  const bool nobody = users.empty();
  const bool frees = nobody && has_finalizer(claim, kFinalizer);  // else somebody else has allocated it
  api::Draft<resourcev1::ResourceClaim> changed(claim);
  changed.status().reserved_for().erase();
  for (const auto user : users) changed.status().reserved_for().append().set(user);
  if (frees) {
    changed.status().allocation().erase();
    changed.status().devices().erase();
  }
  auto done = co_await client().update(kResourceClaims, changed.finish(), "status", client::WriteOptions());
  if (!done.ok()) co_return done.error().is(Reason::kNotFound) ? ok() : Result<void>(std::move(done).error());
  if (!frees) co_return ok();
  co_return co_await write_finalizer(client(), kResourceClaims, *done, kFinalizer, false);
}

}  // namespace mk::controller

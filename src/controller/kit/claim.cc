#include "kit/claim.h"

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "kit/context.h"
#include "kit/objects.h"
#include "mk/api/any_object.h"
#include "mk/api/node_annotations.h"

namespace mk::controller {

ClaimAction claim_action(const Claimant& claimant, const api::Object& candidate, bool adoptable) {
  const bool matches = claimant.selector.matches(candidate);
  if (const auto owner = controller_ref(candidate).uid(); !owner.empty()) {
    if (owner != claimant.owner.uid()) return ClaimAction::kIgnore;
    if (matches) return ClaimAction::kKeep;
    return claimant.owner.deleting() ? ClaimAction::kIgnore : ClaimAction::kRelease;
  }
  if (!matches || !adoptable || claimant.owner.deleting() || candidate.deleting())
    return ClaimAction::kIgnore;
  // A node's pod would take the place of a replica on another node.
  const bool is_mirror = api::metadata_of(candidate).annotations().contains(api::kMirrorAnnotation);
  return is_mirror ? ClaimAction::kIgnore : ClaimAction::kAdopt;
}

std::vector<api::Object> claim_candidates(const client::Informer& cache, const Claimant& claimant) {
  std::vector<api::Object> out = cache.by_index(kByController, std::string(claimant.owner.uid()));
  const std::string ns(claimant.owner.ns());
  if (cache.count(kByController, orphans(ns)) == 0) return out;
  for (auto object : cache.matching(ns, claimant.selector))
    if (controller_ref(object).uid().empty()) out.push_back(std::move(object));
  return out;
}

namespace {

rt::Task<Result<void>> check_owner_alive(client::Client& client, Claimant claimant) {
  auto live = co_await client.get(claimant.resource, claimant.owner.key());
  if (!live.ok()) co_return std::move(live).error().wrap("can't adopt");
  if (live->uid() != claimant.owner.uid())
    co_return Error(Reason::kConflict, "can't adopt: the owner has been replaced");
  if (live->deleting()) co_return Error(Reason::kConflict, "can't adopt: the owner has just been deleted");
  co_return ok();
}

rt::Task<Result<api::Object>> adopt(client::Client& client, Claimant claimant, api::Gvr resource,
                                    api::Object object) {
  api::Draft<api::AnyObject> patch;
  patch.metadata().uid().set(object.uid());
  add_controller(patch.metadata(), claimant.owner, claimant.kind);
  if (!claimant.finalizer.empty()) patch.metadata().finalizers().append().set(claimant.finalizer);
  co_return co_await client.patch(resource, object.key(), "", client::PatchType::kStrategicMerge,
                                  patch.patch(), client::WriteOptions());
}

// An object that is gone or has been replaced needs no release.
rt::Task<Result<void>> release(client::Client& client, Claimant claimant, api::Gvr resource,
                               api::Object object) {
  const api::JsonObject entry{{"$patch", "delete"}, {"uid", claimant.owner.uid()}};
  api::JsonObject metadata{{"uid", object.uid()}, {"ownerReferences", api::JsonArray(1, entry)}};
  if (!claimant.finalizer.empty())
    metadata["$deleteFromPrimitiveList/finalizers"] = api::texts({claimant.finalizer});
  api::Json patch = api::JsonObject{{"metadata", std::move(metadata)}};
  auto done = co_await client.patch(resource, object.key(), "", client::PatchType::kStrategicMerge,
                                    std::move(patch), client::WriteOptions());
  if (!done.ok() && !done.error().is(Reason::kNotFound) && !done.error().is(Reason::kInvalid)) {
    co_return std::move(done).error();
  }
  co_return ok();
}

}  // namespace

rt::Task<Result<std::vector<api::Object>>> claim(client::Client& client, Claimant claimant, api::Gvr resource,
                                                 std::vector<api::Object> candidates,
                                                 std::function<bool(const api::Object&)> adoptable) {
  std::vector<api::Object> owned;
  bool owner_checked = false;
  for (auto& candidate : candidates) {
    switch (claim_action(claimant, candidate, adoptable(candidate))) {
      case ClaimAction::kIgnore:
        break;
      case ClaimAction::kKeep:
        owned.push_back(candidate);
        break;
      case ClaimAction::kRelease:
        MK_CO_TRY(co_await release(client, claimant, resource, candidate));
        break;
      case ClaimAction::kAdopt: {
        if (!owner_checked) MK_CO_TRY(co_await check_owner_alive(client, claimant));
        owner_checked = true;
        auto adopted = co_await adopt(client, claimant, resource, candidate);
        if (adopted.ok()) {
          owned.push_back(std::move(adopted).value());
        } else if (!adopted.error().is(Reason::kNotFound)) {
          co_return std::move(adopted).error();
        }
        break;
      }
    }
  }
  co_return owned;
}

}  // namespace mk::controller

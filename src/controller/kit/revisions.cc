#include "kit/revisions.h"

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "kit/objects.h"

namespace mk::controller {
namespace {

constexpr std::size_t kPrefixMost = 223;  // of a name's 253 characters, hash and hyphen left out

// A revision's data is a patch of spec.template.
using TemplatePatch = api::Map<api::Map<corev1::PodTemplateSpec>>;

std::string name_of(const api::Object& owner, const std::string& hash) {
  return std::string(owner.name()).substr(0, kPrefixMost) + "-" + hash;
}

}  // namespace

api::Object revision_data(corev1::PodTemplateSpec pod_template) {
  api::Draft<corev1::PodTemplateSpec> copy(pod_template);
  // Kubernetes' own encoding of a container always has this field.
  for (const auto containers : {copy.spec().containers(), copy.spec().init_containers()})
    containers.for_each([](auto, auto container) { container.resources().create(); });
  api::Json replacement = copy.patch();
  replacement.get_object()["$patch"] = "replace";
  const api::JsonObject spec{{"template", std::move(replacement)}};
  return api::Object(SharedBytes(canonical_json(api::JsonObject{{"spec", spec}})));
}

corev1::PodTemplateSpec template_of(const api::Object& revision) {
  return TemplatePatch(appsv1::ControllerRevision(revision).data())["spec"]["template"];
}

bool same_data(const api::Object& revision, const api::Object& data) {
  const api::Value stored = appsv1::ControllerRevision(revision).data();
  if (!stored) return false;
  if (stored == api::view_of<api::Value>(data)) return true;
  // Kubernetes before 1.34 stored this field as null. A mismatch would restart every pod after a migration.
  return api::same_content(data, api::edited(TemplatePatch(stored), [](auto& trimmed) {
                             trimmed["spec"]["template"].metadata().creation_timestamp().erase();
                           }));
}

std::int64_t revision_number(const api::Object& revision) {
  return appsv1::ControllerRevision(revision).revision();
}

std::int64_t max_revision_number(const std::vector<api::Object>& revisions) {
  std::int64_t most = 0;
  for (const auto& revision : revisions) most = std::max(most, revision_number(revision));
  return most;
}

std::vector<api::Object> expendable_revisions(std::vector<api::Object> revisions, std::int64_t limit,
                                              const std::function<bool(const api::Object&)>& in_use) {
  std::erase_if(revisions, in_use);
  const auto keep = static_cast<std::size_t>(std::max<std::int64_t>(limit, 0));
  if (revisions.size() <= keep) return {};
  std::stable_sort(revisions.begin(), revisions.end(), [](const api::Object& a, const api::Object& b) {
    return revision_number(a) < revision_number(b);
  });
  revisions.resize(revisions.size() - keep);
  return revisions;
}

RevisionHistory::RevisionHistory(client::Client& client, client::Informer& revisions,
                                 const PodOwnerController::Variant& owners, std::string hash_label)
    : client_(client), revisions_(revisions), owners_(owners), hash_label_(std::move(hash_label)) {}

rt::Task<Result<std::vector<api::Object>>> RevisionHistory::claim(api::Object owner) {
  MK_CO_ASSIGN(auto selector, SelectorIndex::label_selector_of(owner));
  Claimant claimant(owner, owners_.resource, owners_.kind, std::move(selector));
  auto candidates = claim_candidates(revisions_, claimant);
  std::function<bool(const api::Object&)> any = [](const api::Object&) { return true; };
  MK_CO_ASSIGN(auto owned, co_await controller::claim(client_, std::move(claimant), kControllerRevisions,
                                                      std::move(candidates), std::move(any)));
  std::sort(owned.begin(), owned.end(), [](const api::Object& a, const api::Object& b) {
    return std::tuple(revision_number(a), created_at(a), a.name()) <
           std::tuple(revision_number(b), created_at(b), b.name());
  });
  co_return owned;
}

rt::Task<Result<api::Object>> RevisionHistory::current(api::Object owner,
                                                       std::vector<api::Object> revisions) {
  auto data = revision_data(as_workload(owner).spec().template_());
  const auto newest = max_revision_number(revisions);
  const auto found = std::find_if(revisions.rbegin(), revisions.rend(),
                                  [&data](const api::Object& one) { return same_data(one, data); });
  if (found == revisions.rend()) co_return co_await make(owner, std::move(data), newest + 1);
  if (revision_number(*found) == newest) co_return *found;
  // An older template is wanted again.
  auto raised = api::edited(appsv1::ControllerRevision(*found),
                            [newest](auto& draft) { draft.revision().set(newest + 1); });
  co_return co_await client_.update(kControllerRevisions, std::move(raised), "", client::WriteOptions());
}

rt::Task<Result<api::Object>> RevisionHistory::make(api::Object owner, api::Object data,
                                                    std::int64_t number) {
  const auto workload = as_workload(owner);
  const auto hash =
      stable_hash(api::view_of<api::Value>(data).parse(), workload.status().collision_count().value_or(0));
  api::Draft<appsv1::ControllerRevision> revision;
  revision.set_kind();
  const auto metadata = revision.metadata();
  metadata.name().set(name_of(owner, hash));
  metadata.ns().set(owner.ns());
  metadata.labels().set(workload.spec().template_().metadata().labels());
  metadata.labels()[hash_label_].set(hash);
  metadata.annotations().set(workload.metadata().annotations());
  add_controller(metadata, owner, owners_.kind);
  revision.data().set(api::view_of<api::Value>(data));
  revision.revision().set(number);
  api::Object made = revision.finish();
  const auto key = made.key();
  auto created =
      co_await client_.create(kControllerRevisions, key.ns, std::move(made), client::WriteOptions());
  if (created.ok() || !created.error().is(Reason::kAlreadyExists)) co_return created;
  MK_CO_ASSIGN(auto present, co_await client_.get(kControllerRevisions, key));
  if (same_data(present, data) && controlled_by(present, owner.uid())) co_return present;
  MK_CO_TRY(co_await count_collision(owner));
  co_return Error(Reason::kConflict, "the name of a revision is taken: " + key.name);
}

rt::Task<Result<void>> RevisionHistory::count_collision(api::Object owner) {
  const auto collisions = as_workload(owner).status().collision_count().value_or(0);
  auto raised = api::edited(as_workload(owner),
                            [&](auto& draft) { draft.status().collision_count().set(collisions + 1); });
  MK_CO_TRY(co_await client_.update(owners_.resource, std::move(raised), "status", client::WriteOptions()));
  co_return ok();
}

rt::Task<Result<void>> RevisionHistory::remove(std::vector<api::Object> revisions) {
  for (const auto& revision : revisions) {
    client::DeleteOptions options;
    options.uid = revision.uid();
    auto gone = co_await client_.remove(kControllerRevisions, revision.key(), std::move(options));
    if (!gone.ok() && !gone.error().is(Reason::kNotFound) && !gone.error().is(Reason::kConflict))
      co_return std::move(gone).error();
  }
  co_return ok();
}

}  // namespace mk::controller

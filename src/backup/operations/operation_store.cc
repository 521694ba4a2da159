#include "operations/operation_store.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/api/record.h"
#include "mk/base/ids.h"
#include "mk/base/strings.h"

namespace mk::backup {
namespace {

using volumes::kOperations;

constexpr std::string_view kOperationFinalizer = api::volume::kOperation;
constexpr char kManagedBy[] = "app.kubernetes.io/managed-by";
constexpr std::size_t kEndedKept = 20;

rt::Task<Result<api::Object>> write_finalizer(const Run& run, api::Object operation, bool is_wanted) {
  api::Json changed = operation.json();
  auto finalizers = api::strings(changed, "metadata.finalizers");
  if ((std::erase(finalizers, kOperationFinalizer) > 0) == is_wanted) co_return operation;
  if (is_wanted) finalizers.emplace_back(kOperationFinalizer);
  api::set(changed, "metadata.finalizers", api::texts(finalizers));
  co_return co_await run.update(kOperations, api::Object(std::move(changed)));
}

rt::Task<Result<std::vector<api::Object>>> list_operations(const Run& run) {
  MK_CO_ASSIGN(auto out, co_await run.list(kOperations));
  std::ranges::stable_sort(out, {}, [](const api::Object& each) {
    return std::string(api::str(each.json(), "metadata.creationTimestamp"));
  });
  co_return out;
}

}  // namespace

// A kind that is not served also answers "not found", so only a list shows that the operation is gone.
rt::Task<Result<std::optional<Operation>>> find_operation(const Run& run, std::string name, std::string uid) {
  MK_CO_ASSIGN(api::Object found, co_await run.find(kOperations, api::Key("", name)));
  if (!found) {
    MK_CO_ASSIGN(const auto all, co_await list_operations(run));
    if (const auto listed = std::ranges::find(all, uid, &api::Object::uid); listed != all.end())
      found = *listed;
  }
  if (!found || found.uid() != uid) co_return std::optional<Operation>();
  MK_CO_ASSIGN(Operation out, volumes::read_operation(found));
  co_return std::optional(std::move(out));
}

rt::Task<Result<std::vector<Operation>>> unfinished_operations(const Run& run) {
  MK_CO_ASSIGN(const auto all, co_await list_operations(run));
  std::vector<Operation> out;
  for (const api::Object& each : all)
    if (auto read = volumes::read_operation(each); read.ok() && !read->status.has_ended())
      out.push_back(std::move(*read));
  co_return out;
}

volumes::OperationStatus first_status(const Run& run, volumes::Plan plan) {
  return {.phase = volumes::Phase::kCopying,
          .cluster = run.server.files.cluster_id,
          .notes = std::move(plan.notes),
          .items = std::move(plan.items)};
}

rt::Task<Result<Operation>> create_operation(const Run& run, volumes::OperationSpec spec,
                                             volumes::OperationStatus status) {
  const std::string name = fmt::format("{}-{}", to_lower(api::record::name_of(spec.type)), random_token(8));
  api::Json json = api::JsonObject{{"apiVersion", "storage.mk.io/v1"}, {"kind", "VolumeOperation"}};
  api::set(json, "metadata.name", api::text(name));
  api::set(json, "metadata.labels", api::JsonObject{{kManagedBy, "mk"}});
  api::set(json, "spec", api::record::encode(spec));
  MK_CO_ASSIGN(const api::Object created, co_await run.create(kOperations, "", api::Object(std::move(json))));
  MK_CO_ASSIGN(Operation out, volumes::read_operation(created));
  MK_CO_TRY(co_await save_status(run, out, status));
  out.status = std::move(status);
  co_return out;
}

rt::Task<Result<void>> save_status(const Run& run, Operation seen, volumes::OperationStatus status,
                                   std::string progress) {
  MK_CO_ASSIGN(api::Object object, co_await run.find(kOperations, api::Key("", seen.name)));
  const auto present = object ? volumes::read_operation(object) : Operation();
  const bool commits = status.is_committed() && !seen.status.is_committed();
  if (!present.ok() || present->uid != seen.uid || present->status != seen.status ||
      (commits && present->is_deleted))
    co_return Error(Reason::kConflict, "the operation " + seen.name + " has changed");
  if (seen.status.items.empty() && !status.items.empty()) {
    MK_CO_ASSIGN(object, co_await write_finalizer(run, object, true));
  }
  const api::Object changed = volumes::with_status(object, status, run.now(), progress);
  MK_CO_ASSIGN(object,
               co_await run.server.admin.update(kOperations, changed, "status", client::WriteOptions()));
  if (status.has_ended()) MK_CO_TRY(co_await write_finalizer(run, object, false));
  co_return ok();
}

// A user's own object stays, because a tool that applies manifests would create it again, and so repeat it.
rt::Task<Result<void>> collect_operations(const Run& run) {
  MK_CO_ASSIGN(auto all, co_await list_operations(run));
  std::ranges::reverse(all);
  std::size_t ended = 0;
  for (const api::Object& each : all) {
    const auto read = volumes::read_operation(each);
    if (!read.ok() || (!read->status.has_ended() && !read->status.items.empty())) continue;
    MK_CO_TRY(co_await write_finalizer(run, each, false));
    if (each.deleting() || each.label(kManagedBy) != "mk" ||
        (read->status.has_ended() && ++ended <= kEndedKept))
      continue;
    client::DeleteOptions options;
    options.uid = each.uid();
    MK_CO_TRY(co_await run.server.admin.remove(kOperations, each.key(), std::move(options)));
  }
  co_return ok();
}

}  // namespace mk::backup

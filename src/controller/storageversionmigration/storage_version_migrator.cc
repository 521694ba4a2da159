#include "storageversionmigration/storage_version_migrator.h"

#include <fmt/format.h>

#include "kit/objects.h"
#include "mk/api/editors/apiextensionsv1.h"
#include "mk/api/editors/storagemigrationv1.h"

namespace mk::controller {

namespace apiextensionsv1 = api::apiextensionsv1;
namespace storagemigrationv1 = api::storagemigrationv1;
namespace {

const api::Gvr kMigrations{"storagemigration.k8s.io", "v1", "storageversionmigrations"};
constexpr std::int64_t kPage = 500;
// A resource that was defined a moment ago is not served yet.
constexpr auto kLookFor = std::chrono::minutes(1);
constexpr auto kAskAgainIn = std::chrono::seconds(5);

constexpr char kMigrating[] = "StorageMigrating";  // a condition of definitions

bool ended(storagemigrationv1::StorageVersionMigration migration) {
  return holds(condition_named(migration.status().conditions(), "Succeeded")) ||
         holds(condition_named(migration.status().conditions(), "Failed"));
}

std::string storage_version(apiextensionsv1::CustomResourceDefinition definition) {
  for (const auto version : definition.spec().versions())
    if (version.storage()) return std::string(version.name());
  return "";
}

// Whoever changed or removed the object meanwhile has done the work.
bool was_done_by_others(const Error& error) {
  return error.is(Reason::kConflict) || error.is(Reason::kNotFound);
}

}  // namespace

StorageVersionMigrator::StorageVersionMigrator(Context& context_)
    : Controller(context_, "storage-version-migrator-controller", 1),
      migrations_(watch(kMigrations, self)),
      defined_(cache(kDefinitions)) {}

std::optional<api::Gvr> StorageVersionMigrator::find(std::string_view group, std::string_view name) const {
  const auto is_it = [&](const api::ResourceInfo& resource) {
    return resource.gvr.group == group && resource.gvr.resource == name && resource.has_verb("patch");
  };
  for (const auto& resource : api::builtin_resources())
    if (is_it(resource)) return resource.gvr;
  for (const auto* resource : defined_.all())
    if (is_it(*resource)) return resource->gvr;
  return std::nullopt;
}

// Nothing to tell where a resource is built in.
rt::Task<Result<void>> StorageVersionMigrator::tell_definition(api::Object migration, std::string reason) {
  const api::Key key(
      "", fmt::format("{}.{}",
                      storagemigrationv1::StorageVersionMigration(migration).spec().resource().resource(),
                      storagemigrationv1::StorageVersionMigration(migration).spec().resource().group()));
  const auto found = co_await client().get(kDefinitions, key);
  if (!found.ok() && found.error().is(Reason::kNotFound)) co_return ok();
  if (!found.ok()) co_return found.error();

  const apiextensionsv1::CustomResourceDefinition definition(*found);
  const auto generation = definition.metadata().generation();
  // Whoever changed it meanwhile may have chosen another version to store.
  const auto before = condition_named(definition.status().conditions(), kMigrating);
  const bool as_it_was = before && before.observed_generation() == generation;
  const bool running = reason == "MigrationRunning", moved = reason == "MigrationSucceeded";
  std::string message = running ? fmt::format("Migration {} is running", migration.name())
                        : moved ? "The migration has succeeded"
                                : "The migration has failed";
  if (moved)
    message += as_it_was ? " and the stored versions have been updated"
                         : " but the stored versions have not been updated due to a generation mismatch";
  api::Draft<apiextensionsv1::CustomResourceDefinition> patch;
  patch.metadata().resource_version().set(found->resource_version());
  const auto conditions = patch.status().conditions();
  conditions.set(definition.status().conditions());
  if (const auto changed = set_condition(
          conditions, Condition(kMigrating, running ? "True" : "False", reason, message), clock().now()))
    changed->observed_generation().set(generation);
  conditions.for_each([generation](auto present, auto editor) {
    if (present.type().text() == kMigrating) editor.observed_generation().set(generation);
  });
  if (moved && as_it_was) patch.status().stored_versions().append().set(storage_version(definition));
  MK_CO_TRY(co_await client().patch(kDefinitions, key, "status", client::PatchType::kMerge, patch.patch(),
                                    client::WriteOptions()));
  co_return ok();
}

// The change of its status brings the migration back here.
rt::Task<Result<void>> StorageVersionMigrator::begin(api::Object migration) {
  MK_CO_TRY(co_await tell_definition(migration, "MigrationRunning"));
  auto changed = with_condition(
      migration, Condition("Running", "True", "MigrationRunning", "The migration is running"), clock().now());
  co_return co_await write_status(kMigrations, migration, std::move(changed));
}

rt::Task<Result<std::string>> StorageVersionMigrator::migrate(api::Gvr resource) {
  std::string began_with;
  client::ListOptions page;
  page.limit = kPage;
  do {
    MK_CO_ASSIGN(const auto list, co_await client().list(resource, "", page));
    if (began_with.empty()) began_with = list.resource_version;
    for (const auto& object : list.items) {
      api::Draft<api::AnyObject> nothing;
      nothing.metadata().uid().set(object.uid());
      nothing.metadata().resource_version().set(object.resource_version());
      const auto written = co_await client().patch(resource, object.key(), "", client::PatchType::kMerge,
                                                   nothing.patch(), client::WriteOptions());
      if (!written.ok() && !was_done_by_others(written.error())) co_return written.error();
    }
    page.continue_token = list.continue_token;
  } while (!page.continue_token.empty());
  co_return began_with;
}

rt::Task<Result<void>> StorageVersionMigrator::reconcile(api::Key key) {
  const auto migration = migrations_.get(key);
  if (!migration || migration.deleting() || ended(migration)) co_return ok();
  if (!holds(condition_named(storagemigrationv1::StorageVersionMigration(migration).status().conditions(),
                             "Running")))
    co_return co_await begin(migration);
  const std::string group(storagemigrationv1::StorageVersionMigration(migration).spec().resource().group()),
      name(storagemigrationv1::StorageVersionMigration(migration).spec().resource().resource());
  const auto resource = find(group, name);
  if (!resource && clock().now() < created_at(migration) + kLookFor) {
    enqueue_after(key, kAskAgainIn);
    co_return ok();
  }
  const auto done = resource ? co_await migrate(*resource)
                             : Result<std::string>(Error(Reason::kNotFound, "no such resource is served"));
  Condition end("Succeeded", "True", "StorageVersionMigrationSucceeded", "Migration completed");
  if (!done.ok()) {
    // What a busy server refuses is asked again.
    const bool for_good = done.error().is(Reason::kNotFound) || done.error().is(Reason::kInvalid) ||
                          done.error().is(Reason::kForbidden) || done.error().is(Reason::kBadRequest);
    if (!for_good) co_return done.error();
    end = Condition("Failed", "True", "StorageVersionMigrationFailed",
                    fmt::format("migration encountered unhandled error: {}", done.error().message()));
  }
  MK_CO_TRY(co_await tell_definition(migration, done.ok() ? "MigrationSucceeded" : "MigrationFailed"));
  api::Draft<storagemigrationv1::StorageVersionMigration> changed(migration);
  if (done.ok()) changed.status().resource_version().set(*done);
  set_condition(changed.status().conditions(),
                Condition("Running", "False", "MigrationCompleted", "Migration completed"), clock().now());
  set_condition(changed.status().conditions(), end, clock().now());
  co_return co_await write_status(kMigrations, migration, changed.finish());
}

}  // namespace mk::controller

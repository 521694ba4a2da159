#include "bootstrap/cron_time_zones.h"

#include "cacher/cached_object.h"
#include "mk/api/cron.h"
#include "mk/api/readable.h"
#include "strategies/workload.h"

namespace mk::apiserver {
namespace {

const api::Gvr kCronJobs{"batch", "v1", "cronjobs"};
const api::Key kMarker("", api::kCronJobsMigration);

bool is_done(Cacher& cacher) {
  return static_cast<bool>(cacher.get(api::kMigrations, kMarker));
}

bool names_no_zone(const api::Object& cron) {
  return cron.annotation(api::kDefaultTimeZoneAnnotation).empty() && cron.text_at("spec.timeZone").empty() &&
         cron.annotation(api::kUnreadableAnnotation).empty();
}

store::Operation annotate(const api::Object& cron) {
  api::Json changed = cron.json();
  ensure_object(changed, "metadata.annotations").as_object()[api::kDefaultTimeZoneAnnotation] = "UTC";
  return {store::Operation::Kind::kPut, Cacher::store_key(kCronJobs, cron.key()), encode_stored(changed),
          revision_of(cron)};
}

}  // namespace

std::unordered_set<std::string> cron_jobs_in_utc(Cacher& cacher) {
  std::unordered_set<std::string> out;
  if (is_done(cacher)) return out;
  cacher.resource(kCronJobs).for_each("", [&out](const api::Object& cron) {
    out.emplace(cron.uid());
    return true;
  });
  return out;
}

rt::Task<Result<void>> keep_cron_jobs_in_utc(Cacher& cacher, std::unordered_set<std::string> uids) {
  while (!is_done(cacher)) {
    std::vector<store::Operation> operations;
    operations.emplace_back(store::Operation::Kind::kPut, Cacher::store_key(api::kMigrations, kMarker),
                            encode_stored(api::cron_jobs_migration()), store::Operation::kAbsent);
    cacher.resource(kCronJobs).for_each("", [&](const api::Object& cron) {
      if (uids.contains(std::string(cron.uid())) && names_no_zone(cron)) operations.push_back(annotate(cron));
      return true;
    });
    auto done = co_await cacher.store().commit(std::move(operations), store::Durability::kDurable);
    if (done.ok()) break;
    if (!done.error().is(Reason::kConflict)) co_return std::move(done).error();
    MK_CO_TRY(co_await cacher.store().linearize());
  }
  co_return ok();
}

}  // namespace mk::apiserver

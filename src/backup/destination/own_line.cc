#include "destination/own_line.h"

#include <algorithm>

#include "destination/ledger.h"
#include "mk/api/editors/corev1.h"
#include "mk/api/record.h"
#include "mk/api/resource.h"
#include "mk/base/log.h"
#include "mk/snapshots/places.h"
#include "mk/snapshots/snapshots.h"

namespace mk::backup {
namespace {

constexpr char kLineNamespace[] = "kube-system", kLineName[] = "mk-backup-line", kLineKey[] = "line";

rt::Task<Result<api::Object>> find_line_map(const Run& run) {
  return run.find(api::resources::kConfigMaps, api::Key(kLineNamespace, kLineName));
}

rt::Task<Result<void>> write_line_map(const Run& run, api::Object present, Line line) {
  api::Draft<api::corev1::ConfigMap> map;
  map.set_kind();
  map.metadata().ns().set(kLineNamespace);
  map.metadata().name().set(kLineName);
  if (present) map.metadata().resource_version().set(present.resource_version());
  map.data()[kLineKey].set(api::to_json(api::record::encode(line)));
  auto written = present ? co_await run.update(api::resources::kConfigMaps, map.finish())
                         : co_await run.create(api::resources::kConfigMaps, kLineNamespace, map.finish());
  if (!written.ok()) co_return std::move(written).error().wrap("record the line of the backups");
  co_return ok();
}

}  // namespace

rt::Task<Result<Line>> own_line(const Run& run) {
  MK_CO_ASSIGN(const api::Object present, co_await find_line_map(run));
  const auto stored = api::record::parse<Line>(api::corev1::ConfigMap(present).data()[kLineKey], own_data());
  const std::string& cluster = run.server.files.cluster_id;
  if (stored.ok() && stored->cluster == cluster) co_return stored;
  Line line;
  if (stored.ok()) {
    MK_CO_ASSIGN(const auto records, co_await read_records(run, false));
    std::int64_t last_number = 0;
    for (const DestinationRecord& each : records) last_number = std::max(last_number, each.last_number);
    const auto former = snapshots::former_cluster_ids(run.server.options.paths());
    line = stored->continued(former, snapshots::node_name_of(run.server.options), last_number, run.now());
  }
  line.cluster = cluster;
  line.began = run.now();
  // A store that takes no write must not prevent a restore. The next call repeats it.
  if (const auto written = co_await write_line_map(run, present, line); !written.ok())
    Log("node").info("the line of the backups is recorded later", "why", written.error().message());
  co_return line;
}

rt::Task<Result<void>> record_line(const Run& run, Line line) {
  line.cluster = run.server.files.cluster_id;
  MK_CO_ASSIGN(const api::Object present, co_await find_line_map(run));
  co_return co_await write_line_map(run, present, std::move(line));
}

}  // namespace mk::backup

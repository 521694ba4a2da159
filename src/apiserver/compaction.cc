#include "compaction.h"

#include "mk/base/log.h"

// Each round forgets what was already there a round ago, so that every change is kept for at least one.
namespace mk::apiserver {
namespace {

constexpr Log kCompactionLog("apiserver");
constexpr auto kCompactEvery = std::chrono::minutes(5);
// As in Kubernetes' watch cache: a little more than the minute between a watch's bookmarks.
constexpr auto kHistoryAge = std::chrono::seconds(75);

}  // namespace

rt::Task<> compact_store(Cacher& cacher, rt::Clock& clock) {
  store::Store& store = cacher.store();
  store::Revision keep_from = store.revision();
  for (;;) {
    co_await clock.sleep_for(kCompactEvery);
    const store::Revision now = store.revision();
    if (keep_from > store.compacted()) {
      auto done = co_await store.compact(keep_from);
      if (!done.ok()) kCompactionLog.warn("compaction failed", "error", done.error().message());
    }
    cacher.drop_unused_indexes();
    keep_from = now;
  }
}

rt::Task<> expire_caches(Cacher& cacher, Metrics& metrics, const ResourceTable& table, rt::Clock& clock) {
  for (;;) {
    const store::Revision keep_from = cacher.revision();
    co_await clock.sleep_for(kHistoryAge);
    cacher.expire_history(keep_from);
    metrics.drop_unserved(table);
  }
}

}  // namespace mk::apiserver

#include "compaction.h"

#include "mk/base/log.h"
#include "mk/base/retried_work.h"

// Each round forgets what was already there a round ago, so that every change is kept for at least one.
namespace mk::apiserver {
namespace {

// The first round is short, so that the store of a server that keeps restarting does not grow without limit.
constexpr auto kFirstRound = std::chrono::minutes(1), kCompactEvery = std::chrono::minutes(5);
// As in Kubernetes' watch cache: a little more than the minute between a watch's bookmarks.
constexpr auto kHistoryAge = std::chrono::seconds(75);

}  // namespace

rt::Task<> compact_store(Cacher& cacher, rt::Clock& clock) {
  store::Store& store = cacher.store();
  store::Revision keep_from = store.revision();
  RetriedWork work("apiserver", "CompactionFailed", "cannot compact the store");

  for (auto round = kFirstRound;; round = kCompactEvery) {
    co_await clock.sleep_for(round);
    const store::Revision now = store.revision();
    if (keep_from > store.compacted())
      work.record(co_await store.compact(keep_from));
    else
      work.end();
    cacher.drop_unused_indexes();
    keep_from = now;
  }
}

rt::Task<> expire_caches(Cacher& cacher, Metrics& metrics, const ResourceTable& table, rt::Clock& clock) {
  for (;;) {
    const store::Revision keep_from = cacher.revision();
    co_await clock.sleep_for(kHistoryAge);
    cacher.expire_history(keep_from);
    cacher.encoded_items().drop_unused();
    metrics.drop_unserved(table);
  }
}

}  // namespace mk::apiserver

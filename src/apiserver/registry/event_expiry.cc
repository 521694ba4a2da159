#include "registry/event_expiry.h"

#include <algorithm>

#include "cacher/cached_object.h"
#include "mk/api/views/corev1.h"
#include "mk/base/log.h"

namespace mk::apiserver {
namespace {

std::optional<rt::WallTime> last_write_of(api::corev1::Event event) {
  return std::max({rt::parse_time(event.metadata().creation_timestamp()),
                   rt::parse_time(event.last_timestamp()),
                   rt::parse_time(event.series().last_observed_time())});
}

}  // namespace

EventExpiry::EventExpiry(Cacher& cacher, rt::Clock& clock, rt::Duration ttl)
    : cacher_(cacher), clock_(clock), ttl_(ttl) {
  ResourceCache& cache = cacher_.stored("events");
  cache.for_each("", [this](const api::Object& event) {
    const Written written{event.key(), clock_.mono()};
    // A server whose runs are short would otherwise keep every Event.
    if (clock_.now() - last_write_of(event).value_or(clock_.now()) >= ttl_)
      outlive(revision_of(event), written, event);
    else
      young_[revision_of(event)] = written;
    return true;
  });
  cache.on_change([this](const CacheEvent& change) {
    if (change.before) forget(revision_of(change.before), change.key.ns);
    if (!change.removed) young_[change.revision] = {change.key, clock_.mono()};
  });
}

void EventExpiry::forget(store::Revision revision, const std::string& ns) {
  if (young_.erase(revision) + expired_.erase(revision) > 0) return;
  const auto share = kept_.find(ns);
  if (share == kept_.end()) return;
  if (const auto kept = share->second.events.extract(revision)) {
    share->second.bytes -= kept.mapped().bytes;
    kept_bytes_ -= kept.mapped().bytes;
  }
}

void EventExpiry::release_oldest(Share& share) {
  auto oldest = share.events.extract(share.events.begin());
  share.bytes -= oldest.mapped().bytes;
  kept_bytes_ -= oldest.mapped().bytes;
  expired_.insert(std::move(oldest));
}

void EventExpiry::outlive(store::Revision revision, Written written, const api::Object& event) {
  if (!event || api::corev1::Event(event).type() != "Warning") {
    expired_[revision] = std::move(written);
    return;
  }
  Share& share = kept_[written.key.ns];
  written.bytes = event.bytes().size();
  share.bytes += written.bytes;
  kept_bytes_ += written.bytes;
  share.events[revision] = std::move(written);
  while (kept_bytes_ > kKeptBytesMax)
    release_oldest(
        std::ranges::max_element(kept_, {}, [](const auto& each) { return each.second.bytes; })->second);
}

// Moves Events on until about `most` have expired, or none is due.
void EventExpiry::sort_out(std::size_t most) {
  constexpr auto kWarningTtl = std::chrono::days(7);
  const auto has_due = [now = clock_.mono()](const Events& events, rt::Duration ttl) {
    return !events.empty() && now - events.begin()->second.at >= ttl;
  };
  while (expired_.size() < most && has_due(young_, ttl_)) {
    const auto due = young_.extract(young_.begin());
    outlive(due.key(), due.mapped(), cacher_.stored("events").get(due.mapped().key));
  }
  for (auto& [ns, share] : kept_)
    while (has_due(share.events, kWarningTtl)) release_oldest(share);
  std::erase_if(kept_, [](const auto& each) { return each.second.events.empty(); });
}

rt::Task<Result<void>> EventExpiry::expire() {
  constexpr std::size_t kBatch = 200;
  for (;;) {
    sort_out(kBatch);
    std::vector<store::Operation> removals;
    for (const auto& [revision, written] : expired_) {
      if (removals.size() == kBatch) break;
      removals.emplace_back(store::Operation::Kind::kRemove,
                            Cacher::store_key({"", "v1", "events"}, written.key), SharedBytes(), revision);
    }
    if (removals.empty()) co_return ok();
    MK_CO_TRY(co_await cacher_.commit(std::move(removals)));
    co_await rt::yield();
  }
}

rt::Task<> EventExpiry::run() {
  const auto period = std::clamp<rt::Duration>(ttl_ / 10, std::chrono::seconds(1), std::chrono::minutes(1));
  for (;;) {
    co_await clock_.sleep_for(period);
    // A conflict or a lost quorum ends the round, and the next one continues.
    if (const auto done = co_await expire(); !done.ok())
      Log("apiserver").debug("cannot delete expired Events", "error", done.error().message());
  }
}

}  // namespace mk::apiserver

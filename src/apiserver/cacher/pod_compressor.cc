#include "cacher/pod_compressor.h"

#include "cacher/cached_object.h"
#include "mk/store/packing.h"

namespace mk::apiserver {

void PodCompressor::prepare(CacheEvent& event, const ObjectTable& pods) {
  if (event.removed || pods.entries().size() < kPodsMin) return;
  event.after = api::Object::compressible(
      event.after.bytes(), [](const SharedBytes& kept, std::int64_t) { return store::unpack(kept).value(); });
  waiting_.emplace_back(event.key, event.revision);
  if (waiting_.size() <= kDelay) return;

  const auto [key, revision] = std::move(waiting_.front());
  waiting_.pop_front();
  const auto found = pods.entries().find(key);
  if (found == pods.entries().end()) return;
  const api::Object pod = found->second.object.open();
  if (revision_of(pod) == revision) pod.compress(store::pack(pod.bytes()));
}

}  // namespace mk::apiserver

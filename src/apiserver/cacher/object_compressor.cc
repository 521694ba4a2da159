#include "cacher/object_compressor.h"

#include "cacher/cached_object.h"
#include "mk/store/packing.h"

namespace mk::apiserver {

void ObjectCompressor::prepare(CacheEvent& event, const ObjectTable& objects) {
  if (event.removed || objects.entries().size() < kObjectsMin) return;
  event.after = api::Object::compressible(
      event.after.bytes(), [](const SharedBytes& kept, std::int64_t) { return store::unpack(kept).value(); });
  waiting_.emplace_back(event.key, event.revision);
  if (waiting_.size() <= kDelay) return;

  const auto [key, revision] = std::move(waiting_.front());
  waiting_.pop_front();
  const auto found = objects.entries().find(key);
  if (found == objects.entries().end()) return;
  const api::Object object = found->second.object.open();
  if (revision_of(object) == revision) object.compress(store::pack(object.bytes()));
}

}  // namespace mk::apiserver

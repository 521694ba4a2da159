#pragma once

#include <deque>
#include <utility>

#include "cacher/event.h"
#include "cacher/object_table.h"

namespace mk::apiserver {

// Compresses the cached objects of a large resource once they have stopped changing. The informers of this
// process share these objects, so they shrink too. Each later read decompresses a temporary copy.
class ObjectCompressor {
 public:
  static constexpr std::size_t kObjectsMin = 5000;
  static constexpr std::size_t kDelay = 4000;  // writes of other objects of the resource

  // Must see each event before `objects` does, and may replace its object with an equal one.
  void prepare(CacheEvent& event, const ObjectTable& objects);

 private:
  std::deque<std::pair<api::Key, store::Revision>> waiting_;
};

}  // namespace mk::apiserver

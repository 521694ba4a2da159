#pragma once

#include <deque>
#include <utility>

#include "cacher/event.h"
#include "cacher/object_table.h"

namespace mk::apiserver {

// Compresses the cached pods of a large cluster once they have stopped changing. The informers of this
// process share these objects, so they shrink too. Each later read decompresses a temporary copy.
class PodCompressor {
 public:
  static constexpr std::size_t kPodsMin = 5000;
  static constexpr std::size_t kDelay = 4000;  // writes of other pods

  // Must see each event before `pods` does, and may replace its object with an equal one.
  void prepare(CacheEvent& event, const ObjectTable& pods);

 private:
  std::deque<std::pair<api::Key, store::Revision>> waiting_;
};

}  // namespace mk::apiserver

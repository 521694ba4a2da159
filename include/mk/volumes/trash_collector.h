#pragma once

#include <map>

#include "mk/rt/clock.h"
#include "mk/volumes/trash.h"

namespace mk::volumes {

// Deletes the entries that have expired, and the oldest ones of a disk that is short of space. Entries age
// only by the monotonic time between passes, so no wall clock can expire them. One thread uses it at a time.
class TrashCollector {
 public:
  explicit TrashCollector(Trash trash) : trash_(std::move(trash)) {}

  struct Outcome {
    std::optional<rt::Duration> next;  // until the next pass; none while the trash is empty
    Result<void> result = ok();
    bool spared_lacks_room = false;
  };
  // Blocking. On the file system of `spared`, only expired entries go, so that the caller can make room
  // first.
  Outcome pass(rt::MonoTime now, const std::string& spared = "");

 private:
  struct Countdown {
    std::string id = {}, directory = {};
    std::int64_t seconds = -1;  // -1: the entry does not expire

    static void fields(auto&& field) {
      field("id", &Countdown::id);
      field("directory", &Countdown::directory);
      field("seconds", &Countdown::seconds);
    }
  };
  void advance(rt::MonoTime now);
  void collect(const TrashDirectory& directory, const std::string& spared_id, Outcome& outcome);
  void save(rt::MonoTime now);

  const Trash trash_;
  std::map<std::string, Countdown> countdowns_;  // by id
  std::optional<rt::MonoTime> counted_at_;
  rt::MonoTime saved_at_;
};

}  // namespace mk::volumes

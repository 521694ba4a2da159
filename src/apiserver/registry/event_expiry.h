#pragma once

#include <map>
#include <string>

#include "cacher/cacher.h"
#include "mk/rt/clock.h"

namespace mk::apiserver {

// Deletes Events that were not written for the time to live, as etcd's leases do: without admission, and
// despite finalizers. The age comes from the monotonic clock. At the server's start, an Event
// has outlived that time if its timestamps say so. A Warning stays for a week, as long as all that have
// outlived the time to live fit kKeptBytesMax. Beyond that, the namespace with the most loses its oldest.
// Every server does this work; the first deletion wins.
class EventExpiry {
 public:
  static constexpr std::size_t kKeptBytesMax = 1 << 20;

  // `cacher` is loaded, and gets no change after this object is destroyed. `ttl` is positive.
  EventExpiry(Cacher& cacher, rt::Clock& clock, rt::Duration ttl);
  EventExpiry(const EventExpiry&) = delete;
  EventExpiry& operator=(const EventExpiry&) = delete;

  rt::Task<> run();
  // One round of run(). The cost is proportional to the number of expired Events.
  rt::Task<Result<void>> expire();

 private:
  struct Written {
    api::Key key;
    rt::MonoTime at;
    std::size_t bytes = 0;  // of a Warning that is kept
  };
  using Events = std::map<store::Revision, Written>;
  struct Share {
    Events events;
    std::size_t bytes = 0;
  };

  void forget(store::Revision revision, const std::string& ns);
  void release_oldest(Share& share);
  void outlive(store::Revision revision, Written written, const api::Object& event);  // the time to live
  void sort_out(std::size_t most);

  Cacher& cacher_;
  rt::Clock& clock_;
  const rt::Duration ttl_;
  // The current version of each Event is in one of these three.
  Events young_, expired_;
  std::map<std::string, Share> kept_;  // by namespace
  std::size_t kept_bytes_ = 0;
};

}  // namespace mk::apiserver

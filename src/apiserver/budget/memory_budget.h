#pragma once

#include <functional>
#include <memory>
#include <string>

#include "mk/base/memory_charge.h"
#include "mk/base/process_memory.h"
#include "mk/base/result.h"

namespace mk::apiserver {

enum class MemoryPressure {
  kNone,
  kHigh,      // stored data may not grow
  kCritical,  // only work that keeps the cluster running or frees memory is accepted
};

// The memory limit of a server, its division among buffers, and how near the process is to it
// (docs/reference/bounds.md).
class MemoryBudget {
 public:
  // Without a meter there is never any pressure.
  explicit MemoryBudget(std::size_t limit = 1 << 30, std::shared_ptr<MemoryMeter> meter = nullptr)
      : limit_(limit), meter_(std::move(meter)) {}
  void count_objects_with(std::function<std::size_t()> count) { objects_ = std::move(count); }

  std::size_t history_max() const;
  std::size_t watch_buffers_max() const;
  std::size_t request_bodies_max() const;
  std::size_t connections_max() const;

  MemoryPressure pressure();
  bool has_room(std::size_t bytes) { return fits_below(limit_ / 10 * 9, bytes); }
  // Whether so much memory may be kept only to save time. That ends well below the first threshold.
  bool can_spare(std::size_t bytes) const { return bytes <= limit_ / 32 && used() < limit_ / 2; }
  // Counts and returns a 429. `what` is plural: "new objects".
  Error refuse(std::string_view what);
  // To be called every ten seconds.
  void release_after_peak();
  std::string metrics() const;

 private:
  friend class Reservation;
  std::size_t used() const;
  bool fits_below(std::size_t ceiling, std::size_t more = 0);

  std::size_t limit_;
  std::shared_ptr<MemoryMeter> meter_;
  std::function<std::size_t()> objects_;
  std::size_t objects_when_full_ = 0;  // 0: the process is below the first threshold
  std::size_t after_release_ = 0, rounds_ = 0;
  std::uint64_t refused_ = 0, refused_logged_ = 0;
};

// The working memory of one large request. All reservations share an eighth of the limit, and those of one
// account half of that. An account's first reservation is exempt from both shares, but must pass has_room().
class Reservation {
 public:
  Reservation(MemoryBudget& budget, std::string_view user)
      : budget_(budget), charge_(MemoryUse::kWork, user_account(user)) {}

  Result<void> require(std::size_t bytes);
  // For memory that is allocated already.
  void add(std::size_t bytes) { charge_.force(charge_.bytes() + bytes); }
  void remove(std::size_t bytes) { charge_.force(charge_.bytes() - bytes); }

 private:
  MemoryBudget& budget_;
  MemoryCharge charge_;
};

}  // namespace mk::apiserver

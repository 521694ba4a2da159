#include "budget/memory_budget.h"

#include <fmt/format.h>

#include <algorithm>

#include "mk/api/object.h"
#include "mk/base/log.h"

namespace mk::apiserver {
namespace {

constexpr Log kLog("apiserver");

constexpr std::size_t mebibytes(std::size_t count) {
  return count << 20;
}

}  // namespace

std::size_t MemoryBudget::history_max() const {
  return std::clamp(limit_ / 16, mebibytes(4), mebibytes(32));
}

std::size_t MemoryBudget::watch_buffers_max() const {
  return std::clamp(limit_ / 16, mebibytes(8), mebibytes(256));
}

std::size_t MemoryBudget::request_bodies_max() const {
  return std::clamp(limit_ / 16, mebibytes(8), mebibytes(256));
}

// A connection takes up to 45 kB, so all of them take about a third of the limit.
std::size_t MemoryBudget::connections_max() const {
  return limit_ / (128 << 10);
}

// Compressed objects count with their full size, because one list can decompress all of them. The kernel
// charges the files of a tmpfs to the process that wrote them.
std::size_t MemoryBudget::used() const {
  if (!meter_) return 0;
  constexpr std::uint64_t kMost = SIZE_MAX / 16 * 15;  // callers add to the result
  return std::min(meter_->used() + charged_memory(MemoryUse::kVolumes) + api::bytes_saved_by_compression(),
                  kMost);
}

bool MemoryBudget::fits_below(std::size_t ceiling, std::size_t more) {
  if (!meter_ || used() + more < ceiling) return true;
  meter_->release();
  return used() + more < ceiling;
}

MemoryPressure MemoryBudget::pressure() {
  if (fits_below(limit_ / 3 * 2)) {
    objects_when_full_ = 0;
    return MemoryPressure::kNone;
  }
  const std::size_t objects = objects_ ? objects_() : 0;
  if (objects_when_full_ == 0) objects_when_full_ = objects;
  if (used() >= limit_ / 6 * 5) return MemoryPressure::kCritical;
  // Deleted objects leave gaps in the heap that the kernel cannot take back, but that new objects fill.
  return objects < objects_when_full_ / 10 * 9 ? MemoryPressure::kNone : MemoryPressure::kHigh;
}

Error MemoryBudget::refuse(std::string_view what) {
  ++refused_;
  Error error(Reason::kTooManyRequests,
              fmt::format("the server has no memory for {} within its limit of {} MiB; try again later, "
                          "delete objects or raise --memory-limit",
                          what, limit_ >> 20));
  error.retry_after_seconds = 2;
  return error;
}

// The kernel cannot tell how much of the heap is free, so a process releases once a minute, or sooner if it
// has grown.
void MemoryBudget::release_after_peak() {
  if (!meter_) return;
  const std::size_t now = used(), slack = mebibytes(4);
  const std::uint64_t refused = refused_ + refused_charges();
  if (refused != refused_logged_)
    kLog.warn("requests were refused for lack of memory", "count", refused - refused_logged_, "used_mib",
              now >> 20, "limit_mib", limit_ >> 20);
  refused_logged_ = refused;
  const bool grew = now > after_release_ + std::max(slack, after_release_ / 8);
  if (!grew && ++rounds_ % 6 != 0) return;
  meter_->release();
  after_release_ = used();
}

std::string MemoryBudget::metrics() const {
  std::string out;
  const auto add = [&out](std::string_view name, std::string_view type, std::uint64_t value) {
    out += fmt::format("# TYPE mk_memory_{0} {1}\nmk_memory_{0} {2}\n", name, type, value);
  };
  add("limit_bytes", "gauge", limit_);
  add("used_bytes", "gauge", used());
  add("reserved_bytes", "gauge", charged_memory(MemoryUse::kWork));
  add("refused_requests_total", "counter", refused_ + refused_charges());
  return out;
}

Result<void> Reservation::require(std::size_t bytes) {
  const std::size_t limit = budget_.limit_;
  const std::size_t held = charge_.account_bytes();
  const bool granted = held == charge_.bytes() ? budget_.has_room(bytes)
                                               : held + bytes <= limit / 16 &&
                                                     charged_memory(MemoryUse::kWork) + bytes <= limit / 8 &&
                                                     budget_.pressure() != MemoryPressure::kCritical;
  if (!granted) return budget_.refuse("more large requests");
  add(bytes);
  return ok();
}

}  // namespace mk::apiserver

#include "work_table.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <ctime>
#include <functional>
#include <memory>

#include "errno_error.h"
#include "mk/base/crash.h"
#include "mk/base/sys.h"
#include "mk/base/unique_fd.h"
#include "mk/base/utf8.h"

namespace mk {
namespace detail {
namespace {

// A unit is the cause of an OOM kill if it holds so many bytes and such a part of the heap.
constexpr std::int64_t kSuspectBytes = 32 << 20, kSuspectHeapDivisor = 4;
constexpr std::int64_t kStuckSeconds = 60;  // half of the service's WatchdogSec

WorkTable table_in_memory;
WorkTable* current_table = &table_in_memory;
constinit thread_local WorkTable::Evidence* newest_of_thread = nullptr;

std::int64_t monotonic_seconds() {
  timespec now{};
  ::clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
  return now.tv_sec;
}

template <std::size_t kSize>
void store_text(std::array<char, kSize>& field, std::string_view text) {
  field[utf8_head(text, kSize - 1).copy(field.data(), kSize - 1)] = '\0';
}

template <std::size_t kSize>
std::string load_text(const std::array<char, kSize>& field) {
  return {field.data(), ::strnlen(field.data(), kSize)};
}

LastWork last_work_in(const WorkTable& table) {
  std::vector<const WorkTable::Slot*> suspects;
  for (std::size_t i = 0; i < table.slots.size(); ++i)
    if (table.is_suspect(i)) suspects.push_back(&table.slots[i]);
  std::ranges::sort(suspects, std::greater(), [](const WorkTable::Slot* slot) { return slot->order.load(); });
  LastWork out{table.crashed, load_text(table.crashed_thread_name), {}};
  for (const auto* slot : suspects)
    out.units.push_back({load_text(slot->component), load_text(slot->object)});
  return out;
}

}  // namespace

int WorkTable::enter(std::string_view component, std::string_view object) {
  const std::uint32_t order = entered.fetch_add(2, std::memory_order_relaxed) | 1U;  // odd, so never 0
  for (std::size_t i = 0; i < slots.size(); ++i) {
    Slot& slot = slots[i];
    std::uint32_t free = 0;
    if (slot.order.load(std::memory_order_relaxed) != 0 || !slot.order.compare_exchange_strong(free, order))
      continue;
    evidence[i] = {nullptr, nullptr, monotonic_seconds(), 0, false};
    newest_of_thread = &evidence[i];
    store_text(slot.component, component);
    store_text(slot.object, object);
    slot.thread.store(::pthread_self(), std::memory_order_release);
    return static_cast<int>(i);
  }
  newest_of_thread = nullptr;
  return kNoSlot;
}

void WorkTable::leave(int slot) {
  if (slot == kNoSlot) return;
  slots[static_cast<std::size_t>(slot)].thread.store(0, std::memory_order_relaxed);
  slots[static_cast<std::size_t>(slot)].order.store(0, std::memory_order_release);
}

void WorkTable::blame_for_signal() {
  const std::int64_t stuck_since = monotonic_seconds() - kStuckSeconds;
  for (std::size_t i = 0; i < slots.size(); ++i) {
    const pthread_t thread = slots[i].thread;
    if (thread != 0 && (crashed_thread != 0 ? thread == crashed_thread : evidence[i].began <= stuck_since))
      evidence[i].caused_signal = evidence[i].runs();
  }
}

// Freed memory has no known owner, so it relieves every unit of the thread.
void WorkTable::charge(std::int64_t bytes) {
  heap += bytes;
  for (std::size_t i = 0; i < slots.size(); ++i)
    if (slots[i].thread == ::pthread_self() && (bytes < 0 || evidence[i].runs()))
      evidence[i].held = std::max<std::int64_t>(evidence[i].held + bytes, 0);
}

bool WorkTable::is_suspect(std::size_t slot) const {
  if (slots[slot].thread == 0) return false;
  if (crashed) return evidence[slot].caused_signal;
  return evidence[slot].held >= std::max(kSuspectBytes, heap / kSuspectHeapDivisor);
}

WorkTable& work_table() {
  return *current_table;
}

}  // namespace detail

void set_task_of_newest_unit(const void* task, bool (*runs)(const void*)) {
  if (detail::newest_of_thread == nullptr) return;
  detail::newest_of_thread->task_runs = runs;
  detail::newest_of_thread->task = task;
}

void count_heap_change(std::int64_t bytes) noexcept {
  constexpr std::int64_t kStep = 4 << 20;
  constinit static thread_local std::int64_t uncharged = 0;
  uncharged += bytes;
  if (uncharged > -kStep && uncharged < kStep) return;
  detail::work_table().charge(uncharged);
  uncharged = 0;
}

Result<LastWork> record_work_in(const std::string& path) {
  constexpr off_t kSize = sizeof(detail::WorkTable);
  const UniqueFd file(sys::open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600));
  if (!file) return errno_error("open", path);
  const auto previous = std::make_unique<detail::WorkTable>();
  const bool has_previous = ::read(file.get(), previous.get(), kSize) == kSize;
  if (::ftruncate(file.get(), 0) != 0) return errno_error("truncate", path);
  // Allocated now, because a write to a hole of a full file system would raise SIGBUS.
  errno = ::posix_fallocate(file.get(), 0, kSize);
  if (errno != 0) return errno_error("allocate", path);
  void* mapped = ::mmap(nullptr, kSize, PROT_READ | PROT_WRITE, MAP_SHARED, file.get(), 0);
  if (mapped == MAP_FAILED) return errno_error("map", path);
  detail::current_table = static_cast<detail::WorkTable*>(mapped);
  return has_previous ? detail::last_work_in(*previous) : LastWork();
}

}  // namespace mk

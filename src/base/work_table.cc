#include "work_table.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <functional>
#include <memory>
#include <utility>

#include "errno_error.h"
#include "mk/base/crash.h"
#include "mk/base/sys.h"
#include "mk/base/unique_fd.h"
#include "mk/base/utf8.h"

namespace mk {
namespace detail {
namespace {

WorkTable table_in_memory;
WorkTable* current_table = &table_in_memory;

template <std::size_t kSize>
void store_text(std::array<char, kSize>& field, std::string_view text) {
  field[utf8_head(text, kSize - 1).copy(field.data(), kSize - 1)] = '\0';
}

template <std::size_t kSize>
std::string load_text(const std::array<char, kSize>& field) {
  return {field.data(), ::strnlen(field.data(), kSize)};
}

LastWork last_work_in(const WorkTable& table) {
  std::vector<const WorkTable::Slot*> running;
  for (const auto& slot : table.slots)
    if (table.is_suspect(slot)) running.push_back(&slot);
  std::ranges::sort(running, std::greater(), [&table](const WorkTable::Slot* slot) {
    return std::pair(slot->thread == table.growing_thread, slot->order.load());
  });
  LastWork out{table.crashed, load_text(table.crashed_thread_name), {}};
  for (const auto* slot : running) out.units.push_back({load_text(slot->component), load_text(slot->object)});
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
    slot.thread = ::pthread_self();
    store_text(slot.component, component);
    store_text(slot.object, object);
    return static_cast<int>(i);
  }
  return kNoSlot;
}

void WorkTable::leave(int slot) {
  if (slot != kNoSlot) slots[static_cast<std::size_t>(slot)].order.store(0, std::memory_order_release);
}

WorkTable& work_table() {
  return *current_table;
}

}  // namespace detail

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

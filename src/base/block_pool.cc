// The reserved range is cut into spans, each of which holds blocks of one size. Threads take and return
// blocks in batches. All bookkeeping lies outside the blocks, so an overflow or a use after free cannot forge
// a free list.
#include "mk/base/block_pool.h"

#include <pthread.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <cstdint>
#include <cstdlib>
#include <mutex>
#include <span>
#include <utility>

#include "mk/base/assert.h"
#include "mk/base/crash.h"

namespace mk::block_pool {
namespace {

constexpr std::size_t kSpanSize = 16 << 10, kStep = 16, kGrowth = 8 << 20;
// The larger sizes divide a span with little left over.
constexpr std::array<std::uint32_t, 32> kSizes{16,  32,   48,   64,   80,   96,   112,  128,  144,  160, 176,
                                               192, 208,  224,  240,  256,  320,  384,  448,  512,  624, 736,
                                               848, 1024, 1168, 1360, 1632, 2048, 2336, 2720, 3264, 4096};
constexpr auto kClassBySteps = [] {
  std::array<std::uint8_t, kSizes.back() / kStep + 1> out{};
  for (std::size_t steps = 0; steps < out.size(); ++steps)
    while (kSizes[out[steps]] < steps * kStep) ++out[steps];
  return out;
}();
// Where the blocks of each class begin in a thread's cache.
constexpr auto kFirstSlot = [] {
  std::array<std::uint32_t, kSizes.size() + 1> out{};
  for (std::size_t i = 0; i < kSizes.size(); ++i)
    out[i + 1] = out[i] + std::clamp<std::uint32_t>(kSpanSize / kSizes[i], 8, 256);
  return out;
}();

struct Span {
  Span *next, **link;  // of the list that holds it; `link` points to the pointer to this span
  std::uint32_t free;
  bool has_freed;  // since its free pages were last released
  std::array<std::uint64_t, kSpanSize / kStep / 64> used;

  void insert(Span*& list) {
    next = list;
    if (next != nullptr) next->link = &next;
    link = &list;
    list = this;
  }
  void unlink() const {
    *link = next;
    if (next != nullptr) next->link = link;
  }
};

// Every call reads this, and only trim() writes to it.
struct alignas(64) Range {
  char* blocks = nullptr;
  std::size_t size = 0;
  std::uint8_t* classes = nullptr;  // by span
  std::uint64_t secret = 0;
  std::atomic<unsigned> trims = 0;

  std::size_t offset_of(const void* block) const {
    return reinterpret_cast<std::uintptr_t>(block) - reinterpret_cast<std::uintptr_t>(blocks);
  }
};
constinit Range range;

class Spans {
 public:
  void place_at(Span* spans) { spans_ = spans; }

  // Returns how many blocks there were.
  std::size_t take(std::size_t size_class, std::span<void*> out) {
    const std::lock_guard lock(mutex_);
    std::size_t count = 0;
    while (count < out.size() && (partial_[size_class] != nullptr || add_span(size_class))) {
      Span& span = *partial_[size_class];
      for (std::size_t word = 0; span.free > 0 && count < out.size(); --span.free) {
        while (span.used[word] == UINT64_MAX) ++word;
        const int bit = std::countr_one(span.used[word]);
        span.used[word] |= std::uint64_t{1} << bit;
        out[count++] = memory_of(span) + (word * 64 + bit) * kSizes[size_class];
      }
      if (span.free == 0) span.unlink();
    }
    count_heap_change(static_cast<std::int64_t>(count * kSizes[size_class]));
    return count;
  }

  void put(std::size_t size_class, std::span<void*> blocks) {
    const std::uint32_t size = kSizes[size_class], per_span = kSpanSize / size;
    count_heap_change(-static_cast<std::int64_t>(blocks.size() * size));
    const std::lock_guard lock(mutex_);
    for (const void* block : blocks) {
      Span& span = spans_[range.offset_of(block) / kSpanSize];
      const std::uint32_t inside = range.offset_of(block) % kSpanSize, number = inside / size;
      const std::uint64_t bit = std::uint64_t{1} << number % 64;
      MK_INVARIANT(inside % size == 0 && (span.used[number / 64] & bit) != 0);
      span.used[number / 64] &= ~bit;
      span.has_freed = true;
      if (span.free++ == 0) span.insert(partial_[size_class]);
      if (span.free < per_span) continue;
      span.unlink();
      span.insert(empty_);
    }
  }

  // Returns the pages without a used block to the kernel. False means that there is no such span.
  bool release(std::size_t index) {
    const std::lock_guard lock(mutex_);
    if (index >= count_) return false;
    Span& span = spans_[index];
    if (!std::exchange(span.has_freed, false)) return true;
    const std::size_t size = kSizes[range.classes[index]], page = ::getpagesize();
    std::size_t gap = 0;  // the first page after the last used block
    for (std::size_t number = 0; number < kSpanSize / size; ++number) {
      if ((span.used[number / 64] >> number % 64 & 1) == 0) continue;
      release_pages(span, gap, number * size / page * page);
      gap = ((number + 1) * size + page - 1) / page * page;
    }
    release_pages(span, gap, kSpanSize);
    if (gap == 0) span.unlink(), span.insert(released_);
    return true;
  }

 private:
  char* memory_of(const Span& span) const { return range.blocks + (&span - spans_) * kSpanSize; }

  void release_pages(const Span& span, std::size_t begin, std::size_t end) const {
    if (begin < end) ::madvise(memory_of(span) + begin, end - begin, MADV_DONTNEED);
  }

  bool add_span(std::size_t size_class) {
    Span* span = empty_ != nullptr ? empty_ : released_;
    if (span != nullptr) {
      span->unlink();
    } else if (count_ < range.size / kSpanSize &&
               (count_ * kSpanSize % kGrowth != 0 ||
                ::mprotect(memory_of(spans_[count_]), kGrowth, PROT_READ | PROT_WRITE) == 0)) {
      span = &spans_[count_++];
    } else {
      return false;
    }
    range.classes[span - spans_] = static_cast<std::uint8_t>(size_class);
    span->free = kSpanSize / kSizes[size_class];
    span->insert(partial_[size_class]);
    return true;
  }

  std::mutex mutex_;
  Span* spans_ = nullptr;
  std::size_t count_ = 0;  // of spans that were ever used
  std::array<Span*, kSizes.size()> partial_{};
  Span *empty_ = nullptr, *released_ = nullptr;
};
constinit Spans spans;

// A stack of free blocks for each class: the block that was freed last is the likeliest to be in the CPU's
// cache.
struct ThreadCache {
  unsigned trims;
  std::array<std::uint32_t, kSizes.size()> counts;
  std::array<void*, kFirstSlot.back()> slots;

  std::span<void*> stack(std::size_t size_class) {
    return {slots.data() + kFirstSlot[size_class], slots.data() + kFirstSlot[size_class + 1]};
  }
  void flush() {
    trims = range.trims;
    for (std::size_t i = 0; i < counts.size(); ++i) spans.put(i, stack(i).first(std::exchange(counts[i], 0)));
  }
};
constinit thread_local ThreadCache* thread_cache = nullptr;
pthread_key_t thread_end;

[[gnu::noinline]] ThreadCache& make_cache() {
  thread_cache = static_cast<ThreadCache*>(std::calloc(1, sizeof(ThreadCache)));
  MK_INVARIANT(thread_cache != nullptr);
  ::pthread_setspecific(thread_end, thread_cache);
  return *thread_cache;
}

ThreadCache& own_cache() {
  return thread_cache != nullptr ? *thread_cache : make_cache();
}

void end_cache(void*) {
  thread_cache->flush();
  std::free(std::exchange(thread_cache, nullptr));
}

[[gnu::noinline]] bool refill(ThreadCache& cache, std::size_t size_class) {
  const auto stack = cache.stack(size_class);
  cache.counts[size_class] = spans.take(size_class, stack.first(stack.size() / 4));
  return cache.counts[size_class] > 0;
}

[[gnu::noinline]] void drain(ThreadCache& cache, std::size_t size_class) {
  if (cache.trims != range.trims) return cache.flush();
  const auto stack = cache.stack(size_class), older = stack.first(stack.size() / 2);
  spans.put(size_class, older);
  std::copy(older.end(), stack.end(), stack.begin());
  cache.counts[size_class] -= older.size();
}

// A free block begins with this value.
std::uint64_t free_mark(const void* block) {
  return range.secret ^ reinterpret_cast<std::uintptr_t>(block);
}

void* map_range(std::size_t bytes, int protection) {
  void* memory = ::mmap(nullptr, bytes, protection, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (memory == MAP_FAILED) return nullptr;
  ::madvise(memory, bytes, MADV_NOHUGEPAGE);  // a huge page would fill the gaps that trim() makes
  return memory;
}

}  // namespace

bool reserve(std::size_t bytes, std::size_t expected) {
  if (range.size != 0) return true;
  if (kSpanSize % ::getpagesize() != 0) return false;
  // Early in a boot the kernel may have no entropy. The mark then depends on the randomized address alone.
  if (::getrandom(&range.secret, sizeof range.secret, GRND_NONBLOCK) < 0) range.secret = 0x9e3779b97f4a7c15;
  const std::size_t count = bytes / kGrowth * (kGrowth / kSpanSize);
  auto* records = static_cast<Span*>(map_range(count * (sizeof(Span) + 1), PROT_READ | PROT_WRITE));
  range.blocks = static_cast<char*>(map_range(count * kSpanSize, PROT_NONE));
  if (records == nullptr || range.blocks == nullptr || ::pthread_key_create(&thread_end, end_cache) != 0)
    return false;
  spans.place_at(records);
  range.classes = reinterpret_cast<std::uint8_t*>(records + count);
  range.size = count * kSpanSize;
  ::madvise(range.blocks, std::min(expected / kGrowth * kGrowth, range.size), MADV_HUGEPAGE);
  return true;
}

namespace {
std::atomic<std::uint64_t> g_allocations = 0;
}  // namespace

std::uint64_t allocations() noexcept {
  return g_allocations;
}

void* allocate(std::size_t size) noexcept {
#ifdef MK_FAILPOINTS
  ++g_allocations;
#endif
  if (size > kSizes.back() || range.size == 0) return nullptr;
  const std::size_t size_class = kClassBySteps[(size + kStep - 1) / kStep];
  ThreadCache& cache = own_cache();
  if (cache.counts[size_class] == 0 && !refill(cache, size_class)) return nullptr;
  void* block = cache.slots[kFirstSlot[size_class] + --cache.counts[size_class]];
  *static_cast<std::uint64_t*>(block) = 0;
  return block;
}

bool try_free(void* block) noexcept {
  const std::size_t offset = range.offset_of(block);
  if (offset >= range.size) return false;
  const bool freed_twice =
      std::exchange(*static_cast<std::uint64_t*>(block), free_mark(block)) == free_mark(block);
  MK_INVARIANT(!freed_twice);
  const std::size_t size_class = range.classes[offset / kSpanSize];
  ThreadCache& cache = own_cache();
  if (cache.counts[size_class] == cache.stack(size_class).size() ||
      cache.trims != range.trims.load(std::memory_order_relaxed))
    drain(cache, size_class);
  cache.slots[kFirstSlot[size_class] + cache.counts[size_class]++] = block;
  return true;
}

void trim() {
  if (range.size == 0) return;
  if (range.trims++ == 0) ::madvise(range.blocks, range.size, MADV_NOHUGEPAGE);
  own_cache().flush();
  for (std::size_t index = 0; spans.release(index);) ++index;
}

}  // namespace mk::block_pool

#include <catch2/catch.hpp>

#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <cstring>
#include <mutex>
#include <random>
#include <set>
#include <thread>

#include "mk/base/block_pool.h"
#include "mk/base/heap.h"

using namespace mk;

namespace {

constexpr std::size_t kPoolSize = 16 << 20;

std::vector<void*> take_all(std::size_t size) {
  std::vector<void*> out;
  while (void* block = block_pool::allocate(size)) out.push_back(block);
  return out;
}

bool is_resident(void* block) {
  unsigned char state = 0;
  char* page = static_cast<char*>(block) - reinterpret_cast<std::uintptr_t>(block) % ::getpagesize();
  return ::mincore(page, 1, &state) == 0 && (state & 1) != 0;
}

}  // namespace

TEST_CASE("blocks of all sizes keep their contents while threads hand them to each other") {
  REQUIRE(block_pool::reserve(kPoolSize));
  struct Held {
    char* block = nullptr;
    std::string content;
  };
  std::vector<Held> shared(3000);
  std::mutex mutex;
  std::atomic<int> wrong = 0;
  const auto release = [&](const Held& held) {
    if (held.block == nullptr) return;
    wrong += held.content != std::string_view(held.block, held.content.size()) ||
             !block_pool::try_free(held.block);
  };
  const auto work = [&](unsigned seed) {
    std::mt19937 random(seed);
    for (int round = 0; round < 30'000; ++round) {
      const std::size_t size = random() % (round % 4 == 0 ? 4097 : 300);
      Held held{static_cast<char*>(block_pool::allocate(size)),
                std::string(size, static_cast<char>(random()))};
      wrong += reinterpret_cast<std::uintptr_t>(held.block) % 16 != 0;
      held.content.copy(held.block, size);
      std::unique_lock lock(mutex);
      std::swap(held, shared[random() % shared.size()]);
      lock.unlock();
      release(held);
      if (round % 5000 == 0) block_pool::trim();
    }
  };
  { const std::jthread first(work, 1), second(work, 2), third(work, 3); }
  for (const Held& held : shared) release(held);
  CHECK(wrong == 0);

  // Ended threads have kept nothing, a span serves another size next, and free pages go back to the kernel.
  block_pool::trim();
  for (const std::size_t size : {4096, 256}) {
    const auto all = take_all(size);
    CHECK(all.size() == kPoolSize / size);
    CHECK(std::all_of(all.begin(), all.end(), block_pool::try_free));
    return_unused_memory();
    CHECK(std::none_of(all.begin(), all.end(), is_resident));
  }
}

TEST_CASE("a used block keeps only its own pages resident") {
  REQUIRE(block_pool::reserve(kPoolSize));
  constexpr std::size_t kSize = 3264;  // Such blocks cross the pages' boundaries.
  const std::size_t page = ::getpagesize();
  const auto page_of = [page](const void* byte) { return reinterpret_cast<std::uintptr_t>(byte) / page; };
  const auto all = take_all(kSize);
  std::vector<char*> kept;
  std::set<std::uintptr_t> used_pages;
  std::mt19937 random(1);
  for (void* block : all) {
    char* bytes = static_cast<char*>(std::memset(block, 'x', kSize));
    if (random() % 5 != 0) continue;
    kept.push_back(bytes);
    used_pages.insert({page_of(bytes), page_of(bytes + kSize - 1)});
  }
  const std::set<void*> stays(kept.begin(), kept.end());
  for (void* block : all)
    if (!stays.contains(block)) block_pool::try_free(block);
  block_pool::trim();
  CHECK(std::ranges::all_of(
      all, [&](void* block) { return is_resident(block) == used_pages.contains(page_of(block)); }));
  CHECK(std::ranges::all_of(
      kept, [](char* block) { return std::string_view(block, kSize) == std::string(kSize, 'x'); }));
  CHECK(std::ranges::all_of(kept, block_pool::try_free));
  block_pool::trim();
}

TEST_CASE("the pool leaves large and foreign blocks to malloc, and aborts on a double free") {
  REQUIRE(block_pool::reserve(kPoolSize));
  int status = 0;
  CHECK(block_pool::allocate(4097) == nullptr);
  CHECK_FALSE(block_pool::try_free(&status));
  CHECK_FALSE(block_pool::try_free(nullptr));
  void* block = block_pool::allocate(0);
  REQUIRE(block_pool::try_free(block));
  const pid_t child = ::fork();
  if (child == 0) {
    std::signal(SIGABRT, [](int) { ::_exit(42); });
    ::close(STDERR_FILENO);
    block_pool::try_free(block);
    ::_exit(0);
  }
  REQUIRE(::waitpid(child, &status, 0) == child);
  CHECK(WEXITSTATUS(status) == 42);
}

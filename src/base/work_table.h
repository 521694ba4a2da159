#pragma once

#include <pthread.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <string_view>

namespace mk::detail {

// The units of work that have begun and not ended. The next process reads it from a file, and may be of an
// earlier release, so new members go to the end.
struct WorkTable {
  struct Slot {
    std::atomic<std::uint32_t> order;  // 0: the slot is free
    std::atomic<pthread_t> thread;     // 0 until the slot is filled
    std::array<char, 48> component;    // both end with NUL
    std::array<char, 384> object;
  };
  struct Evidence {
    const void* task;  // Only the process that wrote these two pointers may follow them.
    bool (*task_runs)(const void*);
    std::int64_t began;  // in seconds of the monotonic clock
    std::int64_t held;   // bytes that the unit has added to the heap
    bool caused_signal;

    bool runs() const { return task == nullptr || task_runs(task); }
  };
  static constexpr int kNoSlot = -1;
  static constexpr std::size_t kSlots = 256;

  // Returns kNoSlot if the table is full. The unit then runs unrecorded.
  int enter(std::string_view component, std::string_view object);
  void leave(int slot);
  // Sets `caused_signal`. A signal handler calls it after it has set `crashed_thread`.
  void blame_for_signal();
  // The calling thread has added so many bytes to the heap, or freed them.
  void charge(std::int64_t bytes);
  bool is_suspect(std::size_t slot) const;

  std::atomic<std::uint32_t> entered;
  std::atomic<bool> crashed;
  pthread_t crashed_thread;  // 0 if it is unknown
  std::array<char, 16> crashed_thread_name;
  std::array<Slot, kSlots> slots;
  std::atomic<std::int64_t> heap;         // bytes
  std::array<Evidence, kSlots> evidence;  // by slot
};

WorkTable& work_table();

}  // namespace mk::detail

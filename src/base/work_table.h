#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <string_view>

namespace mk::detail {

// The units of work that are running now. It has no pointers, because the next process reads it from a file.
struct WorkTable {
  struct Slot {
    std::atomic<std::uint32_t> order;  // 0: the slot is free
    std::int32_t thread;
    std::array<char, 56> component;  // both end with NUL
    std::array<char, 384> object;
  };
  static constexpr int kNoSlot = -1;

  // Returns kNoSlot if the table is full. The unit then runs unrecorded.
  int enter(std::string_view component, std::string_view object);
  void leave(int slot);

  std::atomic<std::uint32_t> entered;
  std::int32_t crashed_thread;
  std::array<char, 16> crashed_thread_name;
  std::array<Slot, 256> slots;
};

WorkTable& work_table();

}  // namespace mk::detail

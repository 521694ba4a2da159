#pragma once

#include <deque>
#include <string>

#include "mk/base/memory_charge.h"
#include "mk/base/result.h"
#include "mk/rt/event.h"

namespace mk::net {

// What has come for one of several streams of a connection and is not read yet. Whoever owns it keeps it
// until both sides have let go.
class Unread {
 public:
  explicit Unread(std::string account) : charge_(MemoryUse::kBuffers, std::move(account)) {}

  // The next piece; "" at the end.
  rt::Task<Result<std::string>> read();
  // Waits while the reader is 1 MiB behind, or behind at all if the account is exhausted; after end(), drops.
  rt::Task<> take(std::string data);
  // What is there can still be read.
  void end();

 private:
  std::deque<std::string> queue_;
  std::size_t bytes_ = 0;
  MemoryCharge charge_;
  bool ended_ = false;
  rt::Event changed_;
};

}  // namespace mk::net

#pragma once

#include <cstddef>
#include <string>

#include "mk/base/memory_charge.h"

namespace mk::net {

// Bytes of requests that have come in and are not answered yet. Clients need not be anybody to send them, so
// there is a limit for all connections of a server together, and a share for each address.
class Kept {
 public:
  struct Total {
    std::size_t used = 0, max = 256 << 20;
    std::size_t exempt = 0;  // of each connection, so that large requests cannot shut out small ones
  };

  Kept(Total& total, std::string address) : total_(total), own_(MemoryUse::kUploads, std::move(address)) {}
  ~Kept() { set(0); }
  Kept(const Kept&) = delete;
  Kept& operator=(const Kept&) = delete;

  // What this connection keeps now. False, and nothing changed, when that would be more than there is room
  // for.
  bool set(std::size_t size) {
    size = size > total_.exempt ? size - total_.exempt : 0;
    const std::size_t used = total_.used - own_.bytes() + size;
    if ((size > own_.bytes() && used > total_.max) || !own_.resize(size).ok()) return false;
    total_.used = used;
    return true;
  }

 private:
  Total& total_;
  MemoryCharge own_;
};

}  // namespace mk::net

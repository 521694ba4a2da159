#pragma once

#include <cstddef>
#include <string>
#include <utility>

#include "mk/base/result.h"

namespace mk::kubelet {

// Bounds what a pod's specification makes the kubelet hold. A reference of a few bytes can copy a whole
// ConfigMap, and variables that refer to each other grow exponentially.
class ByteBudget {
 public:
  // `what` is the subject of the error message.
  ByteBudget(std::string what, std::size_t mebibytes) : what_(std::move(what)), limit_(mebibytes << 20) {}

  // Returns kInvalid, and takes nothing, if fewer bytes are left.
  Result<void> take(std::size_t bytes) {
    if (bytes > limit_ - used_)
      return Error(Reason::kInvalid,
                   "the size of " + what_ + " exceeds the limit of " + std::to_string(limit_ >> 20) + " MiB");
    used_ += bytes;
    return ok();
  }
  void release(std::size_t bytes) { used_ -= bytes; }
  std::size_t used() const { return used_; }

 private:
  std::string what_;
  std::size_t limit_, used_ = 0;
};

}  // namespace mk::kubelet

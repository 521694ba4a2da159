#pragma once

#include <cstddef>
#include <optional>
#include <utility>
#include <vector>

#include "mk/base/ip.h"

namespace mk::controller {

// The pieces of a range that nodes get, and which are taken. Pure.
class CidrSet {
 public:
  // nullopt: it cannot be cut into such pieces.
  static std::optional<CidrSet> make(const IpRange& whole, int piece_prefix);

  IpFamily family() const { return whole_.family(); }
  // Marks whatever overlaps `range`; outside the whole nothing happens.
  void occupy(const IpRange& range) { mark(range, true); }
  void release(const IpRange& range) { mark(range, false); }
  // Whatever overlaps `range` is never given out, even after a release.
  void exclude(const IpRange& range) { excluded_.push_back(range); }
  // The next free piece, after the last one given, so that a piece just released rests for a while. A free
  // piece with one of the `wanted` addresses comes first. No piece with an address that is `in_use` is given.
  std::optional<IpRange> take(const std::vector<IpAddress>& wanted = {},
                              const std::vector<IpAddress>& in_use = {});

 private:
  void mark(const IpRange& range, bool taken);

  IpRange whole_;
  int piece_prefix_ = 0;
  std::vector<bool> taken_;
  std::vector<IpRange> excluded_;
  std::size_t next_ = 0;
};

}  // namespace mk::controller

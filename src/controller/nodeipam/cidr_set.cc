#include "nodeipam/cidr_set.h"

#include <algorithm>
#include <set>

namespace mk::controller {

std::optional<CidrSet> CidrSet::make(const IpRange& whole, int piece_prefix) {
  const int cuts = piece_prefix - whole.prefix;
  // 2^20 pieces are more than any cluster has nodes, and keep the set small. A piece has room for pods.
  if (cuts < 0 || cuts > 20 || piece_prefix > words_of(whole.family()).bits - 2) return std::nullopt;
  CidrSet set;
  set.whole_ = whole;
  set.piece_prefix_ = piece_prefix;
  set.taken_.resize(std::size_t{1} << cuts);
  return set;
}

void CidrSet::mark(const IpRange& range, bool taken) {
  if (!whole_.overlaps(range)) return;
  std::size_t first = 0, count = taken_.size();
  if (range.prefix > whole_.prefix) {
    first = whole_.piece_of(range.network().address, piece_prefix_);
    count = std::size_t{1} << std::max(piece_prefix_ - range.prefix, 0);
  }
  std::fill_n(taken_.begin() + static_cast<std::ptrdiff_t>(first), count, taken);
}

std::optional<IpRange> CidrSet::take(const std::vector<IpAddress>& wanted,
                                     const std::vector<IpAddress>& in_use) {
  for (const IpRange& range : excluded_) occupy(range);
  std::set<std::size_t> busy;
  for (const IpAddress& address : in_use)
    if (whole_.contains(address)) busy.insert(whole_.piece_of(address, piece_prefix_));
  for (const IpAddress& address : wanted) {
    if (!whole_.contains(address)) continue;
    const auto piece = whole_.piece_of(address, piece_prefix_);
    if (taken_[piece] || busy.contains(piece)) continue;
    taken_[piece] = true;
    return whole_.piece(piece, piece_prefix_);
  }
  for (std::size_t i = 0; i < taken_.size(); ++i) {
    const auto piece = (next_ + i) % taken_.size();
    if (taken_[piece] || busy.contains(piece)) continue;
    taken_[piece] = true;
    next_ = (piece + 1) % taken_.size();
    return whole_.piece(piece, piece_prefix_);
  }
  return std::nullopt;
}

}  // namespace mk::controller

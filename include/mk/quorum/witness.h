#pragma once

#include <algorithm>
#include <vector>

#include "mk/quorum/replicated_store.h"

// A witness is a voter that runs no API. Its id says so, because the id is fixed for life, is authenticated
// by the peer certificate, and is part of every stored membership. The ids of full servers are below this
// bit.
namespace mk::quorum {

inline constexpr ServerId kWitnessBit = ServerId{1} << 48;

constexpr bool is_witness(ServerId id) {
  return id >> 48 == 1;
}

inline bool has_witness(const std::vector<Member>& members) {
  return std::ranges::any_of(members, [](const Member& member) { return is_witness(member.peer.id); });
}

}  // namespace mk::quorum

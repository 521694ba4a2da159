#pragma once

#include <string_view>
#include <vector>

#include "mk/base/bytes.h"
#include "mk/base/result.h"
#include "mk/quorum/replicated_store.h"

namespace mk::quorum {

// The data of a LogEntry::kMembership, and what a state keeps of it (store::Applied::membership): a version,
// then every member. The order of members is kept.
SharedBytes encode_members(const std::vector<Member>& members);
Result<std::vector<Member>> decode_members(std::string_view bytes);

inline constexpr std::size_t kMembersMax = 64;  // voters and learners

const Member* find_member(const std::vector<Member>& members, ServerId id);
std::size_t count_voters(const std::vector<Member>& members);
bool has_other_voters(const std::vector<Member>& members, ServerId self);
bool is_voter(const std::vector<Member>& members, ServerId id);

// Do most voters `agree`?
template <class Agrees>
bool majority(const std::vector<Member>& members, Agrees agrees) {
  std::size_t voters = 0, agreed = 0;
  for (const Member& member : members) {
    if (member.role != Member::Role::kVoter) continue;
    ++voters;
    if (agrees(member.peer.id)) ++agreed;
  }
  return agreed > voters / 2;
}

}  // namespace mk::quorum

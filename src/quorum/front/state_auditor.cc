#include "front/state_auditor.h"

#include <algorithm>

#include "mk/base/advice.h"
#include "mk/base/log.h"

namespace mk::quorum {
namespace {

constexpr mk::Log kLog("quorum");

}  // namespace

void StateAuditor::hashed(Index index, std::uint64_t hash) {
  hashed_index_ = index;
  audit_.note(self_, index, hash);
  const Status status = hooks_.status();
  if (status.leading) return judge(index, status.members);
  if (status.leader == 0 || status.leader == self_) return;
  FrontMessage message;
  message.kind = FrontMessage::Kind::kHash;
  message.index = index;
  message.hash = hash;
  hooks_.send(status.leader, encode(message));
}

void StateAuditor::receive(ServerId from, const FrontMessage& message) {
  const Status status = hooks_.status();
  if (message.kind == FrontMessage::Kind::kHash) {
    audit_.note(from, message.index, message.hash);
    if (status.leading) judge(message.index, status.members);
  } else if (from == status.leader) {
    differs(message);
  }
}

// All servers get the verdict, so that each can report it. It is repeated until the diverged server exits.
void StateAuditor::judge(Index index, const std::vector<Member>& members) {
  const auto verdict = audit_.judge(index, members, self_);
  if (!verdict) return;
  for (const ServerId server : verdict->differing) {
    FrontMessage message;
    message.kind = FrontMessage::Kind::kDiffers;
    message.server = server;
    message.index = index;
    message.hash = verdict->right;
    for (const Member& member : members)
      if (member.peer.id != self_) hooks_.send(member.peer.id, encode(message));
    differs(message);
  }
}

void StateAuditor::differs(const FrontMessage& message) {
  if (message.server == self_) {
    const auto mine = audit_.hash_of(self_, message.index);
    if (!mine || *mine == message.hash) return;
    return hooks_.diverged(
        Error(Reason::kInternalError,
              "since log entry " + std::to_string(message.index) +
                  " at the latest, the state of this server differs from the other servers': run `mk members "
                  "remove " +
                  std::to_string(self_) + "` on one of them. " + advice::rejoin()));
  }
  if (std::ranges::find(differing_, message.server) != differing_.end()) return;
  kLog.error("a server's state has diverged; that server will exit", "id", message.server, "log entry",
             message.index);
  differing_.push_back(message.server);
}

}  // namespace mk::quorum

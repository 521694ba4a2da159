#pragma once

#include <functional>
#include <vector>

#include "front/audit.h"
#include "front/front_message.h"

namespace mk::quorum {

// Exchanges the hashes that Audit compares, and acts on its verdicts.
class StateAuditor {
 public:
  struct Hooks {
    std::function<Status()> status;
    std::function<void(ServerId to, SharedBytes frame)> send;
    std::function<void(Error)> diverged;  // this server's state differs from the others'
  };

  StateAuditor(ServerId self, Hooks hooks) : self_(self), hooks_(std::move(hooks)) {}

  // This server's state has the given hash after the entry `index`.
  void hashed(Index index, std::uint64_t hash);
  // A message of the kind kHash or kDiffers.
  void receive(ServerId from, const FrontMessage& message);

  const std::vector<ServerId>& differing() const { return differing_; }
  Index hashed_index() const { return hashed_index_; }
  std::uint64_t hash() const { return audit_.hash_of(self_, hashed_index_).value_or(0); }

 private:
  void judge(Index index, const std::vector<Member>& members);
  void differs(const FrontMessage& message);

  const ServerId self_;
  const Hooks hooks_;
  Audit audit_;
  Index hashed_index_ = 0;
  std::vector<ServerId> differing_;
};

}  // namespace mk::quorum

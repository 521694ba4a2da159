#pragma once

#include <atomic>

#include "context.h"

namespace mk::alerts {

// Keeps the ledger on this server's disk and on the other servers, and chooses the server that sends. The
// ledger is not in the store, because the store takes no write when alerts matter most.
class LedgerKeeper {
 public:
  explicit LedgerKeeper(Context& context) : context_(context) {}

  void load();
  // Does nothing while the ledger is as it was saved. A disk that hangs delays it by some seconds.
  rt::Task<> save();

  // Merges the copies of all servers that answer and have receivers. Returns whether this server is the one
  // to send: the one with the lowest id among those that work, or among all if none does.
  rt::Task<bool> exchange();
  Result<api::Json> answer_exchange(const api::Json& theirs);

 private:
  rt::Task<> exchange_with(Server::Peer peer, bool works, bool& is_first);

  Context& context_;
  std::uint64_t saved_changes_ = 0;
  const std::shared_ptr<std::atomic<bool>> is_writing_ = std::make_shared<std::atomic<bool>>(false);
};

}  // namespace mk::alerts

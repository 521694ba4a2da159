#pragma once

#include <string>

#include "mk/net/server.h"
#include "mk/quorum/peer_links.h"
#include "mk/quorum/replicated_store.h"

// A witness cannot be reset, because it has no keys. If it has the only intact store, a full server fetches
// that store and is reset with it. No leader takes part, so the result may lack acknowledged writes, as after
// any reset.
namespace mk::quorum {

// Answers one request with all that this store's state and log hold. It refuses while there is a leader.
rt::Task<> send_state(rt::Loop& loop, ReplicatedStore& store, std::string dir, std::string cluster,
                      net::Exchange& exchange);

// Replaces the file `path` with a verified state of `peer`.
rt::Task<Result<void>> fetch_state(rt::Loop& loop, rt::Clock& clock, PeerIdentity identity, Peer peer,
                                   std::string path);

}  // namespace mk::quorum

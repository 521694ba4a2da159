#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "mk/quorum/links.h"
#include "mk/rt/clock.h"
#include "mk/rt/loop.h"
#include "mk/store/disk.h"
#include "mk/store/store.h"

// When most servers are lost for good, or a snapshot is what the cluster goes on with.
namespace mk::quorum {

struct Reset {
  std::string dir;       // as Options::dir, used by nobody else; made if missing
  std::string cluster;   // whose log is there now
  rt::WallTime now;      // the new revisions are derived from it
  Peer self;             // the only member from now on
  std::string snapshot;  // a state's file to begin with instead of what is there, and gone afterwards; or ""
  std::string time = "reset";   // names the directory for damaged files
  bool accepts_losses = false;  // permits the reset of one of several servers that has lost log entries
  // Gets the members of the former store and of the snapshot, before the reset forgets them.
  std::function<Result<void>(std::vector<Peer>)> record_members = nullptr;
};

struct StoreSummary {
  std::vector<Peer> members;
  std::uint64_t last_term = 0, last_index = 0;  // of the last entry that a reset would keep
  bool intact = false;                          // no later entry was lost
};
// Changes nothing. It fails while a server uses the store, and must not be called by that server.
Result<StoreSummary> inspect_store(store::Disk& disk, const std::string& dir, const std::string& cluster);

// Makes every later opening of the store fail with `why`, until it is reset. Returns `why`.
Error retire_store(store::Disk& disk, const std::string& dir, Error why);

// The directory has no log, no state and no record of the servers, so opening it would create a new store.
bool is_store_missing(store::Disk& disk, const std::string& dir, const std::string& cluster);

// The last log entry that a reset without a snapshot would keep of a damaged store; 0: nothing is left.
std::uint64_t salvageable_index(store::Disk& disk, const std::string& dir, const std::string& cluster);

// Applies to the file state.db in `into`, a copy of the state of the store in `dir`, all that its log holds
// beyond it. The store may be open, but must have no leader. Returns the result as a file in `into` for
// Reset::snapshot.
rt::Task<Result<std::string>> complete_state(rt::Loop& loop, store::Disk& disk, std::string dir,
                                             std::string cluster, std::string into);

// Whether a cluster with this revision has been reset or restored.
bool was_reset(store::Revision revision);

// Makes the directory that of a whole cluster with one server. Without a snapshot it has all that its log
// holds, also what was never acknowledged. Its revisions go on far above every one that a client can have
// seen, and all history is compacted: who watches reads anew. The caller opens the store as another cluster
// afterwards, so that the former members are refused. Interrupted, it has to be run again the same way.
// Returns the new revision.
rt::Task<Result<store::Revision>> reset_cluster(rt::Loop& loop, store::Disk& disk,
                                                std::unique_ptr<store::Worker> worker, Reset reset);

}  // namespace mk::quorum

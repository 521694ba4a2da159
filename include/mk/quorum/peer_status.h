#pragma once

#include <string>
#include <vector>

#include "mk/quorum/peer_links.h"

// What a server tells any holder of a peer certificate, also one with another cluster id. It needs no quorum.
namespace mk::quorum {

struct PeerStatus {
  Peer self;
  std::string cluster;
  // The ids that the cluster had before its resets and restores. Ids are random and never used again, so a
  // cluster cannot name one that came after it.
  std::vector<std::string> replaced;
  std::uint64_t last_term = 0, last_index = 0;  // of its log
  bool intact = false;                          // it has lost no log entries
  bool has_leader = false;
  std::vector<Peer> connected;  // the servers that it reaches, at the addresses that work

  bool replaces(const std::string& other) const;
};

std::string encode_peer_status(const PeerStatus& status);
Result<PeerStatus> decode_peer_status(std::string_view bytes);

// Asks the server at `peer.address`, which must be `peer.id`; with the id 0, any full server of the same CA
// will do. kNotFound: that server runs, but its release has no status.
rt::Task<Result<PeerStatus>> ask_peer(rt::Loop& loop, rt::Clock& clock, PeerIdentity identity, Peer peer);

// The full server of the same cluster at which a reset would lose least, or nullptr if none is better than
// `own`.
const PeerStatus* better_reset_source(const PeerStatus& own, const std::vector<PeerStatus>& others);

}  // namespace mk::quorum

#pragma once

#include <functional>
#include <string>
#include <vector>

#include "mk/base/problems.h"
#include "mk/instance/options.h"
#include "mk/instance/replaced_clusters.h"
#include "mk/quorum/peer_status.h"
#include "mk/quorum/replicated_store.h"
#include "mk/rt/event.h"
#include "mk/rt/group.h"
#include "witness_releases.h"

namespace mk::membership {

// Exchanges the status of mk/quorum/peer_status.h with other servers, outside the consensus. It finds members
// that have moved, learns that a reset has replaced this cluster, and notes for `mk doctor` the best source
// for a reset and the former members that still run. Only the consensus thread calls it.
class PeerFinder {
 public:
  struct Parts {
    rt::Loop& loop;
    rt::Clock& clock;
    const instance::Options& options;
    const quorum::PeerIdentity& identity;
    const std::vector<quorum::Peer>& members;
    quorum::ReplicatedStore& store;
    quorum::PeerLinks& links;
    instance::ReplacedClusters replaced;
    std::function<void(Error)> retire;  // this server must stop for good
  };

  explicit PeerFinder(Parts parts);
  rt::Task<> stop() { return tasks_.stop(); }
  void members_changed() { members_changed_.notify_all(); }

 private:
  enum class Source { kMember, kJoin };

  quorum::PeerStatus own_status() const;
  rt::Task<> search();
  std::vector<rt::Task<>> questions();
  rt::Task<> ask(std::string address, Source source);
  void note_reset_source(bool leaderless);
  rt::Task<> fetch_witness_state();
  rt::Task<> watch_former_members();
  rt::Task<> ask_former_member(quorum::Peer member, std::vector<std::string>& running);

  const Parts parts_;
  std::vector<quorum::PeerStatus> answers_;  // of the present round
  ProblemReporter problems_;
  bool may_have_witness_state_ = true;  // an earlier process may have fetched it
  std::uint64_t fetched_index_ = 0;
  rt::MonoTime next_fetch_;
  WitnessReleases witness_releases_;
  rt::Event members_changed_;
  rt::Group tasks_;
};

}  // namespace mk::membership

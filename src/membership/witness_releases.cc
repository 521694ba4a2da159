#include "witness_releases.h"

#include <fmt/format.h>

#include "mk/base/finding_reasons.h"
#include "mk/base/ip.h"
#include "mk/base/release.h"
#include "mk/base/version.h"
#include "mk/quorum/witness.h"

namespace mk::membership {

void WitnessReleases::check(const quorum::PeerLinks& links) {
  std::set<std::string> behind;
  for (const quorum::Peer& peer : links.connected_peers()) {
    if (!quorum::is_witness(peer.id)) continue;
    const std::string release = links.version_of(peer.id), id = std::to_string(peer.id);
    if (!is_newer_release(kVersion, release)) continue;
    behind.insert(id);
    problems_.report(
        id,
        {"witness " + host_of(peer.address), "WitnessBehind",
         fmt::format("the witness runs {}, and this server runs {}; a Plan upgrades no witness", release,
                     kVersion),
         Advice::next_step(
             AdviceStep::on_cluster("mk members"),
             fmt::format("when all servers are up, run the install script of {} on the witness", kVersion))});
  }
  for (const std::string& id : behind_)
    if (!behind.contains(id)) problems_.resolve(id);
  behind_ = std::move(behind);
}

}  // namespace mk::membership

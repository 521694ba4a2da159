#pragma once

#include <string>
#include <vector>

#include "mk/instance/process.h"
#include "mk/instance/server_files.h"
#include "mk/quorum/peer_status.h"

namespace mk::snapshots {

struct ResetSurvey {
  quorum::PeerStatus own;
  std::vector<quorum::PeerStatus> answers;
  std::vector<std::string> silent;  // the addresses of the members that did not say what they have
};

// What a reset of this server loses, and where it would lose least. Empty for the only server of a cluster.
std::string describe_reset_losses(const ResetSurvey& survey);

// kConflict: a member that answers has writes that a reset of this server would lose.
Result<void> check_no_later_member(const ResetSurvey& survey);

// Reads this server's store, asks the other members, and changes nothing.
rt::Task<ResetSurvey> survey_members(instance::Process& process, const instance::Options& options,
                                     const instance::ServerFiles& files);

}  // namespace mk::snapshots

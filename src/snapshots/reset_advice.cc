#include "reset_advice.h"

#include <fmt/format.h>

#include <algorithm>

#include "mk/base/ip.h"
#include "mk/quorum/reset.h"
#include "mk/quorum/witness.h"
#include "mk/rt/all.h"

namespace mk::snapshots {
namespace {

std::string describe_log(const quorum::PeerStatus& status) {
  return fmt::format("{} log up to entry {} of term {}", status.intact ? "an intact" : "a damaged",
                     status.last_index, status.last_term);
}

// A witness counts too, although it cannot be reset.
const quorum::PeerStatus* later_member(const ResetSurvey& survey) {
  const quorum::PeerStatus& own = survey.own;
  const auto found = std::ranges::find_if(survey.answers, [&own](const quorum::PeerStatus& each) {
    return each.cluster == own.cluster && each.intact &&
           std::tie(each.last_term, each.last_index) > std::tie(own.last_term, own.last_index);
  });
  return found == survey.answers.end() ? nullptr : &*found;
}

rt::Task<> survey_member(instance::Process& process, quorum::PeerIdentity identity, quorum::Peer member,
                         ResetSurvey& survey) {
  auto status = co_await quorum::ask_peer(process.loop, *process.clock, std::move(identity), member);
  if (status.ok())
    survey.answers.push_back(std::move(*status));
  else
    survey.silent.push_back(member.address);
}

}  // namespace

std::string describe_reset_losses(const ResetSurvey& survey) {
  if (survey.answers.empty() && survey.silent.empty()) return "";
  std::string out = "This server has " + describe_log(survey.own) + ".\n";
  bool has_leader = false;
  for (const auto& each : survey.answers) {
    const bool same = each.cluster == survey.own.cluster;
    has_leader = has_leader || (same && each.has_leader);
    out +=
        fmt::format("The {} at {} {}.\n", quorum::is_witness(each.self.id) ? "witness" : "server",
                    host_of(each.self.address),
                    same ? "has " + describe_log(each) : "has been reset already, and runs another cluster");
  }
  for (const auto& address : survey.silent)
    out += fmt::format(
        "The server at {} does not answer, or runs an earlier release. A reset here loses any later entries "
        "that it has.\n",
        host_of(address));
  if (has_leader)
    out += "Warning: the other servers still have a leader. They stop when this one starts after a reset.\n";
  if (const auto* best = quorum::better_reset_source(survey.own, survey.answers))
    out += fmt::format(
        "Warning: the best source is the server at {}. A reset here loses its writes after entry {}.\n",
        host_of(best->self.address), std::min(survey.own.last_index, best->last_index));
  else if (const auto* later = later_member(survey))
    out += fmt::format("Warning: a reset here loses the writes that the member at {} has after entry {}.\n",
                       host_of(later->self.address), survey.own.last_index);
  else if (!survey.answers.empty())
    out += "Of the members that answer, this one is the best source.\n";
  return out;
}

Result<void> check_no_later_member(const ResetSurvey& survey) {
  const auto* later = later_member(survey);
  if (later == nullptr) return ok();
  return Error(
      Reason::kConflict,
      fmt::format("the member at {} has later writes. Start mk here: if the running members are a quorum, "
                  "the cluster recovers with all writes. Otherwise reset the best source. To discard those "
                  "writes, add --cluster-reset-accept-losses",
                  host_of(later->self.address)));
}

rt::Task<ResetSurvey> survey_members(instance::Process& process, const instance::Options& options,
                                     const instance::ServerFiles& files) {
  ResetSurvey out;
  const auto store =
      quorum::inspect_store(*store::make_real_disk(), options.paths().store(), files.cluster_id);
  if (!store.ok()) co_return out;  // the reset reports the cause
  out.own.cluster = files.cluster_id;
  out.own.last_term = store->last_term;
  out.own.last_index = store->last_index;
  out.own.intact = store->intact;
  const quorum::PeerIdentity identity{files.server_id, files.cluster_id, "", files.peer,
                                      files.peer_ca.trusted()};
  std::vector<rt::Task<>> asking;
  for (const auto& member : store->members)
    if (member.id != files.server_id) asking.push_back(survey_member(process, identity, member, out));
  co_await rt::all(std::move(asking));
  co_return out;
}

}  // namespace mk::snapshots
